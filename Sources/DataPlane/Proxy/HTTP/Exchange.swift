import Backends
import Balancing
import ClientLimits
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Tracing

/// One HTTP request and its response.
///
/// ``RequestPipeline`` decides the request's ``RequestDestination``. This file has the phases that follow, in order: pick,
/// send, response, account. Each has a directory with the details. ``ExchangeStateMachine`` interprets the events from
/// the ``ClientConnection`` and the ``UpstreamAttempt``s.
///
/// Exchange objects are reused, even by other connections, so code that ends an exchange must not touch it afterwards.
/// Confined to its event loop.
final class Exchange {
    /// The worker that pools this exchange.
    ///
    /// The reference is strong because Swift retains and releases an unowned one at each use. Workers are never freed.
    let worker: Worker
    /// The worker's HTTP head parser, cached here to avoid a retain and release on each access.
    let parser: HeadParser
    /// The client connection, which outlives the exchange.
    unowned(unsafe) private(set) var connection: ClientConnection
    /// The HTTP version if the connection is a stream, cached because each use of `connection` retains it.
    private(set) var streamVersion: HTTPVersion?
    /// The configuration that the request began with.
    ///
    /// It is released once only response or tunnel data remains, so that long streams do not keep old routes in memory.
    private var pinnedSnapshot: ListenerSnapshot?
    /// The source of all listener settings, routes and pools for this request.
    var snapshot: ListenerSnapshot { self.pinnedSnapshot ?? self.connection.listener.current }
    var stateMachine = ExchangeStateMachine()

    // The request's method.
    var method = HTTPWire.Method.other
    private(set) var isHTTP10 = false
    /// The HTTP/3 port to advertise in `Alt-Svc`, or 0 for none.
    var altSvcPort: UInt16 = 0
    /// The rewritten head, buffered for retries until the response starts.
    var requestHead: ByteBuffer?
    var requestBodyReader = BodyReader(RequestFraming.none)
    /// The body sent so far, as long as ``RequestReplay`` keeps it for retries.
    var replayBody: ByteBuffer?
    /// The route's settings, or nil if the route does nothing but forward to a pool.
    var routeSettings: RouteSettings?
    /// The matched route, stored until the request is assigned to a pool, given a local response or rejected.
    ///
    /// Nil if the route does nothing but forward to a pool.
    var matchedRoute: MatchedRoute?
    var identity = RequestUserIdentity()
    var filterStates = FilterStateStore()
    /// Rarely needed state, allocated on demand.
    var extras: ExchangeExtras?
    /// Set if the request is only simulated, for `apus explain`.
    var dryRun: HTTPRequestDryRun?

    // The pool that the request was routed to, if any.
    var pool: PerLoopPoolState?
    /// The most recently tried backend, or nil before the first attempt.
    var backend: PerLoopBackendState?
    /// The current attempt to get a response from a backend, if any.
    var attempt: UpstreamAttempt?
    var pickContext = BackendPickContext()
    /// Whether the retry needs a new backend connection, because a pooled keep-alive connection was stale.
    var needsNewUpstreamConnection = false

    // The reader for the backend's response body.
    var responseBodyReader = BodyReader(RequestFraming.none)
    /// Whether closing the client connection marks the end of the response body.
    var isCloseDelimited = false
    var stats = ExchangeStats()
    var requestSummary = FixedSizeRequestSummary()
    var accessLogLine: ByteBuffer?
    /// The request's tracing span, or nil if the request is not traced.
    var span: SpanRecord?

    init(for connection: ClientConnection) {
        self.worker = connection.worker
        self.parser = connection.worker.parser
        (self.connection, self.streamVersion) = (connection, connection.stream?.clientInfo.version)
    }

    /// Reassigns this pooled exchange to a connection.
    func assign(to connection: ClientConnection) {
        (self.connection, self.streamVersion) = (connection, connection.stream?.clientInfo.version)
    }

    // MARK: Route

