import EventLoops
import Multiplexing

/// Closes an HTTP/2 connection whose client stops reading while a stream reset is queued.
///
/// The RST_STREAM waits behind unread data, and the stream's deadline has already expired, so the connection would
/// otherwise stay open forever.
///
/// Confined to its event loop.
final class HTTP2StalledClientTimer: TimerWheelEntry {
    private unowned let connection: DownstreamHTTP2Connection
    private var unsentBytesAtLastCheck = -1

    init(_ connection: DownstreamHTTP2Connection) {
        self.connection = connection
    }

    /// Extends the deadline if the client has read any data since the last call, and otherwise closes the connection.
    func extendDeadlineOrClose(now: UInt64) {
        let connection = self.connection
        let untaken = connection.unsentBytes
        guard untaken != self.unsentBytesAtLastCheck else {
            connection.recordAbuse(.unreadResponses)
            connection.closeNow()
            return
        }
        self.unsentBytesAtLastCheck = untaken
        connection.worker.timers.setDeadline(
            self,
            now: now,
            after: connection.listener.current.settings.limitsAndTimeouts.idleTimeout
        )
    }

    override func deadlineReached(now: UInt64) { self.extendDeadlineOrClose(now: now) }
}
