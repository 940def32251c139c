import Access
import ApusConfiguration
import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Routes that do more than lead to a pool.
extension Exchange {
    /// Does what a route says about the request whose head was just parsed, up to the choice of the pool.
    func follow(
        _ route: RouteActions,
        _ search: RouteSearch,
        _ token: [UInt8]?,
        _ raw: UnsafeRawBufferPointer
    ) -> Destination {
        self.use(route, raw)
        let access = self.connection.listener.access(by: route)
        let isPreflight = access?.origins != nil && CrossOrigins.isPreflight(self.view(raw))
        let gate = isPreflight ? nil : access?.gate
        let names = gate == nil ? nil : access?.identityNames
        let limits = search.postponed.isEmpty ? route.limits : search.postponed + route.limits
        let verdict = self.ask(limits, raw, awaiting: names)
        if let refusal = verdict.refusal { return .refusal(refusal) }
        let pools = self.connection.listener.pools
        if isPreflight { return .answer(CrossOrigins.preflightAnswer) }
        guard let access, let gate else { return self.lead(by: route, to: pools, raw) }
        let gated = GatedRoute(actions: route, access: access, pools: pools, postponed: verdict.postponed)
        return self.authenticate(for: gated, by: gate, token, raw)
    }

    /// Goes on with a route when the client has proven who it is.
    ///
    /// All that may depend on that comes here: limits, texts and the choice of the pool.
    func goOn(by route: GatedRoute, _ raw: UnsafeRawBufferPointer) -> Destination {
        if self.identity.fields != nil, let templates = route.actions.templates {
            self.write(templates, route.access, raw)
        }
        if let refusal = self.refusal(by: route.postponed, raw) { return .refusal(refusal) }
        return self.lead(by: route.actions, to: route.pools, raw)
    }

    /// Who answers the request; `pools`: Those that the route's indices mean.
    private func lead(by route: RouteActions, to pools: [LoopPool], _ raw: UnsafeRawBufferPointer) -> Destination {
        self.findFile(for: route, among: pools, raw) ?? self.leadOn(by: route, to: pools, raw)
    }

