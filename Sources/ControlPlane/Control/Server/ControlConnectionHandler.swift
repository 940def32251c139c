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
        /// Whether a connection may carry more than one request.
        var keepsAlive: Bool = true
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
    private var partialRequest: ControlRequest?
    /// How to close the connection after the current response, or nil to keep it alive.
    private var closeModeAfterResponse: CloseMode?
    private var timeoutTask: Scheduled<Void>?
    /// Whether the server is shutting down, so streaming responses must end.
    private var isShuttingDown = false
    private var unixPeer: UnixPeer?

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
    func configurePipeline(_ channel: any Channel) throws {
        var decoder = NIOHTTPDecoderLimitConfiguration()
        decoder.maxHeaderFieldSize = ControlServerLimits.maxHeaderSize
        decoder.maxHeaderListSize = ControlServerLimits.maxHeaderSize
        decoder.maxHeaderFieldCount = ControlServerLimits.maxHeaderCount
        let pipeline = channel.pipeline.syncOperations
        try pipeline.configureHTTPServerPipeline(
            // Handle HTTP parse errors here, because SwiftNIO's handler would send a 400 even after the connection's last response.
            withErrorHandling: false,
            withEncoderConfiguration: .init(),
            withDecoderLimitConfiguration: decoder
        )
        try pipeline.addHandler(self)
    }

    // MARK: Requests

    func channelActive(context: ChannelHandlerContext) {
        restartCloseTimer(limits.idleTimeout, context)
        UnixPeer.of(context.channel)?.assumeIsolated().whenSuccess { self.unixPeer = $0 }
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        phase = .closed
        timeoutTask?.cancel()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard phase == .reading else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            beginRequest(head, context)
        case .body(let bytes):
            partialRequest?.body += bytes.readableBytesView
            if let partialRequest, partialRequest.body.count > limits.maxBodySize { rejectOversizedBody(context) }
        case .end:
            guard let partialRequest else { return }
            self.partialRequest = nil
            phase = .responding
            timeoutTask?.cancel()
            respond(partialRequest, context.eventLoop).assumeIsolated().whenSuccess { response in
                self.write(response, withBody: partialRequest.method != .HEAD, context)
            }
        }
    }

    private func beginRequest(_ head: HTTPRequestHead, _ context: ChannelHandlerContext) {
        closeModeAfterResponse = head.isKeepAlive && limits.keepsAlive ? nil : .output
        // SwiftNIO would buffer all input after an upgrade request, so close after the response.
        if head.method == .CONNECT || head.headers.contains(name: "Upgrade") { closeModeAfterResponse = .all }
        if let length = head.headers.first(name: "Content-Length").flatMap({ Int($0) }), length > limits.maxBodySize {
            rejectOversizedBody(context)
            return
        }
        restartCloseTimer(limits.transferTimeout, context)
        partialRequest = ControlRequest(head)
        partialRequest?.peerAddress = context.remoteAddress?.ipAddress
        partialRequest?.unixPeer = unixPeer
        if head.version != .http1_0, head.headers.first(name: "Expect")?.lowercased() == "100-continue" {
            let interim = HTTPResponseHead(version: .http1_1, status: .continue)
            context.writeAndFlush(wrapOutboundOut(.head(interim)), promise: nil)
        }
    }

    /// Responds with 413 without waiting for the rest of the request.
    private func rejectOversizedBody(_ context: ChannelHandlerContext) {
        partialRequest = nil
        phase = .responding
        closeModeAfterResponse = .output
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
            if phase == .responding {
                closeModeAfterResponse = closeModeAfterResponse ?? .output
            } else {
                context.close(promise: nil)
            }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Only HTTP parse errors need a response. After any other error, the channel closes by itself.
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
        restartCloseTimer(limits.transferTimeout, context)
        var head = HTTPResponseHead(version: .http1_1, status: response.status, headers: response.headers)
        if !limits.keepsAlive { head.headers.replaceOrAdd(name: "Connection", value: "close") }
        head.headers.add(name: "Date", value: WallClock.now.httpDate)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        let body = withBody ? response.body : ByteBuffer()
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(body)))).assumeIsolated().whenSuccess {
            guard withBody, !self.isShuttingDown, let next = response.nextChunk else {
                return self.finishResponse(context)
            }
            self.phase = .streaming
            self.writeStreamingBody(next, context)
        }
    }

    /// Writes the chunks of a streaming response, each after the previous write has completed.
    private func writeStreamingBody(
        _ nextChunk: @escaping @Sendable () async -> ByteBuffer?,
        _ context: ChannelHandlerContext
    ) {
        timeoutTask?.cancel()
        context.eventLoop.makeFutureWithTask { await nextChunk() }.assumeIsolated().whenSuccess { bytes in
            guard self.phase == .streaming else { return }
            guard let bytes else { return self.finishResponse(context) }
            self.restartCloseTimer(self.limits.transferTimeout, context)
            let part = self.wrapOutboundOut(.body(.byteBuffer(bytes)))
            context.writeAndFlush(part).assumeIsolated().whenSuccess {
                if self.phase == .streaming { self.writeStreamingBody(nextChunk, context) }
            }
        }
    }

    /// Finishes a response, then waits for the next request or closes the connection.
    private func finishResponse(_ context: ChannelHandlerContext) {
        // Copy the close mode now, because the next request may arrive while `.end` is being written.
        let closeMode = closeModeAfterResponse
        phase = closeMode == nil ? .reading : .closed
        onResponseSent()
        restartCloseTimer(limits.idleTimeout, context)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        if let closeMode { closeConnection(closeMode, context) }
    }

    /// Closes the connection after its last response.
    ///
    /// A full close while the client is still sending would cause a reset and lose the response. With `.output`, the
    /// client gets time to read it and close.
    private func closeConnection(_ mode: CloseMode, _ context: ChannelHandlerContext) {
        phase = .closed
        partialRequest = nil
        restartCloseTimer(limits.transferTimeout, context)
        context.close(mode: mode, promise: nil)
    }

    /// Restarts the timer that closes the connection.
    private func restartCloseTimer(_ timeout: TimeAmount, _ context: ChannelHandlerContext) {
        timeoutTask?.cancel()
        let channel = context.channel
        timeoutTask = context.eventLoop.scheduleTask(in: timeout) { channel.close(promise: nil) }
    }
}
