import EventLoops
import Multiplexing

/// The time that a client of HTTP/2 has to read on when the end of one of its streams waits for that.
///
/// The frame that resets a stream waits behind bytes that the client does not read, and the stream's own deadline is over by
/// then. Without this one the connection would stay for ever.
///
/// Confined to its event loop.
final class ReadingDeadline: TimedObject {
    private unowned let connection: DownstreamHTTP2
    private var untakenBytes = -1

    init(_ connection: DownstreamHTTP2) {
        self.connection = connection
    }

    /// Gives the client more time if it has read anything since this was last called; else closes its connection.
    func extend(now: UInt64) {
        let connection = self.connection
        let untaken = connection.untakenBytes
        guard untaken != self.untakenBytes else {
            connection.note(.unread)
            connection.closeNow()
            return
        }
        self.untakenBytes = untaken
        connection.worker.timers.set(self, now: now, after: connection.listener.settings.idleTimeout)
    }

    override func deadlineReached(now: UInt64) { self.extend(now: now) }
}
