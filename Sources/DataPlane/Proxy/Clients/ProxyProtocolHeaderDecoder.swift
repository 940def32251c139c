import HTTPWire
import NIOCore
import Routing

/// Reads the PROXY header that `accept_proxy` requires, fires it as a user event, and removes itself.
///
/// A connection without a valid header is closed without a response, because its client is unknown.
///
/// The request header timeout covers this phase too. Confined to its event loop.
final class ProxyProtocolHeaderDecoder: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private enum State {
        /// The header is incomplete.
        ///
        /// Can transition to ``done`` and ``invalid``.
        case waiting
        /// The header has been read, and further bytes pass through.
        case done
        /// The header is invalid.
        ///
        /// The connection is closing, and further input is discarded.
        case invalid
    }

    private let listener: PerLoopListenerState
    private var state = State.waiting
    private var receivedBytes = ByteBuffer()

    init(listener: PerLoopListenerState) {
        self.listener = listener
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch self.state {
        case .done: context.fireChannelRead(data)
        case .invalid: break
        case .waiting:
            var arrived = self.unwrapInboundIn(data)
            self.receivedBytes.writeBuffer(&arrived)
            self.read(context: context)
        }
    }

    private func read(context: ChannelHandlerContext) {
        switch self.receivedBytes.withUnsafeReadableBytes({ ProxyProtocolHeader.parse($0) }) {
        case .incomplete:
            break
        case .failed:
            self.state = .invalid
            self.listener.metrics.errorsByReason[Int(LocalResponseReason.malformedProxyHeader.rawValue)] &+= 1
            context.close(promise: nil)
        case .complete(let header, let length):
            self.state = .done
            self.receivedBytes.moveReaderIndex(forwardBy: length)
            let rest = self.receivedBytes
            self.receivedBytes = ByteBuffer()
            context.fireUserInboundEventTriggered(header)
            if rest.readableBytes > 0 { context.fireChannelRead(self.wrapInboundOut(rest)) }
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
        }
    }
}
