import EventLoops
import HTTPWire
import Multiplexing
import NIOCore
import NIOTLS

/// Translates a health check's HTTP/1.1 request and response to and from a single HTTP/2 stream.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class HTTP2HealthCheckHandler: ChannelDuplexHandler, MultiplexedHTTPStreamDelegate, @unchecked Sendable {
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
    static func makeChannelHandlers(isSecure: Bool, grpcAuthority authority: String?, allowsHTTP1: Bool)
        -> [any ChannelHandler]
    {
        let stream = HTTP2HealthCheckHandler(isSecure: isSecure, allowsHTTP1: allowsHTTP1 && authority == nil)
        return authority.map { [stream, GRPCHealthCheckHandler(authority: $0)] } ?? [stream]
    }

    private let session: HTTP2Session
    private let stream: HTTP2Stream
    private var context: ChannelHandlerContext?
    private var response = ByteBuffer()
    private var request = ByteBuffer()

    private let allowsHTTP1: Bool
    /// Whether the backend has chosen HTTP/1.1, so that all bytes are passed on unchanged.
    private var isHTTP1 = false

    private init(isSecure: Bool, allowsHTTP1: Bool) {
        self.allowsHTTP1 = allowsHTTP1
        let workspace = HeaderBufferPool(nextRandomUInt64: { .random(in: .min ... .max) })
        self.session = HTTP2Session(.init(responseLimits: .responseDefault), isSecure: isSecure, bufferPool: workspace)
        self.stream = self.session.makeStream()
        self.stream.delegate = self
    }

    private func flushSession() {
        repeat {
            var bytes = ByteBuffer()
            bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: TLSWriteQueue.maxBytesPerFlush) {
                self.session.writeOutput(into: $0)
            }
            if bytes.readableBytes > 0 { self.context?.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil) }
        } while self.session.hasMoreOutput
        self.session.dispatchEvents()
    }

    // MARK: The stream

    var pendingOutboundBytes: Int { self.request.readableBytes }

    func bufferInbound(_ bytes: UnsafeRawBufferPointer) { self.response.writeBytes(bytes) }

    func drainOutbound(into target: UnsafeMutableRawBufferPointer) {
        self.request.readWithUnsafeReadableBytes { raw in
            target.copyMemory(from: UnsafeRawBufferPointer(rebasing: raw[..<target.count]))
            return target.count
        }
    }

    func streamChanged(_ events: StreamEvents) {
        if self.response.readableBytes > 0 {
            let response = self.response
            self.response = ByteBuffer()
            self.context?.fireChannelRead(self.wrapInboundOut(response))
        }
        self.stream.inboundBytesConsumed()
        if let failure = self.stream.violation {
            self.context?.fireErrorCaught(
                HealthCheckError(message: "malformed HTTP/2 response: \(failure.rule.message)")
            )
        } else if events.contains(.closed) {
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
        guard !self.isHTTP1 else {
            context.fireChannelRead(data)
            return
        }
        let now = NIODeadline.now().uptimeNanoseconds
        self.unwrapInboundIn(data).withUnsafeReadableBytes { self.session.receive($0, now: now) }
        self.session.dispatchEvents()
        self.flushSession()
        if self.session.isTerminated { context.close(promise: nil) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !self.isHTTP1 else {
            context.write(data, promise: promise)
            return
        }
        var bytes = self.unwrapOutboundIn(data)
        writing: while true {
            switch bytes.withUnsafeReadableBytes({ self.stream.write($0) }) {
            case .consumed(let count): bytes.moveReaderIndex(forwardBy: count)
            case .payload(let count):
                if var chunk = bytes.readSlice(length: count) { self.request.writeBuffer(&chunk) }
            case .nothing, .malformed: break writing
            }
        }
        promise?.succeed(())
    }

    func flush(context: ChannelHandlerContext) {
        guard !self.isHTTP1 else {
            context.flush()
            return
        }
        self.stream.flush()
        self.flushSession()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted(let agreed)? = event as? TLSUserEvent, agreed != "h2", self.allowsHTTP1 {
            self.isHTTP1 = true
            context.fireUserInboundEventTriggered(event)
        } else if case .handshakeCompleted(let agreed)? = event as? TLSUserEvent, agreed != "h2" {
            context.fireErrorCaught(HealthCheckError(message: "TLS: backend did not negotiate h2"))
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }
}
