import Backends
import Balancing
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Tracing

/// One HTTP request and its response.
///
/// This file has the phases in order: admit, route, rewrite, pick, send, response, account. Each has a directory with
/// the details. The first three produce a ``Destination``; the pick starts then, or when a suspended request resumes.
/// ``ExchangeStateMachine`` interprets the events from the ``ClientConnection`` and the ``Attempt``s.
///
/// Exchange objects are reused, even by other connections, so code that ends an exchange must not touch it afterwards.
/// Confined to its event loop.
final class Exchange {
    /// The worker that pools this exchange.
    ///
    /// The reference is strong because Swift retains and releases an unowned one at each use. Workers are never freed.
    let worker: Worker
    /// The worker's parser; stored here, since each access through the worker would cost a reference count.
    let parser: HeadParser
    /// The client connection, which outlives the exchange.
    unowned(unsafe) private(set) var connection: ClientConnection
    var machine = ExchangeStateMachine()

    // The request.
    var method = HTTPWire.Method.other
    private(set) var isHTTP10 = false
    /// The HTTP/3 port to advertise in `Alt-Svc`, or 0 for none.
    var alternativePort: UInt16 = 0
    /// The rewritten head, buffered for retries until the response starts.
    var requestHead: ByteBuffer?
    var requestBody = BodyReader(RequestFraming.none)
    /// The body sent so far, buffered for retries as long as it is a single chunk.
    var replayBody: ByteBuffer?
    /// The route's settings, or nil if the route only names a pool.
    var route: RouteSettings?
    var identity = RequestIdentity()
    /// Rarely needed state, allocated on demand.
    var extras: ExchangeExtras?

    // The backend.
    var pool: LoopPool?
    /// The backend that was tried last; nil before the first.
    var backend: LoopBackend?
    /// The current attempt, if any.
    var attempt: Attempt?
    var tried = TriedBackends()
    /// Whether a new connection is required, since a reused one was stale.
    var isFreshRequired = false
    private(set) var hashKey: UInt64 = 0
    /// The request's sticky session; nil in pools without sticky cookies.
    var session: SessionAffinity?

    // The response.
    var answerBody = BodyReader(RequestFraming.none)
    /// Whether closing the client connection marks the end of the response body.
    var isEndedByClosing = false
    /// The negotiated content coding, if compression is enabled.
    var coding: ContentCoding?
    var record = ExchangeRecord()
    var line = RequestLine()
    var logLine: ByteBuffer?
    /// Nil if the request is not traced.
    var span: SpanRecord?

    var queueLinks = QueueLinks()

    init(for connection: ClientConnection) {
        self.worker = connection.worker
        self.parser = connection.worker.parser
        self.connection = connection
    }

    /// Reassigns this pooled exchange to a connection.
    func serve(_ connection: ClientConnection) { self.connection = connection }

    // MARK: Admit

    /// Processes a parsed request head and returns its destination.
    ///
    /// `raw` is valid only during this call.
    func begin(_ raw: UnsafeRawBufferPointer, now: UInt64) -> RequestDestination {
        let head = self.parser.request
        self.method = head.method
        self.isHTTP10 = head.minorVersion == 0
        self.requestBody = BodyReader(head.framing)
        self.machine.requestBegan(
            isIdempotent: head.method.isIdempotent,
            hasBody: !self.requestBody.isComplete,
            keepAlive: head.keepAlive,
            isHTTP10: self.isHTTP10
        )
        self.count(now: now)
        self.line.keep(head, raw)
        let (connection, listener) = (self.connection, self.connection.listener)
        if let origin = connection.origin { connection.identifyClient(raw, from: origin) }
        self.noteVersion(raw)
        if let traces = listener.settings.traces { self.span = ExchangeTracing.begin(for: self, raw, by: traces) }
        guard listener.settings.signIns == nil else {
            return OIDCCookies.takeOut(of: self, raw) { self.admitAndLog($0, at: listener, now: now) }
        }
        return self.admitAndLog(raw, at: listener, now: now)
    }

    @inline(__always)
    private func admitAndLog(_ raw: UnsafeRawBufferPointer, at listener: LoopListener, now: UInt64) -> RequestDestination {
        let destination = self.admit(raw, now: now)
        if let log = self.worker.accessLog, listener.isLogged {
            self.logLine = Accounting.beginLine(of: self, raw, in: log)
        }
        return destination
    }

