/// The changes that Traefik middlewares make to a request before a `forwardauth` middleware sees it.
package struct RequestChangesBeforeForwardAuth: Sendable, Equatable {
    package enum PathStep: Sendable, Equatable {
        /// Strips the first of these prefixes that the request path starts with.
        case strip([String])
        case add(String)
    }

    /// The path changes in Traefik's order, percent-encoded.
    package var pathSteps: [PathStep] = []
    /// The path prefix that the route strips before forwarding to the backend, taken from ``pathSteps``; empty for
    /// none.
    package var strippedPrefix = ""
    /// The headers to set on the forward auth request, by lowercase name; an empty value removes the header.
    package private(set) var headers: [String: String] = [:]

    package init() {}

    /// Records a header change, unless the name or value is invalid in HTTP.
    package mutating func setHeader(_ name: String, to value: String) {
        guard NameSyntax.isHTTPToken(name), value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else { return }
        headers[name.lowercased()] = value
    }

    /// Returns ``headers`` as the `request_headers` of a route, without the names that `isExcluded` selects.
    package func headerChanges(excluding isExcluded: (String) -> Bool) -> Route.HeaderChanges {
        var changes = Route.HeaderChanges()
        for (name, value) in headers where !isExcluded(name) {
            if value.isEmpty {
                changes.remove.append(name)
            } else {
                changes.set.append(Route.HeaderLine(name: name, value: value))
            }
        }
        return changes
    }
}
