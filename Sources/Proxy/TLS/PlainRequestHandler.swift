import ApusConfiguration
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Leads a client to `https` that speaks HTTP without TLS to a port with TLS, and writes a line about it to the access log.
///
/// It stands before the TLS of a client's connection until the first byte, which tells them apart. Confined to its event loop.
final class PlainRequestHandler: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let headEnd = Array("\r\n\r\n".utf8)

    /// Whose connection it is; nil once the handler has left the pipeline.
    ///
    /// Not weak: Swift counts all references to an object in a slower way once it has had a weak one.
    var client: ClientConnection?
    /// What has come of the request's head; nil before the first byte.
    private var head: ByteBuffer?
    private var isAnswered = false
    private var context: ChannelHandlerContext?

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.client = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // What follows the request is thrown away: a connection with unread bytes would be reset, and the answer lost.
        guard !self.isAnswered else { return }
        var bytes = self.unwrapInboundIn(data)
        if self.head == nil, !Self.isPlain(bytes) {
            context.fireChannelRead(data)
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
            return
        }
        self.head.setOrWriteBuffer(&bytes)
        guard let head = self.head, let client = self.client else { return }
        let limit = client.listener.settings.headLimits.headerSize
        if let end = head.readableBytesView.firstRange(of: Self.headEnd)?.upperBound {
            self.isAnswered = true
            self.answer(head.getSlice(at: head.readerIndex, length: end - head.readableBytesView.startIndex), client)
        } else if head.readableBytes > limit {
            client.endHandshake(.plainHTTP)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // The client has had its answer.
        if self.isAnswered, case ChannelEvent.inputClosed? = event as? ChannelEvent {
            context.close(promise: nil)
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    /// Whether a connection begins with a request's method, and not as TLS does; HTTP/2 begins in a way of its own.
    private static func isPlain(_ bytes: ByteBuffer) -> Bool {
        let view = bytes.readableBytesView
        guard let first = view.first, (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(first) else { return false }
        return !view.starts(with: "PRI ".utf8)
    }

    private func answer(_ head: ByteBuffer?, _ client: ClientConnection) {
        guard let head, let listener = client.listener.leadingToTLS(head) else {
            client.endHandshake(.plainHTTP)
            return
        }
        client.notePlainRequest()
        InnerConnection.send(head, for: client, by: listener) { answer in
            guard let answer, let context = self.context else { return client.closeNow() }
            let written = context.eventLoop.makePromise(of: Void.self)
            context.writeAndFlush(self.wrapOutboundOut(answer), promise: written)
            written.futureResult.whenComplete { _ in self.context?.close(mode: .output, promise: nil) }
        }
    }
}

extension LoopListener {
    /// A copy of the listener that answers this request by a redirect to the same URL with `https`, or by a sentence; nil where there is no
    /// such route.
    fileprivate func leadingToTLS(_ head: ByteBuffer) -> LoopListener? {
        let host = head.withUnsafeReadableBytes { FieldLines.list(of: "host", in: $0) } ?? []
        guard let router = try? Router([host.isEmpty ? Route.askingForTLS : .toTLS]) else { return nil }
        let own = self.copy(with: router)
        // So its connection ends with the answer.
        own.isRemoved = true
        return own
    }
}

extension ClientConnection {
    /// The client has sent a request where its handshake should be, and gets an answer within the time for that.
    fileprivate func notePlainRequest() {
        guard let tls = self.tls, tls.isQueued else { return }
        self.listener.metrics.handshakeFailures[Int(HandshakeFailure.plainHTTP.rawValue)] &+= 1
        self.listener.handshakes.remove(tls)
    }
}
