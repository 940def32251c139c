import EventLoops
import HTTPWire
import Multiplexing
import NIOCore
import Routing

/// One HTTP/2 or HTTP/3 stream from a client, carrying one request.
///
/// Its ``ClientConnection`` reads the request as HTTP/1.1, so all versions share one request path. The response is
/// passed as headers, payload and trailers.
final class DownstreamStream: StreamConnectionAdapter {
    /// The event that tells the ``ClientConnection`` that the stream's request is invalid.
    struct MalformedRequest { let reason: LocalResponseReason }

    /// How long to wait for END_STREAM on an HTTP/2 request that normally has no body, such as a GET.
    private static let endStreamTimeout: TimeAmount = .seconds(1)

    let connection: any MultiplexedClientConnection
    let clientInfo: MultiplexedClientInfo
    private var hasBegunServingRequest = false
    /// Whether the connection counts this stream as a request in flight, and therefore stays open for it.
    private var isCountedAsInFlight = false
    private var endStreamTimer: Scheduled<Void>?
    /// Whether the client has half-closed the whole connection, and so sends no more window updates.
    private(set) var isConnectionHalfClosed = false
    private var hasTunnelBackendFailed = false
    /// The events that arrived while the request was suspended, or nil if it is not suspended.
    private var suspendedEvents: StreamEvents?
    /// The trailer lines to send if the response completes.
    var responseTrailers: ByteBuffer?

    init(_ stream: MultiplexedHTTPStream, connection: any MultiplexedClientConnection) {
        self.connection = connection
        self.clientInfo = connection.clientInfo
        super.init(stream, of: connection)
    }

    /// Whether this is an extended CONNECT, for which any 2xx opens the tunnel (RFC 8441).
    var requestsUpgrade: Bool { self.stream.isExtendedConnect }
    var isGRPC: Bool { self.stream.isGRPC }
    /// The gRPC status, or nil until it is known.
    var grpcStatus: Int? { self.stream.grpcStatus }

    /// Whether the backend's `Sec-WebSocket-Accept` matches this stream's `Sec-WebSocket-Key`, or true if there is no key.
    func isUpgradeAccepted(by parser: HeadParser, in bytes: UnsafeRawBufferPointer) -> Bool {
        self.stream.webSocketKey?.matchesAcceptHeader(parsedBy: parser, in: bytes) ?? true
    }

    var isSuspended: Bool { self.suspendedEvents != nil }

    /// Keeps the request of a new stream from starting until ``resumeRequest()``.
    func suspendRequest() { self.suspendedEvents = [] }

    func resumeRequest() {
        guard let events = self.suspendedEvents.take()?.subtracting(.requestHeadBuffered), !events.isEmpty else {
            return
        }
        self.streamChanged(events)
    }

    override func streamChanged(_ events: StreamEvents) {
        if !self.hasBegunServingRequest {
            if let earlier = self.suspendedEvents.take(), !events.contains(.closed) {
                self.suspendedEvents = earlier.union(events)
                if !self.isCountedAsInFlight { self.countAsInFlight() }
                return
            }
            guard events != .requestHeadBuffered else { return self.awaitHead() }
            self.endStreamTimer.take()?.cancel()
            // A stream that is reset before its request starts needs no response.
            guard !events.contains(.closed) else {
                if self.isCountedAsInFlight { self.connection.streamEnded(self) }
                return
            }
            self.beginServingRequest()
        }
        if events.contains(.malformed), let failure = self.stream.violation {
            self.discardInput()
            self.notifyDelegate { $0.userEventTriggered(MalformedRequest(reason: failure.rule.localResponseReason)) }
        }
        super.streamChanged(events)
    }

    /// Waits briefly for the end of a request that normally has no body, such as a GET, before its head is delivered.
    ///
    /// The stream counts as in flight meanwhile, so that the connection stays open.
    private func awaitHead() {
        self.countAsInFlight()
        // Only HTTP/2 needs a timer for the end of the request here. An HTTP/3 session has its own, which allows time
        // for packet retransmissions.
        guard let stream = self.stream as? HTTP2Stream else { return }
        let worker = self.connection.worker
        self.endStreamTimer = worker.eventLoop.assumeIsolated().scheduleTask(in: Self.endStreamTimeout) {
            self.endStreamTimer = nil
            stream.stopWaitingForEndOfRequest()
        }
    }

