import EventLoops
import NIOCore

/// Stands in for a client's connection: it delivers nothing, and discards all output.
class DiscardingConnection: Connection {
    final let client: ClientConnection
    private var isClosed: Bool = false

    init(for client: ClientConnection) {
        self.client = client
        super.init()
        self.delegate = client
    }

    /// Called once, after the client has been told of the close.
    func didEnd() {}

    override func enqueue(_ bytes: ByteBuffer) {}
    override func flush() {}
    override func read() {}
    override var needsFlush: Bool { false }
    override var queuedBytes: Int { 0 }
    override var unacknowledgedBytes: Int { 0 }
    override var mayHaveMoreInput: Bool { false }

    override func endOutput() { self.close() }
    override func closeWhenSent() { self.close() }
    override func reset() { self.close() }

    override func close(isOrderly: Bool) {
        guard !self.isClosed else { return }
        self.isClosed = true
        self.client.worker.notifyAtIterationEnd(self)
    }

    override func iterationEnded() {
        guard let delegate = self.delegate.take() else { return }
        delegate.connectionEnded(nil)
        self.didEnd()
    }
}
