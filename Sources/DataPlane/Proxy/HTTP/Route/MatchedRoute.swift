import ApusConfiguration
import Backends
import Balancing
import HTTPWire
import Routing

/// The route that matched a request, stored until the request's destination is decided.
struct MatchedRoute {
    let actions: RouteActions

    /// Renders the route's templates, if it has any, replacing earlier results.
    func renderTemplates(for exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) {
        guard let templates = self.actions.templates else { return }
        let request = exchange.requestView(rawHead)
        let known = exchange.extras?.renderedTemplates?.requestID
        let requestID = templates.needsRequestID ? known ?? RequestID.make(for: request, on: exchange.worker) : ""
        var rendered = templates.expand(request, requestID: requestID, budget: exchange.worker.routeMatchBudget)
        rendered.requestID = rendered.requestID ?? known
        exchange.ensureExtras().renderedTemplates = rendered
    }

    /// Resolves the matched route to a pool, a local response or a rejection.
    func destination(for exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> RequestDestination {
        if let rendered = exchange.extras?.renderedTemplates {
            if rendered.isRejected { return .rejection(RequestRejection(.malformedRequest)) }
            if let response = rendered.response { return .response(response) }
        }
        let index: Int
        var forwarding = ForwardingOptions()
        switch self.actions.target {
        case .pool(let pool): index = pool
        case .split(let split):
            let (number, hasCookie) = self.trafficSplitValue(split, for: exchange, rawHead)
            let share = split.target(for: number)
            guard let pool = share?.poolIndex else { return .response(.error(share?.errorStatus ?? 503)) }
            index = pool
            forwarding.hasTrafficSplitCookie = hasCookie
        case .dynamicPool(let pool):
            // A pool name that depends on the authenticated user is known only now, after the filters have run, and may match no pool.
            let request = exchange.requestView(rawHead)
            guard
                exchange.dryRun?.readsUnknownIdentityHeader(
                    request,
                    during: { _ = pool.poolIndex(for: request) }
                ) != true,
                let pool = pool.poolIndex(for: request)
            else {
                return .rejection(RequestRejection(.noRoute))
            }
            index = pool
        case .redirect(let redirect):
            // A redirect fails only if the request has no host.
            return redirect.response(for: exchange.requestView(rawHead)).map { .response($0) }
                ?? .unrouted(.malformedRequest)
        case .respond(let fixed): return .response(fixed.response)
        case .readiness: return .response(exchange.worker.readinessResponder.respond(to: exchange, on: self.actions))
        }
        exchange.usePool(exchange.snapshot.pool(at: index))
        if let timeout = self.actions.settings.requestTimeout { RequestTimer.start(for: exchange, timeout: timeout) }
        return .pool(forwarding)
    }

    /// Returns the uniformly distributed value that selects a pool in a traffic split: random, or a hash of the split
    /// key.
    private func trafficSplitValue(
        _ split: WeightedSplit,
        for exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer
    ) -> (number: UInt64, hasCookie: Bool) {
        if case .none = split.hashKeySource { return (exchange.worker.random.next(), false) }
        let request = exchange.requestView(rawHead)
        let cookie = TrafficSplitCookie.value(in: request)
        if let number = cookie.flatMap(TrafficSplitCookie.parseSplitValue) { return (number, true) }
        if let key = split.hashKeySource.hashKeyIfPresent(request) {
            return (WeightedSplit.remixHashKey(key), cookie != nil)
        }
        let number = WeightedSplit.remixHashKey(HashKeySource.clientAddressHashKey(request.client.address))
        exchange.ensureExtras().responseHeaderChanges.prepend(
            HeaderEdits(adding: TrafficSplitCookie.setCookieHeaders(number, for: request))
        )
        FilterContext(exchange).forbidSharedCaching()
        return (number, cookie != nil)
    }
}