    /// Checks the listener's bans and limits, then routes the request.
    private func admit(_ raw: UnsafeRawBufferPointer, now: UInt64) -> RequestDestination {
        let (connection, listener) = (self.connection, self.connection.listener)
        // ACME challenges bypass all limits, or certificate issuance would fail.
        if let answer = listener.settings.challenges?.answer(to: self.view(raw).path) {
            return self.prepare(for: .answer(answer), raw)
        }
        if let ban = listener.settings.bans?.refusal(of: connection.client.address, now: now) {
            if ban.reason != .banned { self.suspectByAddress() }
            return self.prepare(for: .refusal(RequestRejection(ban.reason, retryAfter: ban.retryAfter)), raw)
        }
        var search = RoutingContext(body: self.requestBody.isComplete ? .unusable : .unread)
        if let gate = listener.settings.gate {
            let verdict = self.ask(gate, raw, now: now)
            if let refusal = verdict.refusal {
                self.useRouteOfRefusal(raw)
                return self.prepare(for: .refusal(refusal), raw)
            }
            search.postponed = verdict.postponed
        }
        if Admission.isMisdirected(self.parser.request.host.slice(of: raw), on: connection.stream) {
            return self.prepare(for: .refusal(RequestRejection(.misdirected)), raw)
        }
        if listener.settings.signIns != nil, let step = self.takeSignInStep(raw) { return self.prepare(for: step, raw) }
        return self.findRoute(raw, search)
    }

    // MARK: Route

    /// Matches the request to a route and prepares its destination.
    func findRoute(_ raw: UnsafeRawBufferPointer, _ search: RoutingContext) -> RequestDestination {
        let (listener, budget) = (self.connection.listener, self.worker.scanBudget)
        let request = self.view(raw)
        budget.renew(used: search.cost)
        switch RouteFinder.find(request, body: search.body, by: listener.settings.router, budget: budget) {
        case .route(let found):
            return self.withoutToken(found, raw) { raw, token in
                self.prepare(for: self.destination(by: found, search, token, raw), raw)
            }
        case .otherPath(let spelling):
            var search = search
            search.cost = budget.used
            return EditedRequestHead.use(spelling, for: self, raw) { self.findRoute($0, search) }
                ?? self.prepare(for: self.refuseUnclear(request), raw)
        }
    }

    /// Returns the destination for a routing result.
    ///
    /// `token` is the value of the token query parameter, if any.
    private func destination(
        by found: RouteMatchResult,
        _ search: RoutingContext,
        _ token: [UInt8]?,
        _ raw: UnsafeRawBufferPointer
    ) -> RequestDestination {
        let listener = self.connection.listener
        if found.isMatch {
            listener.routeCounts.count(found.place)
            if self.span != nil { ExchangeTracing.follow(self, by: found.place) }
            if listener.proven != nil { self.hideHostScopedIdentity(raw, routeAt: found.place) }
        }
        switch found.target {
        case .pool(let index):
            if let refusal = self.refusal(by: search.postponed, raw) { return .refusal(refusal) }
            self.usePool(listener.pools[index])
            return .pool(ForwardingOptions())
        case .none: return self.refusal(by: search.postponed, raw).map { .refusal($0) } ?? .nobody(.noRoute)
        case .actions(let index, let group):
            return self.follow(listener.settings.router.actions(index, group: group), search, token, raw)
        case .body: return BodyRouting.hold(self, raw, search)
        case .unresolved, .unclear: return self.refuseUnclear(self.view(raw))
        }
    }

    /// Finishes the work that needs the raw head.
    ///
    /// This may replace a pool with a local response.
    func prepare(for destination: RequestDestination, _ raw: UnsafeRawBufferPointer) -> RequestDestination {
        var destination = destination
        if case .pool(let forwarding) = destination, let pool = self.pool {
            destination = self.rewrite(raw, for: pool, forwarding)
        }
        if case .pool = destination {
            if self.answerRules != nil { self.keepNotes(raw, for: destination) }
        } else {
            self.pool = nil
            if self.route == nil { destination = self.withOpenOrigins(destination, raw) }
            self.keepNotes(raw, for: destination)
        }
        return destination
    }

