import ApusConfiguration
import Backends
import Balancing
import Base
import Caching
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Statistics

/// Runs a simulated request through the ``RequestPipeline``, and stops before a backend is picked.
///
/// The request has no socket and appears in no metrics or logs. Confined to its event loop.
final class HTTPRequestDryRun {
    private let request: SimulatedRequest
    private let connection: ClientConnection
    private let promise: EventLoopPromise<RequestDryRunReport>
    /// Whether the request is plain HTTP on a TLS port, which a built-in route redirects.
    private let isRedirectedToTLS: Bool
    private var explanation: RequestDryRunReport
    private var filterChainDryRun = HTTPFilterChainDryRun()
    private var secretHeaders: [String] = []
    private var identityHeaderNames = HeaderNameSet()

    /// Creates a dry run on `listener`, which must be a copy whose metrics are discarded.
    init(
        _ request: SimulatedRequest,
        at listener: PerLoopListenerState,
        on worker: Worker,
        extending explanation: RequestDryRunReport
    ) {
        let lacksTLS = listener.current.settings.tls != nil && request.clientHello == nil
        let redirecting = lacksTLS ? listener.copyForHTTPSRedirect(requestHead: ByteBuffer(bytes: request.head)) : nil
        (self.request, self.explanation, self.isRedirectedToTLS) = (request, explanation, lacksTLS)
        self.connection = ClientConnection(worker: worker, listener: redirecting ?? listener)
        self.promise = worker.eventLoop.makePromise()
    }

    func start() -> EventLoopFuture<RequestDryRunReport> {
        let (request, connection, worker) = (self.request, self.connection, self.connection.worker)
        connection.client = EffectiveClientInfo(address: request.clientAddress, isSecure: request.scheme.isSecure)
        connection.setProxiedClientInfo(proxyHeader: nil)
        connection.clientAddressString = connection.client.addressString
        if self.isRedirectedToTLS { self.explanation.reason = "the listener requires TLS" }
        request.head.withUnsafeBytes { raw in
            switch worker.parser.parseRequest(
                raw,
                limits: connection.listener.current.settings.limitsAndTimeouts.headLimits
            ) {
            case .incomplete: self.rejectHead(.malformedRequest)
            case .failed(let error): self.rejectHead(LocalResponseReason(error))
            case .complete:
                let exchange = Exchange(for: connection)
                exchange.dryRun = self
                let destination = exchange.begin(raw, now: worker.now)
                // Undo the increment made by `begin`, since a simulated request is not in flight.
                worker.inFlightCount -= 1
                self.recordDestination(of: exchange, destination)
            }
        }
        return self.promise.futureResult
    }

    // MARK: Calls from the pipeline

    var clientHello: ClientHello? { self.request.clientHello }

    /// Returns a filter's decision, without the filter's side effects.
    func simulateFilter(_ filter: any HTTPFilter, _ request: RequestView, _ context: FilterContext) -> FilterResult {
        self.filterChainDryRun.run(filter, request, context)
    }

    /// Whether `lookup` reads a header with the authenticated user's identity, which a simulated request does not have.
    func readsUnknownIdentityHeader(_ request: RequestView, during lookup: () -> Void) -> Bool {
        self.filterChainDryRun.skippedAuthentication
            && request.identityHeaders?.isAnyHeaderRead(among: self.identityHeaderNames, during: lookup) == true
    }

    /// Records the router's decision, and why earlier routes did not match.
    func record(_ match: RouteMatchResult, for request: RequestView, body: RequestBodyView) {
        guard match.isMatch || match.target == .none, !self.isRedirectedToTLS else { return }
        let (routes, budget) = (
            self.connection.listener.current.settings.routes, self.connection.worker.routeMatchBudget
        )
        let (pools, spent) = (self.connection.listener.current.poolNames, budget.usedNanoseconds)
        defer { budget.reset(usedNanoseconds: spent) }
        let failures = routes.router.failedConditions(before: match, for: request, body: body, budget: budget)
        let closest = failures.sorted { $0.condition < $1.condition }.suffix(RequestDryRunReport.maxSkippedRoutes)
        self.explanation.skippedRoutes = closest.map { location, condition in
            let route = routes.groupIndexMap.routesByGroup[location.groupIndex][location.indexInGroup]
            var skipped = RequestDryRunReport.Route(route, number: routes.routeNumber(at: location), pools: pools)
            skipped.reason = condition.failureText(in: route.match)
            return skipped
        }
        self.explanation.skippedRoutes.sort { $0.number < $1.number }
        let path = RequestPath.normalized(request.path)
        let written = self.request.head.drop { $0 != 0x20 }.dropFirst().prefix { !" ?".utf8.contains($0) }
        if routes.router.dependsOnPath(of: request), !path.elementsEqual(written) {
            self.explanation.notes.append("routes see the normalized path \(String(decoding: path, as: UTF8.self))")
        }
        guard match.isMatch else {
            self.explanation.skippedRouteCount = routes.groupIndexMap.routesByGroup.reduce(0) { $0 + $1.count }
            return
        }
        let route = routes.groupIndexMap.routesByGroup[match.routePosition.groupIndex][match.routePosition.indexInGroup]
        let number = routes.routeNumber(at: match.routePosition)
        self.explanation.route = RequestDryRunReport.Route(route, number: number, pools: pools)
        self.explanation.skippedRouteCount = number - 1
        self.identityHeaderNames = HeaderNameSet(route.authentication?.identityHeaders ?? [])
        self.secretHeaders = route.secretHeaderNames
        if route.splitsTrafficRandomly { self.explanation.notes.append(RequestDryRunReport.randomSplitNote) }
    }

