/// The properties of a Traefik router that determine the order of its routes.
struct TraefikRouterPrecedence {
    enum Scheme { case http, https, both }

    /// Breaks ties between Traefik routers of equal priority.
    ///
    /// Later cases take precedence.
    enum TieBreak: Int { case yieldsToHTTPS, open, restricted, redirect }

    var ruleLabel: String
    /// The router's priority as Traefik computes it, before Apus reorders HTTP and HTTPS routers.
    var declaredPriority: Int
    /// The priority used to order routes, which is adjusted for an HTTP-only router that overlaps an HTTPS router.
    var priority: Int
    var priorityTieBreaker = TieBreak.open
    var scheme = Scheme.both
    /// Whether a middleware of the router may deny requests.
    var restrictsAccess = false
    /// The access restrictions from the Traefik router's middlewares, including those that Apus cannot enforce.
    var accessChecks: [TraefikAccessRestriction] = []
    var hasAccessChecks: Bool { !accessChecks.isEmpty }
    /// Whether the router names a middleware that no container defines.
    var hasUndefinedMiddleware = false
    var mayHaveAccessChecks: Bool { hasAccessChecks || hasUndefinedMiddleware }
    /// Whether the router has a `tls` label.
    var requiresTLS = false
    /// Whether the route is a plaintext-only copy, added so that HTTPS routers cannot bypass an HTTP router's access control.
    var isHTTPOnlyCopyToPreventAuthBypass = false
    /// The Traefik `PathPrefix` values that end in a slash, stored without that slash.
    var slashTerminatedPathPrefixes: Set<String> = []

    /// Whether this router is known to apply every access check of `other`.
    func includesAccessChecks(of other: Self) -> Bool {
        !other.hasUndefinedMiddleware && other.accessChecks.allSatisfy { accessChecks.contains($0) }
    }
}
