import Base
import NIOCore
import NIOHTTP1

/// Answers the requests of one connection, and closes it when its client sends too much or takes too long.
///
/// The library's handlers before this one hold the next request back until the answer to the last is complete. So there is one
/// request at a time: it arrives, its answer is made, the client takes that.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    /// Limits on what a client sends and how long it takes.
    struct Limits: Sendable {
        /// Time for a request's head to arrive, and between two requests.
        var idle: TimeAmount
        /// Time for a request's body to arrive, and again for the answer to be taken.
        var exchange: TimeAmount
        /// Bytes of a request's body.
        var bodySize: Int
    }

    /// An event that tells a silent connection to close, since another client wants to connect.
    struct GivesWay: Sendable {}
    /// An event that tells a connection that the server ends, and with it all answers that would go on without an end.
    struct ServerEnds: Sendable {}

    private enum Phase {
        /// A request is awaited or arrives. Can become answering or over.
        case reading
        /// An answer is made or taken. Can become following, reading or over.
        case answering
        /// An answer without an end goes on each time that there is more to tell. Can become reading or over.
        case following
        /// Nothing more is answered, and whatever still comes is thrown away. Final.
        case over
    }

    private let limits: Limits
    /// Makes the answer to a request, on the event loop that it is given.
    private let answer: (ControlRequest, any EventLoop) -> EventLoopFuture<ControlResponse>
    /// Is called each time that the client has taken an answer.
    private let taken: () -> Void
    private var phase = Phase.reading
    /// What has arrived of a request; nil between two.
    private var request: ControlRequest?
    /// How the connection ends after the answer to the current request; nil when it stays open.
    private var ending: CloseMode?
    private var deadline: Scheduled<Void>?
    /// Whether the server ends, so that answers without an end must stop.
    private var isServerEnding = false

    init(
        limits: Limits,
        answer: @escaping (ControlRequest, any EventLoop) -> EventLoopFuture<ControlResponse>,
        taken: @escaping () -> Void = {}
    ) {
        self.limits = limits
        self.answer = answer
        self.taken = taken
    }

    /// Serves a connection; to be called on its event loop before it is active.
    func serve(_ channel: any Channel) throws {
        var decoder = NIOHTTPDecoderLimitConfiguration()
        decoder.maxHeaderFieldSize = ControlLimits.headerSize
        decoder.maxHeaderListSize = ControlLimits.headerSize
        decoder.maxHeaderFieldCount = ControlLimits.headerFields
        let pipeline = channel.pipeline.syncOperations
        try pipeline.configureHTTPServerPipeline(
            // The library would answer each error of the decoder, also after the last answer.
            withErrorHandling: false,
            withEncoderConfiguration: .init(),
            withDecoderLimitConfiguration: decoder
        )
        try pipeline.addHandler(self)
    }

    // MARK: Requests

    func channelActive(context: ChannelHandlerContext) {
        allow(limits.idle, context)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        phase = .over
        deadline?.cancel()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard phase == .reading else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            begin(head, context)
        case .body(let bytes):
            request?.body += bytes.readableBytesView
            if let request, request.body.count > limits.bodySize { refuse(context) }
        case .end:
            guard let request else { return }
            self.request = nil
            phase = .answering
            deadline?.cancel()
            answer(request, context.eventLoop).assumeIsolated().whenSuccess { response in
                self.write(response, withBody: request.method != .HEAD, context)
            }
        }
    }

    private func begin(_ head: HTTPRequestHead, _ context: ChannelHandlerContext) {
        ending = head.isKeepAlive ? nil : .output
        // The library would keep all that follows a request for another protocol, so the connection ends after the answer.
        if head.method == .CONNECT || head.headers.contains(name: "Upgrade") { ending = .all }
        if let length = head.headers.first(name: "Content-Length").flatMap({ Int($0) }), length > limits.bodySize {
            refuse(context)
            return
        }
        allow(limits.exchange, context)
        request = ControlRequest(head)
        request?.peer = context.remoteAddress?.ipAddress
        if head.version != .http1_0, head.headers.first(name: "Expect")?.lowercased() == "100-continue" {
            let interim = HTTPResponseHead(version: .http1_1, status: .continue)
            context.writeAndFlush(wrapOutboundOut(.head(interim)), promise: nil)
        }
    }

    /// Answers a request that is too large; the rest of it is not waited for.
    private func refuse(_ context: ChannelHandlerContext) {
        request = nil
        phase = .answering
        ending = .output
        var response = ControlResponse.error(
            .payloadTooLarge,
            "the body may have \(limits.bodySize) bytes at most"
        )
        response.headers.add(name: "Connection", value: "close")
        write(response, withBody: true, context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ServerEnds {
            isServerEnding = true
            if phase == .following { complete(context) }
            return
        }
        if event as? ChannelEvent == .inputClosed || event is GivesWay {
            // The client sends no further request, or is not to send one, but may still wait for an answer.
            if phase == .answering { ending = ending ?? .output } else { context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // After any other error the channel closes by itself.
        guard error is HTTPParserError, phase == .reading else { return }
        phase = .over
        let head = HTTPResponseHead(
            version: .http1_1,
            status: .badRequest,
            headers: ["Connection": "close", "Content-Length": "0"]
        )
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        end(.output, context)
    }

    // MARK: Answers

    private func write(_ response: ControlResponse, withBody: Bool, _ context: ChannelHandlerContext) {
        allow(limits.exchange, context)
        var head = HTTPResponseHead(version: .http1_1, status: response.status, headers: response.headers)
        head.headers.add(name: "Date", value: WallClock.now.httpDate)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        let body = withBody ? response.body : ByteBuffer()
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(body)))).assumeIsolated().whenSuccess {
            guard withBody, !self.isServerEnding, let next = response.next else { return self.complete(context) }
            self.phase = .following
            self.follow(next, context)
        }
    }

    /// Writes the next part of an answer without an end whenever the client has taken the one before, until there is none.
    private func follow(_ next: @escaping @Sendable () async -> ByteBuffer?, _ context: ChannelHandlerContext) {
        deadline?.cancel()
        context.eventLoop.makeFutureWithTask { await next() }.assumeIsolated().whenSuccess { bytes in
            guard self.phase == .following else { return }
            guard let bytes else { return self.complete(context) }
            self.allow(self.limits.exchange, context)
            let part = self.wrapOutboundOut(.body(.byteBuffer(bytes)))
            context.writeAndFlush(part).assumeIsolated().whenSuccess {
                if self.phase == .following { self.follow(next, context) }
            }
        }
    }

    /// The client has taken an answer: lets its next request in, or ends the connection.
    private func complete(_ context: ChannelHandlerContext) {
        // The next request may come while the end is written.
        let ending = ending
        phase = ending == nil ? .reading : .over
        taken()
        allow(limits.idle, context)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        if let ending { end(ending, context) }
    }

    /// Ends the connection after its last answer.
    ///
    /// Closed at once, a connection on which the client still sends would be reset, and the answer lost. So with `output` the
    /// client has some time to read it and to close.
    private func end(_ mode: CloseMode, _ context: ChannelHandlerContext) {
        phase = .over
        request = nil
        allow(limits.exchange, context)
        context.close(mode: mode, promise: nil)
    }

    /// Closes the connection unless something happens in time.
    private func allow(_ time: TimeAmount, _ context: ChannelHandlerContext) {
        deadline?.cancel()
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: time) { channel.close(promise: nil) }
    }
}
