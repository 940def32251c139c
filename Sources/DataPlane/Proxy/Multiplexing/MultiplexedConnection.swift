import EventLoops

/// The abstract base class of connections that carry many streams and flush once per event loop iteration.
class MultiplexedConnection: SocketEventSource {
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

    /// Takes a stream's bytes to send them in place of `gap` in the session's output; returns false if it cannot.
    func takePayload(from queue: inout OutputQueue, for gap: Range<Int>) -> Bool { false }

    /// The number of output bytes that are backed up because the peer is not reading.
    ///
    /// It is reported as 0 while the connection is writable, since its queued bytes then hold up no stream.
    var unsentBytes: Int { 0 }
}
