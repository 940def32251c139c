import HTTPWire

/// A request during route matching.
///
/// Must not outlive the routing call.
struct RouteMatchContext {
    let view: RequestView
    /// The normalized path; see ``RequestPath``.
    let path: UnsafeRawBufferPointer
    let body: RequestBodyView
    /// The CPU time left for matching this request against routes.
    let budget: MatchBudget
    private let cacheStorage: RequestAttributeCache?

    /// Creates a context.
    ///
    /// `attributes` lists what the routes read.
    init(
        _ view: RequestView,
        path: UnsafeRawBufferPointer,
        body: RequestBodyView,
        budget: MatchBudget,
        attributes: RequestAttributeIndex
    ) {
        self.view = view
        self.path = path
        self.body = body
        self.budget = budget
        self.cacheStorage = attributes.isEmpty ? nil : RequestAttributeCache(attributes)
    }

    var parser: HeadParser { self.view.parser }
    var bytes: UnsafeRawBufferPointer { self.view.bytes }
    var client: RequestClient { self.view.client }

    /// The parsed attribute values.
    ///
    /// Only conditions that registered an attribute may access this.
    var attributeCache: RequestAttributeCache {
        guard let attributeCache = self.cacheStorage else {
            preconditionFailure("request attribute was not registered")
        }
        return attributeCache
    }

    /// Charges comparisons of head values to the budget.
    ///
    /// If it is exhausted, flags the request for rejection and returns false.
    func chargeBudget(comparisons count: Int) -> Bool {
        if self.budget.allows(stepsSinceClockCheck: count) { return true }
        self.budget.isHeadMatchAborted = true
        return false
    }
}
