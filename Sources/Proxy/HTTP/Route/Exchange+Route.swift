import Access
import ApusConfiguration
import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Route actions beyond plain forwarding to a pool.
extension Exchange {
    /// Applies a route's limits, CORS and authentication to the just-parsed request, and returns its destination.
    func follow(
        _ route: RouteActions,
        _ search: RoutingContext,
        _ token: [UInt8]?,
        _ raw: UnsafeRawBufferPointer
    ) -> RequestDestination {
        self.use(route, raw)
        let access = self.connection.listener.access(by: route)
        let isPreflight = access?.origins != nil && CORSFilter.isPreflight(self.view(raw))
        let gate = isPreflight ? nil : access?.gate
        let names = gate == nil ? nil : access?.identityNames
        let limits = search.postponed.isEmpty ? route.limits : search.postponed + route.limits
        let verdict = self.ask(limits, raw, awaiting: names)
        if let refusal = verdict.refusal { return .refusal(refusal) }
        let pools = self.connection.listener.pools
        if isPreflight { return .answer(CORSFilter.preflightAnswer) }
        guard let access, let gate else { return self.lead(by: route, to: pools, raw) }
        let gated = ProtectedRoute(actions: route, access: access, pools: pools, postponed: verdict.postponed)
        return self.authenticate(for: gated, by: gate, token, raw)
    }

    /// Continues a route after successful authentication.
    ///
    /// Everything that may depend on the identity happens here: limits, templates and pool selection.
    func goOn(by route: ProtectedRoute, _ raw: UnsafeRawBufferPointer) -> RequestDestination {
        if self.identity.fields != nil, let templates = route.actions.templates {
            self.write(templates, route.access, raw)
        }
        if let refusal = self.refusal(by: route.postponed, raw) { return .refusal(refusal) }
        return self.lead(by: route.actions, to: route.pools, raw)
    }

    /// Returns a static file or else the route's target.
    ///
    /// The route's pool indices refer to `pools`.
    private func lead(by route: RouteActions, to pools: [LoopPool], _ raw: UnsafeRawBufferPointer) -> RequestDestination {
        self.findFile(for: route, among: pools, raw) ?? self.leadOn(by: route, to: pools, raw)
    }

    /// Returns the destination for the route's target, when no static file matched.
    func leadOn(by route: RouteActions, to pools: [LoopPool], _ raw: UnsafeRawBufferPointer) -> RequestDestination {
        if let written = self.extras?.written {
            if written.isRefused { return .refusal(RequestRejection(.malformedRequest)) }
            if let answer = written.answer { return .answer(answer) }
        }
        let index: Int
        var forwarding = ForwardingOptions(mirror: route.mirror.map { MirrorTarget($0, among: pools) })
        switch route.target {
        case .pool(let pool): index = pool
        case .split(let split):
            let (number, hasCookie) = self.splitNumber(split, raw)
            let share = split.share(for: number)
            guard let pool = share?.pool else { return .answer(.error(share?.status ?? 503)) }
            index = pool
            forwarding.hasSplitCookie = hasCookie
        case .named(let pool):
            // This fails only if the pool name depends on the authenticated identity.
            guard let pool = pool.index(for: self.view(raw)) else { return .refusal(RequestRejection(.noRoute)) }
            index = pool
        case .redirect(let redirect):
            // A redirect fails only if the request has no host.
            return redirect.answer(self.view(raw)).map { .answer($0) } ?? .nobody(.malformedRequest)
        case .respond(let fixed): return .answer(fixed.answer)
        }
        self.usePool(pools[index])
        return .pool(forwarding)
    }

    /// An evenly distributed number for a split between pools: random, or a hash of the split's key.
    private func splitNumber(
        _ split: WeightedSplit,
        _ raw: UnsafeRawBufferPointer
    ) -> (number: UInt64, hasCookie: Bool) {
        if case .none = split.key { return (self.worker.random.next(), false) }
        let request = self.view(raw)
        let cookie = SplitCookie.value(in: request)
        if let number = cookie.flatMap(SplitCookie.number) { return (number, true) }
        if let key = split.key.ownKey(request) { return (WeightedSplit.spread(key), cookie != nil) }
        let number = WeightedSplit.spread(HashKeySource.clientKey(request.client.address))
        self.changeAnswer(adding: SplitCookie.fields(number, for: request))
        return (number, cookie != nil)
    }

    /// Rejects a request with 400 if its path is ambiguous or routing exceeds its budget.
    func refuseUnclear(_ request: RequestView) -> RequestDestination {
        let hasClearPath = RequestPath.isClear(request.path)
        let cause = hasClearPath ? "route matching exceeded its budget" : "ambiguous request path"
        self.useExtras().fault = InvalidResponseError(cause)
        return .refusal(RequestRejection(.malformedRequest))
    }

