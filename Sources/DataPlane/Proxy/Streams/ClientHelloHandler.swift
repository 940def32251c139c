import HTTPWire
import NIOCore

/// Peeks at a client's ClientHello, reports it, forwards the bytes and removes itself.
///
/// It has no timeout; the owning stream may end the wait. Confined to its event loop.
final class ClientHelloHandler: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private var reader = ClientHelloReader()
    private var receivedBytes = ByteBuffer()
    private var isDone = false
    private var context: ChannelHandlerContext?
    private let onResult: (ClientHelloReader.Outcome, ChannelHandlerContext) -> Bool
    /// The TLS state to notify when the client has sent bytes, if any.
    var tls: DownstreamTLSState?

    /// Creates a handler that passes the ClientHello parse result to a callback, which returns false to discard the
    /// bytes read.
    ///
    /// By default the result is fired as a user event.
    init(
        _ onResult: @escaping (ClientHelloReader.Outcome, ChannelHandlerContext) -> Bool = { outcome, context in
            context.fireUserInboundEventTriggered(outcome)
            return true
        }
    ) {
        self.onResult = onResult
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.isDone else {
            context.fireChannelRead(data)
            return
        }
        self.tls?.hasReceivedBytes = true
        var arrived = self.unwrapInboundIn(data)
        self.receivedBytes.writeBuffer(&arrived)
        let outcome = self.receivedBytes.withUnsafeReadableBytes { self.reader.read($0) }
        if outcome != .incomplete { self.reportOutcome(outcome) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case ChannelEvent.inputClosed? = event as? ChannelEvent, !self.isDone else {
            context.fireUserInboundEventTriggered(event)
            return
        }
        // The client half-closed before sending a complete ClientHello.
        self.reportOutcome(.absent, thenForward: event)
    }

    /// Reports that the client sent no ClientHello.
    func stopWaiting() {
        self.reportOutcome(.absent)
    }

    /// Reports the ClientHello parse result, forwards the buffered bytes and `event`, and then removes this handler.
    private func reportOutcome(_ outcome: ClientHelloReader.Outcome, thenForward event: Any? = nil) {
        guard !self.isDone, let context = self.context else { return }
        self.isDone = true
        let bytes = self.receivedBytes
        self.receivedBytes = ByteBuffer()
        if self.onResult(outcome, context), bytes.readableBytes > 0 {
            context.fireChannelRead(self.wrapInboundOut(bytes))
        }
        if let event { context.fireUserInboundEventTriggered(event) }
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
    }
}
