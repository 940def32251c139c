import ClientLimits
import HTTPWire
import Routing

/// The identity headers that an authentication filter later in the chain will set.
struct IdentityHeadersAwaitingAuth: Sendable {
    let headerNames: HeaderNameSet
    /// Returns whether a request bypasses authentication, in which case its rate and concurrency limits cannot be
    /// deferred.
    var skipsAuthentication: @Sendable (RequestView) -> Bool = { _ in false }
}

/// Wraps a rate or concurrency limit filter, and defers it until after authentication if its key needs the identity.
final class IdentityAwareLimitFilter: HTTPFilter {
    let filter: any HTTPFilter
    private let limit: RequestLimit
    private let pendingIdentityHeaders: IdentityHeadersAwaitingAuth

    init(_ filter: any HTTPFilter, for limit: RequestLimit, awaiting identity: IdentityHeadersAwaitingAuth) {
        self.filter = filter
        self.limit = limit
        self.pendingIdentityHeaders = identity
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        self.runOrDeferUntilAuthenticated(request, context, awaiting: self.pendingIdentityHeaders)
    }

    fileprivate func runOrDeferUntilAuthenticated(
        _ request: RequestView,
        _ context: FilterContext,
        awaiting identity: IdentityHeadersAwaitingAuth?
    )
        -> FilterResult
    {
        guard let identity, self.limit.keyDependsOnHeaders(identity.headerNames, of: request),
            !identity.skipsAuthentication(request)
        else { return self.filter.onRequest(request, context) }
        context.state(LimitFiltersAwaitingAuth.self).deferredFilters.append(self)
        return .next
    }
}

/// Applies the rate and concurrency limits that were deferred because their key needs the authenticated user.
///
/// A limit stays deferred if a later authentication filter supplies its key.
final class PostAuthLimitsFilter: HTTPFilter {
    private let pendingIdentityHeaders: IdentityHeadersAwaitingAuth?

    init(awaiting identity: IdentityHeadersAwaitingAuth? = nil) { self.pendingIdentityHeaders = identity }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        let state = context.state(LimitFiltersAwaitingAuth.self)
        for _ in 0..<state.deferredFilters.count {
            let result = state.deferredFilters.removeFirst().runOrDeferUntilAuthenticated(
                request,
                context,
                awaiting: self.pendingIdentityHeaders
            )
            if case .suspend = result { state.interruptedFilter = self }
            guard case .next = result else { return result }
        }
        return .next
    }

    /// Applies the remaining deferred limits, if one of them has suspended the request and now lets it pass.
    static func resume(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        context.state(LimitFiltersAwaitingAuth.self).interruptedFilter.take()?.onRequest(request, context) ?? .next
    }
}

private final class LimitFiltersAwaitingAuth: FilterState {
    var deferredFilters: [IdentityAwareLimitFilter] = []
    var interruptedFilter: PostAuthLimitsFilter?

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        self.interruptedFilter = nil
        if !self.deferredFilters.isEmpty { self.deferredFilters.removeAll(keepingCapacity: true) }
    }
}