    /// Processes a parsed request head and returns its destination.
    ///
    /// `rawHead` is valid only during this call.
    func begin(_ rawHead: UnsafeRawBufferPointer, now: UInt64) -> RequestDestination {
        let connection: ClientConnection = self.connection
        let snapshot: ListenerSnapshot = connection.listener.current
        self.pinnedSnapshot = snapshot
        let head = self.parser.request
        self.method = head.method
        self.isHTTP10 = head.minorVersion == 0
        self.requestBodyReader = BodyReader(head.framing)
        self.stateMachine.requestBegan(
            isIdempotent: head.method.isIdempotent,
            hasBody: !self.requestBodyReader.isComplete,
            keepAlive: head.keepAlive,
            isHTTP10: self.isHTTP10
        )
        self.countRequestAndResetState(now: now)
        self.requestSummary.store(head, rawHead)
        let denial: LocalResponseReason? = connection.listener.rechecksClients ? connection.recheckAccess() : nil
        if let origin = connection.proxiedClient { connection.resolveForwardedClient(rawHead, from: origin) }
        connection.listener.metrics.requestsByVersion[self.version.rawValue] &+= 1
        if snapshot.settings.http3 != nil { self.altSvcPort = AltSvcHeader.advertisedPort(for: self, rawHead) }
        if let traces = snapshot.settings.traceSettings {
            self.span = ExchangeTracing.beginSpan(for: self, headBytes: rawHead, settings: traces)
        }
        return RequestPipeline(self, rawHead).start(denial: denial)
    }

    /// Begins a GET whose head is already prepared, with the route, pool and sticky session of another request.
    func begin(_ head: ByteBuffer, like original: Exchange, now: UInt64) {
        (self.method, self.isHTTP10, self.requestHead) = (.get, false, head)
        self.requestBodyReader = BodyReader(RequestFraming.none)
        self.stateMachine.requestBegan(isIdempotent: true, hasBody: false, keepAlive: false, isHTTP10: false)
        if original.stateMachine.hasRetryPolicy { self.stateMachine.apply(original.stateMachine.retryRules) }
        self.countRequestAndResetState(now: now)
        (self.pinnedSnapshot, self.routeSettings) = (original.snapshot, original.routeSettings)
        (self.pool, self.pickContext) = (original.pool, original.pickContext)
        if let request = original.extras?.fastCGI { self.ensureExtras().fastCGI = request }
    }

    // MARK: Pick

    /// Sends the request to its destination, once the raw head is no longer needed.
    func start(_ destination: RequestDestination, now: UInt64) {
        switch destination {
        case .pool(let forwarding): if let pool = self.pool { self.start(in: pool, forwarding, now: now) }
        case .response(let response, let body): self.respond(response, body: body, now: now)
        case .rejection(let rejection):
            self.discardBodyIfComplete()
            self.respond(rejection.reason, retryAfterSeconds: rejection.retryAfterSeconds, now: now)
        case .unrouted(let reason): self.respond(reason, now: now)
        case .suspended:
            switch self.extras?.suspensionReason {
            case .route(let suspended):
                RequestBuffering.awaitBody(of: self, sendContinue: suspended.handlesExpectContinue, now: now)
            case .filter(let suspended): suspended.startFilterOperation()
            case .body, nil: break
            }
        }
    }

    private func start(in pool: PerLoopPoolState, _ forwarding: ForwardingOptions, now: UInt64) {
        // The client may have left while a filter was deciding, before the pool was known.
        if pool.settings.abortsOnClientHalfClose, self.connection.isDetached {
            return self.abort(.clientGone, now: now)
        }
        if self.declaresTooLargeBody { return self.respond(.bodyTooLarge, now: now) }
        if let body = self.extras?.spooledBody { return RequestBuffering.dispatch(body, to: pool) }
        guard RequestBuffering.beginIfNeeded(self, for: pool) else { return self.dispatch(to: pool, now: now) }
        RequestBuffering.awaitBody(of: self, sendContinue: forwarding.handlesExpectContinue, now: now)
    }

    /// Picks a backend once any body buffering is done, unless a filter holds the request back or has its response.
    func dispatch(to pool: PerLoopPoolState, now: UInt64) {
        if let timeout = self.routeSettings?.responseTimeout {
            self.stats.isLongPoll = timeout > pool.settings.responseTimeout
        }
        if let state = self.filterStates.dispatcher {
            switch state.onDispatch(FilterContext(self)) {
            case .forward: break
            case .suspended: return
            case .supply(let response): return self.supply(response, pool: pool, now: now)
            }
        }
        if self.stateMachine.hasRetryPolicy { pool.shared.retryBudget.requestBegan(now: now) }
        let connection = self.connection
        if self.extras != nil {
            RequestBuffering.convertToContentLength(of: self)
            self.updateRequestBufferCharge()
            if self.extras?.bufferedBodyBytes != 0 || self.extras?.spooledBody != nil { self.stats.waitStartedAt = now }
        }
        self.stats.readyAt = now
        self.pickBackend(from: pool, now: now)
        // Picking a backend may have ended this exchange.
        if connection.exchange === self, self.extras != nil {
            RequestBodyForwarder.notifyObserversIfComplete(self)
        }
    }