    /// Records the request's destination instead of sending the request there.
    func recordDestination(of exchange: Exchange, _ destination: RequestDestination) {
        switch destination {
        case .suspended:
            if let suspended = exchange.extras?.suspensionReason?.suspendedRequest {
                return suspended.startFilterOperation()
            }
            if let routed = self.routeByBody(exchange) { return self.recordDestination(of: exchange, routed) }
            self.explanation.reason = "the route depends on the body, which is shorter than its headers declare"
        case .pool where exchange.declaresTooLargeBody: self.reject(.bodyTooLarge, exchange)
        case .pool:
            (self.explanation.outcome, self.explanation.pool) = (.forward, exchange.pool?.settings.name)
            if let pool = exchange.pool { self.explanation.setTimeouts(of: exchange, in: pool) }
            self.explanation.stickyBackend = exchange.pool.flatMap {
                exchange.pickContext.stickySession?.explainKey(in: $0)
            }
            let priority: QueuePriority = exchange.pickContext.priority
            if priority != .normal { self.explanation.queuePriority = priority.name }
            self.explanation.request = exchange.requestHead.map { head in
                exchange.extras?.fastCGI?.explain(
                    head,
                    secretHeaders: self.secretHeaders,
                    placeholder: Secrets.placeholder
                )
                    ?? self.redactedLines(of: head)
            }
            self.explainCache(of: exchange)
        case .response(let response, _):
            self.explanation.reason = self.explanation.reason ?? exchange.extras?.errorDetail?.violatedRule
            self.respond(LocalResponse(response, for: exchange))
        case .rejection where self.filterChainDryRun.isOIDCCallbackOrLogout:
            self.explanation.reason = "Apus serves this OpenID Connect endpoint itself"
        case .rejection(let rejection) where rejection.reason == .noRoute:
            self.explanation.reason = "the pool depends on the authenticated user"
        case .rejection(let rejection): self.reject(rejection.reason, exchange)
        case .unrouted(let reason): self.reject(reason, exchange)
        }
        exchange.extras.take()?.releaseResources(on: exchange.worker)
        exchange.releaseReplayBuffers()
        (self.explanation.client, self.explanation.filters) = (
            self.connection.clientAddressString, self.filterChainDryRun.results
        )
        if self.filterChainDryRun.skippedAuthentication {
            self.explanation.notes.append("authentication is assumed to succeed, and identity headers have no values")
        }
        self.promise.succeed(self.explanation)
    }

    // MARK: Outcomes

    /// Routes a simulated request whose route depends on its body, or returns nil if the body is incomplete.
    private func routeByBody(_ exchange: Exchange) -> RequestDestination? {
        guard
            let (inspector, progress) = RequestBodyBasedRouting.scanBody(
                ByteBuffer(bytes: self.request.body),
                of: exchange
            )
        else {
            return nil
        }
        return switch progress {
        case .needsMore, .tooLong: nil
        case .failed: .unrouted(.malformedBody)
        case .complete: RequestBodyBasedRouting.destination(of: exchange, using: inspector)
        }
    }

    private func explainCache(of exchange: Exchange) {
        if let lookup = exchange.filterStates.dispatcher as? CacheLookup {
            self.explanation.cacheKey = self.redactedLines(of: ByteBuffer(bytes: lookup.key))
        } else if let detail = exchange.stats.filterFields.cacheDetail {
            self.explanation.notes.append("the request bypasses the cache: \(detail.rawValue)")
        }
    }

    private func rejectHead(_ reason: LocalResponseReason) {
        (self.explanation.outcome, self.explanation.status) = (.respond, reason.status)
        self.explanation.reason = "\(reason.name)"
        self.promise.succeed(self.explanation)
    }

    private func reject(_ reason: LocalResponseReason, _ exchange: Exchange) {
        self.explanation.reason =
            "\(reason.name)" + (exchange.extras?.errorDetail.map { ": \($0.violatedRule)" } ?? "")
        self.respond(LocalResponse(reason, retryAfterSeconds: nil, for: exchange))
    }

    private func respond(_ response: LocalResponse) {
        (self.explanation.outcome, self.explanation.status) = (.respond, response.status)
        let prefix = "location: "
        let line = self.redactedLines(of: response.bytes).first { $0.lowercased().hasPrefix(prefix) }
        self.explanation.location = line.map { String($0.dropFirst(prefix.count)) }
    }

    /// Returns the lines of a message's head, without the credentials that the configuration adds.
    private func redactedLines(of message: ByteBuffer) -> [String] {
        let lines = String(buffer: message).split(omittingEmptySubsequences: false) { $0 == "\r\n" }
        return lines.prefix { !$0.isEmpty }.map { line in
            let name = line.prefix { $0 != ":" }
            return self.secretHeaders.contains(name.lowercased()) ? "\(name): \(Secrets.placeholder)" : String(line)
        }
    }
}