    // MARK: Settings and templates

    /// Finds the route so that a rejection gets its response headers.
    ///
    /// Without CORS headers, scripts cannot read the error.
    func useRouteOfRefusal(_ raw: UnsafeRawBufferPointer) {
        let router = self.connection.listener.settings.router
        guard router.changesAnswers else { return }
        let budget = self.worker.scanBudget
        budget.renew()
        let target = router.target(for: self.view(raw), body: .unusable, budget: budget)
        if case .actions(let index, let group) = target {
            self.use(router.actions(index, group: group), raw)
        } else if target == .unresolved {
            _ = EditedRequestHead.use(.resolved, for: self, raw) { self.useRouteOfRefusal($0) }
        }
    }

    /// Sets the exchange's route, whose response headers apply to proxied and local responses.
    private func use(_ route: RouteActions, _ raw: UnsafeRawBufferPointer) {
        self.route = route.settings
        // Discard the listener-level changes made before there was a route.
        self.extras?.written?.responseChanges = nil
        let access = self.connection.listener.access(by: route)
        if let templates = route.templates {
            self.write(templates, access, raw)
        } else if let origins = access?.origins {
            self.write(origins, raw)
        }
    }

    /// Renders the route's templates, replacing earlier results.
    private func write(_ templates: RouteTemplates, _ access: RouteAccessPolicy?, _ raw: UnsafeRawBufferPointer) {
        let known = self.extras?.written?.requestID
        let requestID = templates.needsRequestID ? known ?? RequestID.make(for: self.view(raw)) : ""
        var written = templates.write(self.view(raw), requestID: requestID)
        written.requestID = written.requestID ?? known
        self.useExtras().written = written
        if let origins = access?.origins {
            self.write(origins, raw)
        }
    }

    private func write(_ origins: CORSRules, _ raw: UnsafeRawBufferPointer) {
        self.write(CORSFilter.lines(of: origins, for: self.view(raw)))
    }

    private func write(_ lines: [CORSRules.Line]) {
        self.changeAnswer(
            dropping: CORSRules.fieldNames,
            adding: lines.map { ($0.name, Array($0.value.utf8)) }
        )
    }

    /// Adds the listener's CORS headers for a request without a route, and returns its destination.
    ///
    /// A preflight succeeds if the rules apply to all routes, so that the page can see the actual "no route" error.
    func withOpenOrigins(_ destination: RequestDestination, _ raw: UnsafeRawBufferPointer) -> RequestDestination {
        guard let origins = self.connection.listener.settings.origins else { return destination }
        self.extras?.written?.responseChanges = nil
        self.write(origins.rules, raw)
        guard case .nobody(.noRoute) = destination, origins.holdForAll, CORSFilter.isPreflight(self.view(raw)) else {
            return destination
        }
        return .answer(CORSFilter.preflightAnswer)
    }

    /// Adds CORS headers so that scripts can read the error for an oversized or malformed head.
    func openToOrigin(of head: ByteBuffer) {
        guard let rules = self.connection.listener.settings.origins?.rules,
            let origin = head.withUnsafeReadableBytes({ HeaderLines.list(of: "origin", in: $0) })
        else { return }
        self.write(rules.answer(to: origin))
    }

    /// Changes response headers in addition to the route's changes, for proxied and local responses.
    func changeAnswer(dropping names: [String] = [], adding lines: [RawHeader]) {
        let extras = self.useExtras()
        var written = extras.written ?? RouteTemplates.Expansion()
        let present = written.responseChanges ?? self.route?.responseChanges
        written.responseChanges = HeaderEdits(present, dropping: names, adding: lines)
        extras.written = written
    }
}

/// The ID that identifies a request in logs, in error pages and to backends.
enum RequestID {
    private static let field = RequestHeaderLookup("x-request-id")

    /// A trusted proxy's X-Request-ID, or else a random number.
    static func make(for request: RequestView) -> String {
        if !request.client.trust.isEmpty {
            let told = self.field.withFirst(in: request) { value in
                value.map { String(decoding: $0, as: UTF8.self) }
            }
            if let told, !told.isEmpty { return told }
        }
        var random = SystemRandomNumberGenerator()
        return [random.next(), random.next()].map { (half: UInt64) in
            let digits = String(half, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }
}

/// A matched route, saved while its request awaits authentication.
struct ProtectedRoute {
    let actions: RouteActions
    let access: RouteAccessPolicy
    /// The pools that the route's indices refer to, retained across a reload.
    let pools: [LoopPool]
    /// See ``Admission/Verdict/deferredLimits``.
    let postponed: [RequestLimit]
}
