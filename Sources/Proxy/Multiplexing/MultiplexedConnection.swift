import EventLoops

/// The abstract base class of connections that carry many streams and flush once per event loop iteration.
class MultiplexedConnection: SocketSource {
    final let worker: Worker
    /// Whether ``flushSession()`` is called at the end of this iteration.
    final var isFlushScheduled = false

    init(worker: Worker) { self.worker = worker }

    /// Schedules a flush at the end of the event loop iteration.
    ///
    /// Exchanges that finish in the same iteration then share a system call and a TLS record or packet.
    final func scheduleFlush() {
        guard !self.isFlushScheduled else { return }
        self.isFlushScheduled = true
        self.worker.notifyAtIterationEnd(self)
    }

    /// Schedules a flush if the session has output.
    final func scheduleFlushIfNeeded() { if !self.isFlushScheduled, self.hasOutput { self.scheduleFlush() } }

    final override func iterationEnded() { if self.isFlushScheduled { self.flushSession() } }

    var hasOutput: Bool { preconditionFailure("must be overridden by a subclass") }

    /// Sends as much pending output as the peer accepts.
    func flushSession() { preconditionFailure("must be overridden by a subclass") }

    /// The bytes waiting for the peer to read.
    ///
    /// It is 0 while writable, since streams then wait only on flow control.
    var unsentBytes: Int { 0 }
}
