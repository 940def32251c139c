import ApusConfiguration
import EventLoops
import HTTPWire
import NIOCore
import Routing
import TLS

/// Redirects a plain HTTP request on a TLS port to `https`, and writes it to the access log.
///
/// It sits in front of the TLS handler until the first byte identifies the protocol. Confined to its event loop.
final class PlainHTTPRedirectHandler: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let headTerminator = Array("\r\n\r\n".utf8)
    /// The first byte of a TLS handshake record.
    private static let handshakeContentType: UInt8 = 22

    /// The owning connection; nil once the handler is removed.
    ///
    /// It is not weak, because a weak reference permanently slows an object's reference counting.
    var client: ClientConnection?
    /// The request head received so far; nil before the first byte.
    private var head: ByteBuffer?
    private var hasResponded = false
    private var context: ChannelHandlerContext?

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.client = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // Discard further input: closing with unread data would reset the connection and lose the response.
        guard !self.hasResponded else { return }
        var bytes = self.unwrapInboundIn(data)
        if self.head == nil, bytes.readableBytesView.first != Self.handshakeContentType, let client = self.client,
            client.reportUnexpectedProxyHeader(in: bytes)
        {
            self.hasResponded = true
            return client.failHandshake(.proxyHeader)
        }
        if self.head == nil, !Self.isPlainHTTPRequest(bytes) {
            context.fireChannelRead(data)
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
            return
        }
        self.head.setOrWriteBuffer(&bytes)
        guard let head = self.head, let client = self.client else { return }
        let limit = client.listener.current.settings.limitsAndTimeouts.headLimits.headerSize
        if let end = head.readableBytesView.firstRange(of: Self.headTerminator)?.upperBound {
            self.hasResponded = true
            self.respond(
                to: head.getSlice(at: head.readerIndex, length: end - head.readableBytesView.startIndex),
                from: client
            )
        } else if head.readableBytes > limit {
            client.failHandshake(.plainHTTP)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // Close once the client has its response and half-closes.
        if self.hasResponded, case ChannelEvent.inputClosed? = event as? ChannelEvent {
            context.close(promise: nil)
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    /// Whether the input starts with an HTTP/1 method rather than a TLS record or the HTTP/2 preface.
    private static func isPlainHTTPRequest(_ bytes: ByteBuffer) -> Bool {
        let view = bytes.readableBytesView
        guard let first = view.first, (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(first) else { return false }
        return !view.starts(with: "PRI ".utf8)
    }

    private func respond(to requestHead: ByteBuffer?, from client: ClientConnection) {
        guard let requestHead, let listener = client.listener.copyForHTTPSRedirect(requestHead: requestHead) else {
            client.failHandshake(.plainHTTP)
            return
        }
        client.recordPlainHTTPRequest()
        SubrequestConnection.send(requestHead, for: client, through: listener) { response in
            guard let response, let context = self.context else { return client.closeNow() }
            let written = context.eventLoop.makePromise(of: Void.self)
            context.writeAndFlush(self.wrapOutboundOut(response), promise: written)
            written.futureResult.whenComplete { _ in self.context?.close(mode: .output, promise: nil) }
        }
    }
}

extension PerLoopListenerState {
    /// Returns a copy of the listener whose only route responds to a plaintext request on a TLS port.
    ///
    /// The route redirects to `https`, or sends an error page if the request has no host. Returns nil if it cannot be
    /// compiled.
    func copyForHTTPSRedirect(requestHead: ByteBuffer) -> PerLoopListenerState? {
        let host = requestHead.withUnsafeReadableBytes { HeaderLines.joinedValues(of: "host", in: $0) } ?? []
        guard let router = try? Router([host.isEmpty ? Route.tlsRequiredErrorRoute : .httpsRedirect]) else {
            return nil
        }
        let own = self.current.makeSubrequestListener(with: router)
        // Mark the temporary redirect listener as removed, since connections of a removed listener close after their response.
        own.isRemoved = true
        return own
    }
}

extension ClientConnection {
    /// Counts a plaintext HTTP request on a TLS port as a failed handshake.
    ///
    /// The handshake timeout still applies to the response.
    fileprivate func recordPlainHTTPRequest() {
        if let tls = self.tls { self.listener.endHandshake(tls, after: .plainHTTP) }
    }
}