    // MARK: Rewrite

    /// Rewrites the head for the pool, or returns another destination if the request must not be forwarded.
    private func rewrite(_ raw: UnsafeRawBufferPointer, for pool: LoopPool, _ routed: ForwardingOptions) -> RequestDestination {
        let upgrade = self.parser.request.hasUpgrade ? Tunnel.wantedProtocol(of: self, raw) : nil
        if let upgrade {
            self.useExtras().upgrade = upgrade
            self.machine.protocolWanted()
        } else if Tunnel.isNeeded(by: self) {
            return .refusal(RequestRejection(.notImplemented))
        }
        let maxForwards: UInt64?
        switch HopLimits.verdict(on: self.parser, raw, HopLimits.mark(of: self, pool)) {
        case .forwarded(let left): maxForwards = left
        case .looping: return .refusal(RequestRejection(.proxyLoopDetected))
        case .answered(let answer): return .answer(answer)
        }
        if case .none = pool.settings.hashKey {
            self.hashKey = 0
        } else {
            self.hashKey = pool.settings.hashKey.key(self.view(raw))
        }
        self.session = pool.roster.sticky.map { SessionAffinity(of: self.view(raw), in: $0, of: pool) }
        var forwarding = routed
        if let proven = self.proven { forwarding.changes = self.changes(telling: proven, raw) }
        forwarding.answersExpect = self.parser.request.expectsContinue && RequestBuffering.holdsBody(of: self, pool)
        if self.parser.request.logsInConnection { self.useExtras().logsInConnection = true }
        self.requestHead = RequestWriter.write(self, raw, pool, forwarding, upgrade: upgrade, maxForwards: maxForwards)
        if self.answerRules?.compression != nil { CompressionFilter.restoreTags(of: self, raw) }
        if self.parser.request.framing == .chunked { self.expectTrailers(raw, for: pool) }
        if let plan = RetryHandler.plan(for: self, pool) {
            self.machine.follow(plan.rules)
            pool.retryBudget.requestBegan(now: self.record.started)
        }
        // Upgrades are not mirrored, since the mirrored tunnel would have no client.
        if let mirror = forwarding.mirror, upgrade == nil, let copy = Mirroring.copy(of: self, raw, for: mirror) {
            self.useExtras().mirror = copy
        }
        return .pool(forwarding)
    }

    // MARK: Pick

    /// Sends the request to its destination, once the raw head is no longer needed.
    func start(_ destination: RequestDestination, now: UInt64) {
        switch destination {
        case .pool(let forwarding): if let pool = self.pool { self.start(in: pool, forwarding, now: now) }
        case .answer(let answer): self.answer(answer, now: now)
        case .file(let answer, let body): body.begin(answer, for: self, now: now)
        case .refusal(let refusal):
            self.skipWholeBody()
            self.answer(refusal.reason, retryAfter: refusal.retryAfter, now: now)
        case .nobody(let reason): self.answer(reason, now: now)
        case .later:
            switch self.extras?.pause {
            case .route(let held): self.awaitBody(asking: held.answersExpect, now: now)
            case .authentication(let held): Authentication.ask(about: held, now: now)
            case .file(let held): held.askDisk(now: now)
            case .body, nil: break
            }
        }
    }

    private func start(in pool: LoopPool, _ forwarding: ForwardingOptions, now: UInt64) {
        if let length = self.requestBody.announcedLength, length > self.bodySizeMax {
            return self.answer(.bodyTooLarge, now: now)
        }
        guard RequestBuffering.begin(self, for: pool) else { return self.dispatch(to: pool, now: now) }
        self.awaitBody(asking: forwarding.answersExpect, now: now)
    }

    /// Picks a backend and mirrors the request, once any body buffering is done.
    func dispatch(to pool: LoopPool, now: UInt64) {
        let connection = self.connection
        if self.extras != nil { RequestBuffering.sayLength(of: self) }
        self.pick(from: pool, now: now)
        // The exchange may be over by now.
        if connection.exchange === self, self.extras != nil { Mirroring.send(self, now: now) }
    }

