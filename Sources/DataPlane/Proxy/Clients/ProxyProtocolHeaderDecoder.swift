import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Collects the PROXY header that `accept_proxy` requires.
///
/// A connection without a valid header is closed without a response, because its client is unknown. The request header
/// timeout covers this phase too.
private struct ProxyHeaderCollector {
    enum Outcome {
        case waiting
        /// The header is invalid, and the connection must close; further input is discarded.
        case invalid
        case complete(ProxyProtocolHeader, rest: ByteBuffer)
    }

    private let listener: PerLoopListenerState
    private var receivedBytes: ByteBuffer?
    private var hasFailed: Bool = false

    init(listener: PerLoopListenerState) { self.listener = listener }

    mutating func add(_ arrived: ByteBuffer) -> Outcome {
        guard !self.hasFailed else { return .waiting }
        var bytes: ByteBuffer? = self.receivedBytes.take()
        bytes.setOrWriteImmutableBuffer(arrived)
        guard var bytes else { return .waiting }
        switch bytes.withUnsafeReadableBytes({ ProxyProtocolHeader.parse($0) }) {
        case .incomplete:
            self.receivedBytes = bytes
            return .waiting
        case .failed:
            self.hasFailed = true
            self.listener.metrics.errorsByReason[Int(LocalResponseReason.malformedProxyHeader.rawValue)] &+= 1
            return .invalid
        case .complete(let header, let length):
            bytes.moveReaderIndex(forwardBy: length)
            return .complete(header, rest: bytes)
        }
    }
}

/// Reads the PROXY header in a channel pipeline, fires it as a user event, and removes itself.
///
/// Confined to its event loop.
final class ProxyProtocolHeaderDecoder: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// Nil once the header has been read.
    private var collector: ProxyHeaderCollector?

    init(listener: PerLoopListenerState) { self.collector = ProxyHeaderCollector(listener: listener) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch self.collector?.add(self.unwrapInboundIn(data)) {
        case nil: context.fireChannelRead(data)
        case .waiting: break
        case .invalid: context.close(promise: nil)
        case .complete(let header, let rest):
            self.collector = nil
            context.fireUserInboundEventTriggered(header)
            if rest.readableBytes > 0 { context.fireChannelRead(self.wrapInboundOut(rest)) }
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
        }
    }
}

/// Stands in for a plaintext client as its socket's delegate until the PROXY header has arrived.
final class ProxyProtocolHeaderReader: ConnectionDelegate {
    private let client: ClientConnection
    private var collector: ProxyHeaderCollector

    init(for client: ClientConnection) {
        (self.client, self.collector) = (client, ProxyHeaderCollector(listener: client.listener))
    }

    func received(_ bytes: ByteBuffer) {
        switch self.collector.add(bytes) {
        case .waiting: break
        case .invalid: self.client.closeNow()
        case .complete(let header, let rest):
            self.client.connection?.delegate = self.client
            self.client.proxyHeaderReceived(header)
            if rest.readableBytes > 0 { self.client.received(rest) }
        }
    }

    func connected() { self.client.connected() }
    func readCompleted() { self.client.readCompleted() }
    func inputEnded() { self.client.inputEnded() }
    func outputEnded() { self.client.outputEnded() }
    func outputFailed() { self.client.outputFailed() }
    func connectionEnded(_ error: (any Error)?) { self.client.connectionEnded(error) }
}
