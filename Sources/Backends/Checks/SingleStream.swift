import EventLoops
import HTTPWire
import Multiplexing
import NIOCore
import NIOTLS

/// An HTTP/2 connection with a single stream for a health check, whose handler sends and reads HTTP/1.1.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class HTTP2CheckHandler: ChannelDuplexHandler, MessageStreamDelegate, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Returns the handlers that go between the socket, or TLS, and an HTTP/1.1 handler.
    ///
    /// - Parameters:
    ///   - isSecure: Whether the connection uses TLS.
    ///   - authority: The `:authority` of a gRPC check, otherwise nil.
    ///   - allowsHTTP1: Whether the backend may negotiate HTTP/1.1; ignored for gRPC.
    /// - Returns: The handlers in pipeline order.
    static func handlers(isSecure: Bool, calling authority: String?, mayBeText: Bool) -> [any ChannelHandler] {
        let stream = HTTP2CheckHandler(isSecure: isSecure, mayBeText: mayBeText && authority == nil)
        return authority.map { [stream, GRPCCheckHandler(authority: $0)] } ?? [stream]
    }

    private let session: HTTP2Session
    private let stream: HTTP2Stream
    private var context: ChannelHandlerContext?
    private var answer = ByteBuffer()
    private var question = ByteBuffer()

    private let mayBeText: Bool
    /// Whether the backend has chosen HTTP/1.1, so that all bytes are passed on unchanged.
    private var isText = false

    private init(isSecure: Bool, mayBeText: Bool) {
        self.mayBeText = mayBeText
        let workspace = HeaderBufferPool(randomWord: { .random(in: .min ... .max) })
        self.session = HTTP2Session(.init(asking: .ofAnswers), isSecure: isSecure, workspace: workspace)
        self.stream = self.session.makeStream()
        self.stream.user = self
    }

    private func flushSession() {
        repeat {
            var bytes = ByteBuffer()
            bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: TLSWriteQueue.sizeMax) {
                self.session.produce(into: $0)
            }
            if bytes.readableBytes > 0 { self.context?.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil) }
        } while self.session.hasMore
        self.session.tellUsers()
    }

    // MARK: The stream

    var waitingBytes: Int { self.question.readableBytes }

    func keep(_ text: UnsafeRawBufferPointer) { self.answer.writeBytes(text) }

    func takeWaiting(into target: UnsafeMutableRawBufferPointer) {
        self.question.readWithUnsafeReadableBytes { raw in
            target.copyMemory(from: UnsafeRawBufferPointer(rebasing: raw[..<target.count]))
            return target.count
        }
    }

    func streamChanged(_ news: StreamEvents) {
        if self.answer.readableBytes > 0 {
            let answer = self.answer
            self.answer = ByteBuffer()
            self.context?.fireChannelRead(self.wrapInboundOut(answer))
        }
        self.stream.textWasUsed()
        if let fault = self.stream.fault {
            self.context?.fireErrorCaught(HealthCheckError(text: "malformed HTTP/2 response: \(fault.rule.rule)"))
        } else if news.contains(.closed) {
            self.context?.close(promise: nil)
        }
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.session.connectionEnded()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.isText else {
            context.fireChannelRead(data)
            return
        }
        let now = NIODeadline.now().uptimeNanoseconds
        self.unwrapInboundIn(data).withUnsafeReadableBytes { self.session.receive($0, now: now) }
        self.session.tellUsers()
        self.flushSession()
        if self.session.isOver { context.close(promise: nil) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !self.isText else {
            context.write(data, promise: promise)
            return
        }
        var bytes = self.unwrapOutboundIn(data)
        writing: while true {
            switch bytes.withUnsafeReadableBytes({ self.stream.write($0) }) {
            case .used(let count): bytes.moveReaderIndex(forwardBy: count)
            case .payload(let count):
                if var piece = bytes.readSlice(length: count) { self.question.writeBuffer(&piece) }
            case .nothing, .broken: break writing
            }
        }
        promise?.succeed(())
    }

    func flush(context: ChannelHandlerContext) {
        guard !self.isText else {
            context.flush()
            return
        }
        self.stream.flush()
        self.flushSession()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted(let agreed)? = event as? TLSUserEvent, agreed != "h2", self.mayBeText {
            self.isText = true
            context.fireUserInboundEventTriggered(event)
        } else if case .handshakeCompleted(let agreed)? = event as? TLSUserEvent, agreed != "h2" {
            context.fireErrorCaught(HealthCheckError(text: "TLS: backend did not negotiate h2"))
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }
}