    private func countAsInFlight() {
        self.isCountedAsInFlight = true
        let peer = self.clientInfo
        peer.lifetime.requestBegan(
            limits: peer.listener.current.settings.limitsAndTimeouts.connectionLifetimeLimits,
            now: self.connection.worker.now
        )
        self.connection.streamBegan(self)
    }

    private func beginServingRequest() {
        self.hasBegunServingRequest = true
        if !self.isCountedAsInFlight { self.countAsInFlight() }
        ClientConnection(worker: self.connection.worker, listener: self.clientInfo.listener, stream: self)
            .begin(on: self)
        self.notifyDelegate { $0.connected() }
    }

    /// Handles the client's half-close of the whole connection, after which only a complete request can be served.
    func connectionHalfClosed() {
        self.isConnectionHalfClosed = true
        guard !self.requestsUpgrade else { return self.deliverInput() }
        guard self.stream.violation == nil else { return }
        guard self.stream.isInboundMessageComplete else { return self.cancel() }
        guard let exchange = (self.delegate as? ClientConnection)?.exchange else { return }
        if exchange.stateMachine.request == .complete {
            exchange.clientHalfClosed(now: exchange.worker.now)
        } else {
            HalfClosedClients.add(exchange)
        }
    }

    /// Records that the stream is about to close because the client has left, which a complete request may outlive.
    func connectionLost() {
        guard self.stream.isInboundMessageComplete, !self.stream.isClosedOrReset, !self.requestsUpgrade else { return }
        self.isConnectionHalfClosed = true
        self.failure = ChannelError.eof
    }

    // MARK: The response

    /// Queues response heads, and any payload that follows the final one.
    ///
    /// `parsedHeaders` locates the first headers of the final head, and may be empty.
    func enqueue(heads bytes: ByteBuffer, parsedHeaders: UnsafeBufferPointer<HeaderField>) {
        let length: Int? = bytes.withUnsafeReadableBytes {
            self.stream.sendResponseHeads($0, parsedHeaders: parsedHeaders)
        }
        guard let length else { return self.cancel() }
        var payload: ByteBuffer = bytes
        payload.moveReaderIndex(forwardBy: length)
        self.enqueue(payload)
    }

    /// Queues payload of the response body or the tunnel.
    override func enqueue(_ bytes: ByteBuffer) {
        self.hasUnflushedOutput = true
        let count: Int = min(bytes.readableBytes, self.stream.maxResponsePayload)
        guard count > 0 else { return }
        var payload: ByteBuffer = bytes
        payload.moveWriterIndex(to: payload.readerIndex + count)
        self.bufferPayload(payload)
        self.stream.responsePayloadBuffered(count)
    }

    /// Ends a complete response whose length was not known in advance.
    func endResponse() {
        self.responseTrailers?.withUnsafeReadableBytes { self.stream.addTrailers($0) }
        if self.stream.endResponseBody() { self.hasUnflushedOutput = true }
    }

    /// Sends gRPC error trailers for a response that has already started.
    func endGRPCCall(_ reason: LocalResponseReason, status: Int) {
        guard self.isGRPC else { return }
        self.stream.abortGRPCCall("grpc-status: \(status)\r\ngrpc-message: \(reason.name)\r\n")
        self.connection.scheduleFlush()
    }

    // MARK: Tunnels

    /// Whether the client has finished sending and all its data was delivered.
    ///
    /// Always false unless the stream is a tunnel.
    override var hasInputEnded: Bool {
        self.requestsUpgrade && (self.stream.isInboundMessageComplete || self.isConnectionHalfClosed)
    }

    /// Records that the backend connection failed, so that the stream is reset (RFC 8441 section 5).
    func markTunnelBackendFailed() { self.hasTunnelBackendFailed = true }

    /// Ends a tunnel once all its data is sent, even if the client has not finished.
    override func closeWhenSent() {
        self.flush()
        guard self.stream.isTunnel else { return }
        self.stream.endTunnel(backendAborted: self.hasTunnelBackendFailed)
        self.connection.scheduleFlush()
    }

    // MARK: Closing

    override func cancel() {
        super.cancel()
        self.connection.streamWasReset()
    }

    override func willNotifyDelegateOfClose() { self.connection.streamEnded(self) }
}

extension HeaderSectionError {
    var localResponseReason: LocalResponseReason { self == .connectUnsupported ? .notImplemented : .malformedRequest }
}
