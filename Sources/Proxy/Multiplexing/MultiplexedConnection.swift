import EventLoops

/// A connection that carries many requests at a time, and sends what their streams wrote once in each iteration of the event loop.
///
/// An abstract base class.
class MultiplexedConnection: SocketSource {
    final let worker: Worker
    /// Whether ``flushSession()`` is called at the end of this iteration.
    final var isFlushDue = false

    init(worker: Worker) { self.worker = worker }

    /// Sends what was written at the end of the event loop's iteration.
    ///
    /// Exchanges that end in one iteration, each with a flush, share a system call, and a record of TLS or a packet.
    final func flushLater() {
        guard !self.isFlushDue else { return }
        self.isFlushDue = true
        self.worker.tellAtTurnEnd(self)
    }

    /// The same where the session has something to send.
    final func flushLaterIfNeeded() { if !self.isFlushDue, self.hasOutput { self.flushLater() } }

    final override func turnEnded() { if self.isFlushDue { self.flushSession() } }

    var hasOutput: Bool { preconditionFailure("abstract") }

    /// Sends what was written, as far as the other end takes it.
    func flushSession() { preconditionFailure("abstract") }

    /// Bytes that wait for the other end to read; 0 while there is room for more, since a stream that waits then waits for its
    /// window.
    var untakenBytes: Int { 0 }
}
