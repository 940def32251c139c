package import NIOCore
package import NIOSSL

/// The TLS state of one connection, used by the channel handler that follows the NIOSSL handler.
///
/// Backend connections use this class directly, and client connections subclass it. Confined to its event loop.
open class TLSConnectionState {
    /// The NIOSSL handler, which is next to the socket.
    package final private(set) var handler: NIOSSLHandler
    /// The NIOSSL handler's pipeline context; nil unless the handler that consumes its plaintext is in the pipeline.
    private final var context: ChannelHandlerContext?
    /// Whether the handshake has succeeded.
    package final var isEstablished = false

    package init(_ handler: NIOSSLHandler) {
        self.handler = handler
    }

    /// Called when the application handler after the NIOSSL handler is added to the pipeline.
    package final func handlerAdded(to channel: any Channel) {
        self.context = try? channel.pipeline.syncOperations.context(handler: self.handler)
    }

    /// Replaces the TLS handler, which must not have seen any of the handshake yet.
    package final func replaceHandler(to handler: NIOSSLHandler, in channel: any Channel) throws {
        let (former, pipeline) = (self.handler, channel.pipeline.syncOperations)
        try pipeline.addHandler(handler, position: .before(former))
        self.handler = handler
        self.handlerAdded(to: channel)
        pipeline.removeHandler(former, promise: nil)
    }

    /// Called when the application handler after the NIOSSL handler is removed from the pipeline.
    package final func handlerRemoved() {
        self.context = nil
    }

    /// Closes the connection now, even if bytes are still queued.
    ///
    /// NIOSSL would wait for the peer's close_notify, which may never come. One is sent only if `isOrderly`; its
    /// absence tells the peer that the data is truncated.
    package final func close(isOrderly: Bool) {
        guard let context = self.context else { return }
        if isOrderly, self.isEstablished { self.handler.close(context: context, mode: .output, promise: nil) }
        context.close(promise: nil)
    }
}