    /// Sends the request to a backend, or queues it, or fails with `reason` if no backend is left.
    func pickBackend(from pool: PerLoopPoolState, orFailWith reason: LocalResponseReason = .noBackend, now: UInt64) {
        switch pool.admission.admit(.request, self.pickContext, pinned: self.pinnedBackend(in: pool), now: now) {
        case .lease(let lease): self.sendRequest(using: lease, of: pool, now: now)
        case .wait(let wait): QueuedRequest.findOrCreate(for: self).wait(for: wait, in: pool, after: reason, now: now)
        case .rejected: self.respond(reason, now: now)
        }
    }

    /// Whether the backend may know the user by the connection, as with NTLM.
    var usesConnectionAuth: Bool {
        self.extras?.usesConnectionBasedAuth == true || self.connection.pinnedConnections != nil
    }

    /// Returns the backend to which NTLM or similar authentication has pinned the client, if any.
    func pinnedBackend(in pool: PerLoopPoolState) -> PerLoopBackendState? {
        pool.mayHavePerClientOrHostConnections ? self.connection.pinnedConnections?.pinnedBackend(in: pool) : nil
    }

    /// Moves an exchange with no current attempt to another configuration of its pool.
    func changePool(to pool: PerLoopPoolState) {
        guard self.pool !== pool else { return }
        self.pool = pool
        self.pickContext.move(to: pool)
        self.backend = self.backend.flatMap(pool.index(of:)).map { pool.backends[$0] }
    }

    // MARK: Send

    /// Sends the request to the selected backend, on a pooled connection if possible.
    func sendRequest(using lease: consuming BackendLease, of pool: PerLoopPoolState, now: UInt64) {
        guard lease.pool === pool else {
            let successor: PerLoopPoolState = lease.pool
            self.changePool(to: successor)
            return self.sendRequest(using: lease, of: successor, now: now)
        }
        let backend = lease.backend
        self.backend = backend
        self.attempt = UpstreamAttempt(lease)
        if self.routeSettings?.usesBackendHost == true, let head = self.requestHead.take() {
            self.requestHead = BackendHost.head(head, for: backend, in: pool)
            self.worker.buffers.recycle(head)
        }
        while !self.needsNewUpstreamConnection {
            let pooled =
                pool.mayHavePerClientOrHostConnections
                ? pool.takeDedicatedIdleConnection(for: self) : pool.takeIdleConnection(backend: backend)
            guard let pooled, !pool.setAsideIfExpiring(pooled, now: now) else { break }
            // A request that cannot be repeated is worth a system call to see a close that the loop has not handled yet.
            guard !self.stateMachine.isTreatedAsIdempotent, pooled.transport?.hasPeerClosed == true else {
                return self.attach(pooled, pool: pool, now: now)
            }
            pooled.recordIdleClose(at: now)
            pooled.close()
        }
        self.connect(to: backend, of: pool, now: now)
    }

    // MARK: Response

    /// Handles response bytes from a backend.
    func handleResponseBytes(_ receivedBytes: consuming ByteBuffer, from upstream: UpstreamConnection) {
        var bytes = receivedBytes
        if let extras = self.extras {
            guard RequestHedging.decideWhetherAttemptWins(self, receiving: &bytes, from: upstream) else { return }
            if self.stateMachine.response == .receivingBody {
                extras.responseObserver?.onBody(bytes, FilterContext(self))
            }
            if let buffer = extras.responseBuffer { return buffer.append(bytes) }
        }
        let (pool, now) = (upstream.pool, self.worker.now)
        switch ResponseReader.read(self, &bytes, pool: pool, now: now) {
        case .retry(let step):
            RetryHandler.discardResponse(bytes, of: self, pool: pool, now: now)
            self.perform(step, now: now)
        case .replaced(let lines):
            let status: Int = self.parser.response.status
            self.extras?.responseObserver?.onBodyReplaced(FilterContext(self))
            self.discardResponse(receivedBody: bytes, pool: pool, now: now)
            self.respondWithErrorPage(for: status, keeping: lines, now: now)
        case .supplied:
            guard let response = self.extras?.suppliedResponse.take() else {
                preconditionFailure("no supplied response")
            }
            self.stats.backendStatus = self.parser.response.status
            self.discardResponse(receivedBody: bytes, pool: pool, now: now)
            self.supply(response, pool: pool, now: now)
        case .delegated: self.sendDelegatedFile(receivedBody: bytes, pool: pool, now: now)
        case .unusable(let reason): self.fail(reason, now: now)
        case .invalid(let failure): self.perform(BackendFailover.rejectInvalidResponse(self, failure), now: now)
        case .complete:
            // Extra bytes after the response make the connection unsafe to reuse.
            let isUpstreamReusable = bytes.readableBytes == 0 && !self.responseBodyReader.hasAmbiguousFraming
            self.finish(nil, isUpstreamReusable: isUpstreamReusable, now: now)
        case .inProgress:
            // The client may have lost its access while it waited for the upgrade.
            if self.pinnedSnapshot != nil, self.stateMachine.isTunnel, self.connection.listener.rechecksClients,
                !self.connection.mayKeepTunnel
            {
                return self.abort(.notAccepted, now: now)
            }
            if bytes.readableBytes > 0 { self.attempt?.unparsedBytes = bytes }
            // A partial response head does not extend the response timeout.
            if self.stateMachine.response != .pending {
                if self.connection.isDetached || self.connection.isBackground && !self.isWantedWithoutClient {
                    return self.abort(.clientGone, now: now)
                }
                self.setDeadline(now: now)
                if self.stateMachine.request != .receivingBody { self.pinnedSnapshot = nil }
            }
            if self.stateMachine.request == .tunnel,
                self.connection.input.isStalled || self.connection.input.isHalfClosed
            {
                self.connection.resumeProcessingInput()
            }
        }
    }

