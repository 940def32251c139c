import Backends
import EventLoops
import HTTPWire
import NIOCore

/// Replaces the connection of a client that has left, while its complete request is delivered.
///
/// The request goes on as that of a half-closed client until its response head arrives. The client keeps one connection
/// slot of its node and of its listener until its last such request has ended.
final class DetachedConnection: DiscardingConnection {
    private let limiter: ListenerConnectionLimiter

    fileprivate init(_ client: ClientConnection, limiter: ListenerConnectionLimiter) {
        self.limiter = limiter
        super.init(for: client)
        // An HTTP/1 connection still has its slot of the node.
        if let parent = client.stream?.clientInfo {
            parent.detachedStreams.append(client)
            guard parent.detachedStreams.count == 1 else { return }
            client.worker.clients.keepConnectionSlot()
        }
        self.limiter.acquire()
    }

    override func didEnd() {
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
            !exchange.abortsWithClient, !self.worker.isStopped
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
