import Base
import NIOCore
import NIOHTTP1

/// Serves the requests of one control connection and enforces its size limits and timeouts.
///
/// SwiftNIO's pipelining handler holds back the next request until the current response is complete, so this handler
/// sees one request at a time.
final class ControlConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    /// The timeouts and size limit of a connection.
    struct Limits: Sendable {
        /// The timeout for receiving a request head, and between requests.
        var idleTimeout: TimeAmount
        /// The timeout for receiving a request body, and separately for sending the response.
        var transferTimeout: TimeAmount
        /// The maximum request body size in bytes.
        var maxBodySize: Int
    }

    /// Tells an idle connection to close to make room for a new client.
    struct EvictionEvent: Sendable {}
    /// Tells a connection that the server is shutting down, which ends streaming responses.
    struct ShutdownEvent: Sendable {}

    private enum Phase {
        /// Waiting for or reading a request.
        ///
        /// Next: responding or closed.
        case reading
        /// Producing or sending a response.
        ///
        /// Next: streaming, reading or closed.
        case responding
        /// Sending an open-ended response as data becomes available.
        ///
        /// Next: reading or closed.
        case streaming
        /// The final state, in which input is discarded.
        case closed
    }

    private let limits: Limits
    /// Produces the response to a request on the given event loop.
    private let respond: (ControlRequest, any EventLoop) -> EventLoopFuture<ControlResponse>
    /// Called after each response has been written.
    private let onResponseSent: () -> Void
    private var phase = Phase.reading
    /// The partially received request, or nil between requests.
    private var request: ControlRequest?
    /// How to close the connection after the current response, or nil to keep it alive.
    private var closeMode: CloseMode?
    private var deadline: Scheduled<Void>?
    /// Whether the server is shutting down, so streaming responses must end.
    private var isShuttingDown = false

    init(
        limits: Limits,
        respond: @escaping (ControlRequest, any EventLoop) -> EventLoopFuture<ControlResponse>,
        onResponseSent: @escaping () -> Void = {}
    ) {
        self.limits = limits
        self.respond = respond
        self.onResponseSent = onResponseSent
    }

    /// Configures the channel's pipeline.
    ///
    /// Call this on its event loop before it becomes active.
    func serve(_ channel: any Channel) throws {
        var decoder = NIOHTTPDecoderLimitConfiguration()
        decoder.maxHeaderFieldSize = ControlLimits.maxHeaderSize
        decoder.maxHeaderListSize = ControlLimits.maxHeaderSize
        decoder.maxHeaderFieldCount = ControlLimits.maxHeaderCount
        let pipeline = channel.pipeline.syncOperations
        try pipeline.configureHTTPServerPipeline(
            // SwiftNIO would respond to every decoder error, even after the final response.
            withErrorHandling: false,
            withEncoderConfiguration: .init(),
            withDecoderLimitConfiguration: decoder
        )
        try pipeline.addHandler(self)
    }

    // MARK: Requests

    func channelActive(context: ChannelHandlerContext) {
        resetTimeout(limits.idleTimeout, context)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        phase = .closed
        deadline?.cancel()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard phase == .reading else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            beginRequest(head, context)
        case .body(let bytes):
            request?.body += bytes.readableBytesView
            if let request, request.body.count > limits.maxBodySize { rejectOversizedBody(context) }
        case .end:
            guard let request else { return }
            self.request = nil
            phase = .responding
            deadline?.cancel()
            respond(request, context.eventLoop).assumeIsolated().whenSuccess { response in
                self.write(response, withBody: request.method != .HEAD, context)
            }
        }
    }

    private func beginRequest(_ head: HTTPRequestHead, _ context: ChannelHandlerContext) {
        closeMode = head.isKeepAlive ? nil : .output
        // SwiftNIO would buffer all input after an upgrade request, so close after the response.
        if head.method == .CONNECT || head.headers.contains(name: "Upgrade") { closeMode = .all }
        if let length = head.headers.first(name: "Content-Length").flatMap({ Int($0) }), length > limits.maxBodySize {
            rejectOversizedBody(context)
            return
        }
        resetTimeout(limits.transferTimeout, context)
        request = ControlRequest(head)
        request?.peerAddress = context.remoteAddress?.ipAddress
        if head.version != .http1_0, head.headers.first(name: "Expect")?.lowercased() == "100-continue" {
            let interim = HTTPResponseHead(version: .http1_1, status: .continue)
            context.writeAndFlush(wrapOutboundOut(.head(interim)), promise: nil)
        }
    }

    /// Responds with 413 without waiting for the rest of the request.
    private func rejectOversizedBody(_ context: ChannelHandlerContext) {
        request = nil
        phase = .responding
        closeMode = .output
        var response = ControlResponse.error(
            .payloadTooLarge,
            "the request body exceeds \(limits.maxBodySize) bytes"
        )
        response.headers.add(name: "Connection", value: "close")
        write(response, withBody: true, context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ShutdownEvent {
            isShuttingDown = true
            if phase == .streaming { finishResponse(context) }
            return
        }
        if event as? ChannelEvent == .inputClosed || event is EvictionEvent {
            // No more requests will be read, but the client may still be waiting for a response.
            if phase == .responding { closeMode = closeMode ?? .output } else { context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // After any other error the channel closes by itself.
        guard error is HTTPParserError, phase == .reading else { return }
        phase = .closed
        let head = HTTPResponseHead(
            version: .http1_1,
            status: .badRequest,
            headers: ["Connection": "close", "Content-Length": "0"]
        )
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        closeConnection(.output, context)
    }

    // MARK: Responses

    private func write(_ response: ControlResponse, withBody: Bool, _ context: ChannelHandlerContext) {
        resetTimeout(limits.transferTimeout, context)
        var head = HTTPResponseHead(version: .http1_1, status: response.status, headers: response.headers)
        head.headers.add(name: "Date", value: WallClock.now.httpDate)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        let body = withBody ? response.body : ByteBuffer()
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(body)))).assumeIsolated().whenSuccess {
            guard withBody, !self.isShuttingDown, let next = response.nextChunk else {
                return self.finishResponse(context)
            }
            self.phase = .streaming
            self.stream(next, context)
        }
    }

    /// Writes the chunks of a streaming response, each after the previous write has completed.
    private func stream(_ next: @escaping @Sendable () async -> ByteBuffer?, _ context: ChannelHandlerContext) {
        deadline?.cancel()
        context.eventLoop.makeFutureWithTask { await next() }.assumeIsolated().whenSuccess { bytes in
            guard self.phase == .streaming else { return }
            guard let bytes else { return self.finishResponse(context) }
            self.resetTimeout(self.limits.transferTimeout, context)
            let part = self.wrapOutboundOut(.body(.byteBuffer(bytes)))
            context.writeAndFlush(part).assumeIsolated().whenSuccess {
                if self.phase == .streaming { self.stream(next, context) }
            }
        }
    }

    /// Finishes a response, then waits for the next request or closes the connection.
    private func finishResponse(_ context: ChannelHandlerContext) {
        // The next request may arrive while `.end` is being written.
        let closeMode = closeMode
        phase = closeMode == nil ? .reading : .closed
        onResponseSent()
        resetTimeout(limits.idleTimeout, context)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        if let closeMode { closeConnection(closeMode, context) }
    }

    /// Closes the connection after its last response.
    ///
    /// A full close while the client is still sending would cause a reset and lose the response. With `.output`, the
    /// client gets time to read it and close.
    private func closeConnection(_ mode: CloseMode, _ context: ChannelHandlerContext) {
        phase = .closed
        request = nil
        resetTimeout(limits.transferTimeout, context)
        context.close(mode: mode, promise: nil)
    }

    /// Restarts the timer that closes the connection.
    private func resetTimeout(_ time: TimeAmount, _ context: ChannelHandlerContext) {
        deadline?.cancel()
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: time) { channel.close(promise: nil) }
    }
}
