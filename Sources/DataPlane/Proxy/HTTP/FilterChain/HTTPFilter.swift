import HTTPWire
import NIOCore
import Routing

/// An optional HTTP feature of a listener or a route.
///
/// A filter is built when the configuration loads and is shared by all event loops. It keeps per-request data in a
/// ``FilterState``, which also receives the request's later events. ``FilterChainBuilder`` lists all filters.
protocol HTTPFilter: AnyObject, Sendable {
    /// The callbacks that the filter implements, so that its chain can skip the others; the default is
    /// ``FilterPhases/request``.
    var phases: FilterPhases { get }

    /// Whether the filter does nothing unless a route of the listener is protected; the default is false.
    var needsProtectedRoutes: Bool { get }

    /// Returns the filter for one event loop; a copy avoids contention for its reference count.
    func perLoopCopy() -> any HTTPFilter

    /// Returns an edit that removes credentials from the head before other filters and backends see it.
    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit?

    /// Returns header changes for any response to the request, even if an earlier filter rejects it.
    ///
    /// On a listener's filters, this is called only for requests without a route.
    func responseHeaders(for request: RequestView) -> HeaderEdits?

    /// Decides whether the request passes to the next filter, gets a local response, is rejected or is suspended.
    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult

    /// Notifies a listener's filter of a request that is rejected because its head is invalid or incomplete.
    func onInvalidRequest(_ head: ByteBuffer, _ context: FilterContext)

    /// Returns the names of the query parameters that a listener's filter keeps out of logs and traces.
    func redactedQueryParameters(of request: RequestView) -> Set<[UInt8]>?
}

extension HTTPFilter {
    var phases: FilterPhases { .request }
    var needsProtectedRoutes: Bool { false }
    func perLoopCopy() -> any HTTPFilter { self }
    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit? { nil }
    func responseHeaders(for request: RequestView) -> HeaderEdits? { nil }
    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult { .next }
    func onInvalidRequest(_ head: ByteBuffer, _ context: FilterContext) {}
    func redactedQueryParameters(of request: RequestView) -> Set<[UInt8]>? { nil }
}

/// The ``HTTPFilter`` callbacks that a filter implements.
///
/// A filter chain skips the others.
struct FilterPhases: OptionSet {
    let rawValue: UInt8

    static let extractCredentials = Self(rawValue: 1 << 0)
    static let responseHeaders = Self(rawValue: 1 << 1)
    static let request = Self(rawValue: 1 << 2)
    static let redactedQueryParameters = Self(rawValue: 1 << 3)
}

/// A filter's decision about a request.
enum FilterResult {
    /// Continue with the next filter.
    case next
    /// Send this response, with its body streamed from `body` if that is set.
    case respond(RouteGeneratedResponse, body: (any ResponseBodySource)? = nil)
    /// Send an error response.
    case reject(RequestRejection)
    /// Suspend the request and call the closure, which must return before the request is resumed.
    ///
    /// No timeout applies unless the closure starts one.
    case suspend((SuspendedRequest) -> Void)
    /// Apply the protections of other paths to the request's resource, and then the given decision.
    indirect case checkAliases([PathAlias], RewriteTarget?, then: FilterResult)
}

/// The reason a request is rejected instead of forwarded.
struct RequestRejection {
    let reason: LocalResponseReason
    /// The `Retry-After` value in seconds, or nil for the reason's default.
    let retryAfterSeconds: Int?
    /// Whether a request that is rejected before routing still gets its route's response headers and error pages.
    let usesRouteHeadersAndErrorPages: Bool

    init(_ reason: LocalResponseReason, retryAfterSeconds: Int? = nil, usesRouteSettings: Bool = false) {
        self.reason = reason
        self.retryAfterSeconds = retryAfterSeconds
        self.usesRouteHeadersAndErrorPages = usesRouteSettings
    }
}
