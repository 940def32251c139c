import HTTPWire
import NIOCore
import Routing

/// The filters of a listener or a route, in the order in which they run.
final class FilterChain: Sendable {
    let filters: [any HTTPFilter]
    let credentialExtractors: [any HTTPFilter]
    let requestFilters: [any HTTPFilter]
    private let responseHeaderFilters: [any HTTPFilter]
    private let queryRedactionFilters: [any HTTPFilter]
    /// The number of leading filters that limit or authenticate a route's requests.
    private let accessFilterCount: Int
    /// Whether the chain was built for one request and has a ``ProtectionMarker``.
    let hasMarkers: Bool
    /// Whether the chain does nothing unless a route of the listener is protected.
    let needsProtectedRoutes: Bool

    var accessFilters: ArraySlice<any HTTPFilter> { self.filters.prefix(self.accessFilterCount) }

    /// Creates a chain of the filters that are not nil, or returns nil if there are none.
    init?(_ candidates: [(any HTTPFilter)?], accessFilterCount: Int = 0, hasMarkers: Bool = false) {
        let filters = candidates.compactMap { $0 }
        guard !filters.isEmpty else { return nil }
        (self.filters, self.accessFilterCount, self.hasMarkers) = (filters, accessFilterCount, hasMarkers)
        self.needsProtectedRoutes = filters.allSatisfy(\.needsProtectedRoutes)
        self.credentialExtractors = filters.filter { $0.phases.contains(.extractCredentials) }
        self.requestFilters = filters.filter { $0.phases.contains(.request) }
        self.responseHeaderFilters = filters.filter { $0.phases.contains(.responseHeaders) }
        self.queryRedactionFilters = filters.filter { $0.phases.contains(.redactedQueryParameters) }
    }

    /// Returns a copy for one event loop, so that loops do not contend for its reference counts.
    func copy() -> FilterChain? {
        FilterChain(self.filters.map { $0.perLoopCopy() }, accessFilterCount: self.accessFilterCount)
    }

    /// Combines the response header changes of all filters, or returns nil if there are none.
    func responseHeaders(for request: @autoclosure () -> RequestView) -> HeaderEdits? {
        var combined: HeaderEdits?
        for filter in self.responseHeaderFilters {
            if let changes = filter.responseHeaders(for: request()) { combined = changes.applied(after: combined) }
        }
        return combined
    }

    /// Combines the secret query parameters of all filters, or returns nil if there are none.
    func redactedQueryParameters(of request: @autoclosure () -> RequestView) -> Set<[UInt8]>? {
        var combined: Set<[UInt8]>?
        for filter in self.queryRedactionFilters {
            if let names = filter.redactedQueryParameters(of: request()) { combined = combined?.union(names) ?? names }
        }
        return combined
    }

    func onInvalidRequest(_ head: ByteBuffer, _ context: FilterContext) {
        for filter in self.filters { filter.onInvalidRequest(head, context) }
    }
}

/// All filter chains of a listener.
///
/// A request passes ``preRoutingChain`` and then one of the others.
struct ListenerFilterChains: Sendable {
    var preRoutingChain: FilterChain?
    /// The filter chain for routes that forward to a pool and have no other settings.
    var forwardOnlyRouteChain: FilterChain?
    /// The filter chain for requests that match no route.
    var noRouteChain: FilterChain?
    /// The filter chains of the routes that do more than forward to a pool, indexed by route group.
    var chainsByRouteGroup: [RouteFilterChains] = []

    subscript(route: RouteActions) -> FilterChain? {
        self.chainsByRouteGroup.isEmpty ? nil : self.chainsByRouteGroup[route.routePosition.groupIndex][route]
    }
}

/// The filter chains of a group of routes.
struct RouteFilterChains: Sendable {
    private var chainsByRoute: [ObjectIdentifier: FilterChain?] = [:]

    /// A route's chain, or nil if it has no filters.
    subscript(route: RouteActions) -> FilterChain? {
        get {
            // Crash on an unknown route, since treating it as having no filters would bypass its access rules.
            guard let chain = self.chainsByRoute[ObjectIdentifier(route)] else {
                preconditionFailure("a route has no filter chain entry")
            }
            return chain
        }
        set { self.chainsByRoute.updateValue(newValue, forKey: ObjectIdentifier(route)) }
    }
}
