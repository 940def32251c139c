import HTTPWire
import NIOCore

/// Peeks at a client's ClientHello, reports it, forwards the bytes and removes itself.
///
/// It has no timeout; the owning stream may end the wait. Confined to its event loop.
final class ClientHelloHandler: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private var reader = ClientHelloReader()
    private var bytes = ByteBuffer()
    private var isDone = false
    private var context: ChannelHandlerContext?
    private let onResult: (ClientHelloReader.Outcome, ChannelHandlerContext) -> Bool

    /// Creates a handler whose callback gets the result and returns false to discard the bytes.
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
        var arrived = self.unwrapInboundIn(data)
        self.bytes.writeBuffer(&arrived)
        let outcome = self.bytes.withUnsafeReadableBytes { self.reader.read($0) }
        if outcome != .incomplete { self.end(outcome) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case ChannelEvent.inputClosed? = event as? ChannelEvent, !self.isDone else {
            context.fireUserInboundEventTriggered(event)
            return
        }
        // The ClientHello can no longer be completed.
        self.end(.absent, before: event)
    }

    /// Reports that the client sent no ClientHello.
    func stopWaiting() {
        self.end(.absent)
    }

    /// Reports the outcome, then forwards the bytes and `event`, which would be lost once the handler is removed.
    private func end(_ outcome: ClientHelloReader.Outcome, before event: Any? = nil) {
        guard !self.isDone, let context = self.context else { return }
        self.isDone = true
        let bytes = self.bytes
        self.bytes = ByteBuffer()
        if self.onResult(outcome, context), bytes.readableBytes > 0 {
            context.fireChannelRead(self.wrapInboundOut(bytes))
        }
        if let event { context.fireUserInboundEventTriggered(event) }
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
    }
}
