import HTTPWire

/// A request during route matching.
///
/// Must not outlive the routing call.
struct RouteMatchContext {
    let view: RequestView
    /// The request path, normalized so that equivalent spellings match the same routes.
    let normalizedPath: UnsafeRawBufferPointer
    let body: RequestBodyView
    /// The CPU time left for matching this request against routes.
    let budget: RuleMatchingCPUBudget
    private let attributeCacheStorage: RequestAttributeCache?

    /// Creates the context for matching one request.
    ///
    /// `attributes` lists the cookies, query parameters and body fields that the routes read.
    init(
        _ view: RequestView,
        path: UnsafeRawBufferPointer,
        body: RequestBodyView,
        budget: RuleMatchingCPUBudget,
        attributes: RequestAttributesUsedByRoutes
    ) {
        self.view = view
        self.normalizedPath = path
        self.body = body
        self.budget = budget
        self.attributeCacheStorage = attributes.isEmpty ? nil : RequestAttributeCache(attributes)
    }

    var parser: HeadParser { self.view.parser }
    var headBytes: UnsafeRawBufferPointer { self.view.headBytes }
    var client: EffectiveClientInfo { self.view.client }

    /// The request's parsed cookies, query parameters and body fields.
    ///
    /// A route condition may access this only if it registered the value that it reads when the routes were compiled.
    var attributeCache: RequestAttributeCache {
        guard let attributeCache = self.attributeCacheStorage else {
            preconditionFailure("request attribute was not registered")
        }
        return attributeCache
    }

    /// Charges comparisons of request head values to the request's CPU budget.
    ///
    /// If the budget is exhausted, flags the request for rejection and returns false.
    func tryChargeCPUBudget(comparisons count: Int) -> Bool {
        if self.budget.tryChargeSteps(count) { return true }
        self.budget.isRouteMatchAborted = true
        return false
    }
}
