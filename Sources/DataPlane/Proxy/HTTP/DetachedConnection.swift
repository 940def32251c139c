import Backends
import EventLoops
import HTTPWire
import NIOCore

/// Replaces the connection of a client that has left, while its complete request is delivered; discards all output.
///
/// The request goes on as that of a half-closed client until its response head arrives. The client keeps one connection
/// slot of its node and of its listener until its last such request has ended.
final class DetachedConnection: Connection {
    private let client: ClientConnection
    private let limiter: ListenerConnectionLimiter
    private var isClosed: Bool = false

    fileprivate init(_ client: ClientConnection, limiter: ListenerConnectionLimiter) {
        self.client = client
        self.limiter = limiter
        super.init()
        self.delegate = client
        // An HTTP/1 connection still has its slot of the node.
        if let parent = client.stream?.clientInfo {
            parent.detachedStreams.append(client)
            guard parent.detachedStreams.count == 1 else { return }
            client.worker.clients.keepConnectionSlot()
        }
        self.limiter.acquire()
    }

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
        if let parent = self.client.stream?.clientInfo {
            parent.detachedStreams.removeAll { $0 === self.client }
            guard parent.detachedStreams.isEmpty else { return }
            parent.closeDedicatedUpstreams()
            self.client.worker.clients.connectionClosed()
        }
        self.limiter.release()
    }
}

extension ClientConnection {
    /// Whether the client has left, and its request is still being delivered.
    var isDetached: Bool { self.input.isHalfClosed && self.connection is DetachedConnection }

    /// Continues without a client that has left, if its request is complete and may change state at the backend.
    func detachIfRequestIsComplete() -> Bool {
        guard let exchange = self.exchange, !exchange.method.isSafe, exchange.stateMachine.response == .pending,
            exchange.pool?.settings.abortsOnClientHalfClose != true, !self.worker.isStopped
        else { return false }
        var input: ByteBuffer = self.input.unprocessedBytes ?? ByteBuffer()
        var (reader, rest): (BodyReader, ByteBuffer) = (exchange.requestBodyReader, input)
        guard reader.isComplete || reader.read(&rest, as: .asReceived, emit: { _ in }) == .complete else {
            return false
        }
        // Pipelined requests do not start.
        input.moveWriterIndex(to: input.writerIndex - rest.readableBytes)
        self.input.unprocessedBytes = input.readableBytes > 0 ? input : nil
        self.connection = DetachedConnection(
            self,
            limiter: exchange.snapshot.settings.concurrencyLimits.connectionLimiter
        )
        if !self.isWritable { self.writabilityChanged(true) }
        self.inputClosed()
        return true
    }
}