    /// Sends the request to a backend, or queues it, or fails with `reason` if no backend is left.
    func pick(from pool: LoopPool, orAnswer reason: LocalResponseReason = .noBackend, now: UInt64) {
        // New requests join the back of the queue; a retry has already waited.
        if self.tried.isEmpty, pool.hasWaiting {
            if let lease = self.acquireReserved(from: pool, now: now) {
                self.send(lease, of: pool, now: now)
            } else {
                self.enterQueue(of: pool, now: now)
            }
            return
        }
        switch self.acquire(from: pool, now: now) {
        case .backend(let lease): self.send(lease, of: pool, now: now)
        case .full: self.enterQueue(of: pool, after: reason, now: now)
        case .none: self.lackBackend(in: pool, because: reason, now: now)
        }
    }

    // MARK: Send

    /// Sends the request to the leased backend, on a pooled connection if possible.
    func send(_ lease: consuming Lease, of pool: LoopPool, now: UInt64) {
        let backend = lease.backend
        self.backend = backend
        self.attempt = Attempt(lease)
        if !self.isFreshRequired {
            let kept = pool.keepsApart ? pool.leaseOwn(for: self) : pool.leaseIdle(backend: backend)
            if let kept {
                self.attach(kept, pool: pool, now: now)
                return
            }
        }
        self.connect(to: backend, of: pool, now: now)
    }

    // MARK: Response

    /// Handles response bytes from a backend.
    func responseBytes(_ arrived: consuming ByteBuffer, from upstream: UpstreamHandler) {
        var bytes = arrived
        if self.extras != nil, !Hedge.decide(self, by: &bytes, from: upstream) { return }
        let (pool, now) = (upstream.pool, self.worker.now)
        switch ResponseReader.read(self, &bytes, pool: pool, now: now) {
        case .unwanted(let other):
            RetryHandler.leaveAnswer(bytes, of: self, pool: pool, now: now)
            self.send(other, of: pool, now: now)
        case .replaced(let lines): self.replaceAnswer(keeping: lines, rest: bytes, pool: pool, now: now)
        case .unfit(let reason): self.giveUp(reason, now: now)
        case .invalid(let fault): self.proceed(Failover.answerRefused(self, fault), now: now)
        case .complete:
            // Extra bytes after the response make the connection unsafe to reuse.
            let isClean = bytes.readableBytes == 0 && !self.answerBody.isLoose
            self.finish(nil, isClean: isClean, now: now)
        case .goesOn:
            if bytes.readableBytes > 0 { self.attempt?.tail = bytes }
            // A trickling head does not extend the response timeout.
            if self.machine.response != .pending { self.arm(now: now) }
            if self.machine.request == .tunnel, self.connection.input.isStalled || self.connection.input.isClosed {
                self.connection.useStalledInput()
            }
        }
    }

    // MARK: Account

    /// Ends the exchange after a complete response; it must not be touched afterwards.
    ///
    /// `reason` is set if Apus ended it with an error. `isClean` allows the backend connection to be reused.
    func finish(_ reason: LocalResponseReason?, isClean: Bool = false, now: UInt64) {
        let connection = self.connection
        // Drain the rest of the upload so that the client can read the response.
        if self.machine.request == .receivingBody { connection.unwantedInput = LingeringInput(restOf: self) }
        let action = self.machine.responseEnded(unreadBytes: (connection.input.bytes?.readableBytes ?? 0) > 0)
        let attempt = self.attempt.take()
        self.close(reason, now: now)
        connection.leaveExchange()
        if let attempt { attempt.end(for: connection, keepsConnection: action.keepUpstream && isClean, now: now) }
        connection.goOn(action.downstream, now: now)
    }

    /// Releases the exchange's resources and records it in metrics and logs.
    func close(_ reason: LocalResponseReason?, now: UInt64) {
        self.worker.exchangeCount -= 1
        let trace = self.span == nil ? nil : ExchangeTracing.close(self, reason)
        let extras = self.extras.take()
        extras?.release(on: self.worker)
        self.route = nil
        self.session = nil
        self.forgetReplay()
        Accounting.count(self, reason, extras?.fault, now: now)
        if self.connection.listener.isLogged { self.worker.requests.note(self, reason, now: now) }
        if let extras, reason != .banned { Accounting.judgeSuspects(of: self, extras) }
        if let line = self.logLine.take() { Accounting.end(line, of: self, extras, reason, trace: trace, now: now) }
        self.identity.forget()
    }
}