    // MARK: Account

    /// Ends the exchange after a complete response; it must not be touched afterwards.
    ///
    /// `reason` is set if Apus ended it with an error. `isUpstreamReusable` allows the backend connection to be reused.
    func finish(_ reason: LocalResponseReason?, isUpstreamReusable: Bool = false, now: UInt64) {
        let connection = self.connection
        if reason == nil { connection.stream?.endResponse() }
        // Drain the rest of the upload so that the client can read the response.
        if self.stateMachine.request == .receivingBody {
            connection.lingeringCloseReader = LingeringCloseReader(restOf: self)
        }
        let action = self.stateMachine.responseEnded(
            hasUnreadInput: (connection.input.unprocessedBytes?.readableBytes ?? 0) > 0
        )
        let attempt = self.attempt.take()
        self.releaseResourcesAndLog(reason, now: now)
        connection.releaseExchange()
        if let attempt { attempt.end(for: connection, keepAlive: action.keepUpstream && isUpstreamReusable, now: now) }
        connection.exchangeEnded(action.downstream, now: now)
    }

    /// Releases the exchange's resources and records it in metrics and logs.
    func releaseResourcesAndLog(_ reason: LocalResponseReason?, now: UInt64) {
        self.worker.inFlightCount -= 1
        if self.stats.backendStatus != 0 { self.observeResponse(isComplete: reason == nil) }
        let trace: TraceContext? = self.finishSpan(reason)
        let extras = self.extras.take()
        if let extras {
            extras.responseObserver?.onEnd(reason, FilterContext(self))
            extras.releaseResources(on: self.worker)
        }
        self.routeSettings = nil
        self.matchedRoute = nil
        self.pickContext.stickySession = nil
        self.releaseReplayBuffers()
        if !self.connection.isBackground {
            self.recordEnd(reason, extras, trace: trace, now: now)
        } else if let reason {
            self.worker.unloggedFailures.add(reason, extras?.errorDetail, of: self)
        } else {
            ExchangeRecorder.recordBackendResult(of: self, nil, now: now)
        }
        self.identity = RequestUserIdentity()
        self.pinnedSnapshot = nil
    }

    func finishSpan(_ reason: LocalResponseReason?) -> TraceContext? {
        self.span == nil ? nil : ExchangeTracing.finishSpan(self, reason)
    }

    /// Records how the request has ended for its client, and completes its filters.
    @inline(__always)
    func recordEnd(_ reason: LocalResponseReason?, _ extras: ExchangeExtras?, trace: TraceContext?, now: UInt64) {
        ExchangeRecorder.recordMetrics(self, reason, extras?.errorDetail, now: now)
        if self.connection.listener.writesAccessLog { self.worker.requestRecorder.record(self, reason, now: now) }
        if !self.filterStates.activeStates.isEmpty {
            ExchangeRecorder.notifyFiltersOfCompletion(of: self, reason)
        }
        if let line = self.accessLogLine.take() {
            ExchangeRecorder.finishLogLine(line, of: self, extras, reason, trace: trace, now: now)
        }
    }
}