    /// Who answers the request by the route's target, where no file does.
    func leadOn(by route: RouteActions, to pools: [LoopPool], _ raw: UnsafeRawBufferPointer) -> Destination {
        if let written = self.extras?.written {
            if written.isRefused { return .refusal(Refusal(.malformedRequest)) }
            if let answer = written.answer { return .answer(answer) }
        }
        let index: Int
        var forwarding = Forwarding(mirror: route.mirror.map { MirrorTarget($0, among: pools) })
        switch route.target {
        case .pool(let pool): index = pool
        case .split(let split):
            let (number, hasCookie) = self.splitNumber(split, raw)
            let share = split.share(for: number)
            guard let pool = share?.pool else { return .answer(.error(share?.status ?? 503)) }
            index = pool
            forwarding.hasSplitCookie = hasCookie
        case .named(let pool):
            // Without one, only the proof has told that there is none for this client.
            guard let pool = pool.index(for: self.view(raw)) else { return .refusal(Refusal(.noRoute)) }
            index = pool
        case .redirect(let redirect):
            // Only a redirect of a request without a host cannot be written.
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
        let number = WeightedSplit.spread(HashSource.clientKey(request.client.address))
        self.changeAnswer(adding: SplitCookie.fields(number, for: request))
        return (number, cookie != nil)
    }

    /// Refuses a request of which nobody can tell who decides on it.
    func refuseUnclear(_ request: RequestView) -> Destination {
        let hasClearPath = RequestPath.isClear(request.path)
        let cause = hasClearPath ? "it takes too long to find the route" : "the path can be read in two ways"
        self.useExtras().fault = AnswerFault(cause)
        return .refusal(Refusal(.malformedRequest))
    }

    // MARK: Settings and texts

    /// Finds the route whose response fields a refusal gets: without the fields of CORS, browsers hide from scripts what it says.
    func useRouteOfRefusal(_ raw: UnsafeRawBufferPointer) {
        let router = self.connection.listener.settings.router
        guard router.changesAnswers else { return }
        let budget = self.worker.scanBudget
        budget.renew()
        let target = router.target(for: self.view(raw), body: .unusable, budget: budget)
        if case .actions(let index, let group) = target {
            self.use(router.actions(index, group: group), raw)
        } else if target == .unresolved {
            _ = ChangedHead.use(.resolved, for: self, raw) { self.useRouteOfRefusal($0) }
        }
    }

    /// Sets the exchange's route, whose response fields any answer gets, a backend's or the node's.
    private func use(_ route: RouteActions, _ raw: UnsafeRawBufferPointer) {
        self.route = route.settings
        // What was written while there was no route is the listener's.
        self.extras?.written?.responseChanges = nil
        let access = self.connection.listener.access(by: route)
        if let templates = route.templates {
            self.write(templates, access, raw)
        } else if let origins = access?.origins {
            self.write(origins, raw)
        }
    }

    /// Writes the texts of the exchange's route, in the place of those that were written before.
    private func write(_ templates: RouteTemplates, _ access: RouteAccess?, _ raw: UnsafeRawBufferPointer) {
        let known = self.extras?.written?.requestID
        let requestID = templates.needsRequestID ? known ?? RequestID.make(for: self.view(raw)) : ""
        var written = templates.write(self.view(raw), requestID: requestID)
        written.requestID = written.requestID ?? known
        self.useExtras().written = written
        if let origins = access?.origins {
            self.write(origins, raw)
        }
    }

    private func write(_ origins: CrossOriginRules, _ raw: UnsafeRawBufferPointer) {
        self.write(CrossOrigins.lines(of: origins, for: self.view(raw)))
    }

    private func write(_ lines: [CrossOriginRules.Line]) {
        self.changeAnswer(
            dropping: CrossOriginRules.fieldNames,
            adding: lines.map { ($0.name, Array($0.value.utf8)) }
        )
    }

    /// Adds the listener's fields for pages of other origins to the answer of a request without a route, and returns who answers it.
    ///
    /// A browser that asks before such a request may send it where no route forbids that: else the page would not learn that there is
    /// none.
    func withOpenOrigins(_ destination: Destination, _ raw: UnsafeRawBufferPointer) -> Destination {
        guard let origins = self.connection.listener.settings.origins else { return destination }
        self.extras?.written?.responseChanges = nil
        self.write(origins.rules, raw)
        guard case .nobody(.noRoute) = destination, origins.holdForAll, CrossOrigins.isPreflight(self.view(raw)) else {
            return destination
        }
        return .answer(CrossOrigins.preflightAnswer)
    }

    /// Lets pages of other origins read why their request is refused whose head is too large or has a mistake.
    func openToOrigin(of head: ByteBuffer) {
        guard let rules = self.connection.listener.settings.origins?.rules,
            let origin = head.withUnsafeReadableBytes({ FieldLines.list(of: "origin", in: $0) })
        else { return }
        self.write(rules.answer(to: origin))
    }

    /// Changes fields of the answer beyond what the route does, whether it is a backend's or the node's.
    func changeAnswer(dropping names: [String] = [], adding lines: [FieldLine]) {
        let extras = self.useExtras()
        var written = extras.written ?? RouteTemplates.Written()
        let present = written.responseChanges ?? self.route?.responseChanges
        written.responseChanges = HeadChanges(present, dropping: names, adding: lines)
        extras.written = written
    }
}

/// The IDs by which logs, error pages and backends name a request.
enum RequestID {
    private static let field = RequestField("x-request-id")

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

/// A route that lets in only who proves who it is, as long as that is not known.
struct GatedRoute {
    let actions: RouteActions
    let access: RouteAccess
    /// The pools that its indices mean, also after a reload.
    let pools: [LoopPool]
    /// See ``Admission/Verdict/postponed``.
    let postponed: [RequestLimit]
}
