import ApusConfiguration
import ConfigurationReader

/// Keeps plaintext requests from bypassing a Traefik HTTP router's access control by matching an HTTPS router.
///
/// A listener without TLS also serves HTTPS routers, because a proxy in front of it may terminate TLS. So if a
/// protected HTTP route overlaps an HTTPS router, or was moved behind another router, a copy that matches only
/// plaintext requests is placed first. Overlapping HTTP routes of equal or higher priority are copied too, so that they
/// remain exceptions to the protected route.
enum PlaintextAuthBypassGuard {
    private struct Candidate {
        let configuration: Int
        let route: LabelDefinedRoute
        let router: TraefikRouterPrecedence
        let scope: RouteHostsAndPaths

        var plaintextCopy: LabelDefinedRoute {
            var copy = route
            if router.hasUndefinedMiddleware, !router.hasAccessChecks, !route.isRedirect {
                // The router names an undefined Traefik middleware, which might authenticate clients or redirect to
                // HTTPS. Redirecting to HTTPS is safe in both cases.
                copy.labelSettings.replaceValue(at: ["respond"], with: nil)
                copy.labelSettings.set(["redirect", "scheme"], "https")
                copy.labelSettings.set(["redirect", "status"], "307")
            }
            copy.traefikRouterPrecedence?.isHTTPOnlyCopyToPreventAuthBypass = true
            copy.traefikRouterPrecedence?.priority = router.declaredPriority
            copy.traefikRouterPrecedence?.priorityTieBreaker = router.restrictsAccess ? .restricted : .open
            // Match plaintext requests by X-Forwarded-Proto. In route conditions, it holds the connection's scheme
            // unless a trusted proxy sent it.
            let header = "x-forwarded-proto"
            if scope.matchSettings["headers"]?.settings.entries.contains(where: { $0.key.lowercased() == header })
                != true
            {
                copy.labelSettings.set(["match", "headers", header, "regex"], "(?i)(?:http|ws)(?:[ ,].*)?")
            }
            return copy
        }
    }

    /// Adds plaintext-only copies of protected HTTP routes to a listener without TLS, so that HTTPS routers cannot bypass them.
    static func addPlaintextRouteCopies(to builders: inout [ContainerTranslator], onListener listener: String) {
        var (secure, plain): ([RouteHostsAndPaths], [Candidate]) = ([], [])
        let isOwnEntryPoint = TraefikRouter.httpsEntryPoints.contains(listener.lowercased())
        for configuration in builders.indices {
            for route in builders[configuration].routes where route.listeners == [listener] {
                guard let router = route.traefikRouterPrecedence else { continue }
                if router.requiresTLS || router.scheme == .https && !isOwnEntryPoint {
                    secure.append(RouteHostsAndPaths(route))
                } else if router.restrictsAccess || !route.lacksBackends {
                    plain.append(
                        Candidate(
                            configuration: configuration,
                            route: route,
                            router: router,
                            scope: RouteHostsAndPaths(route)
                        )
                    )
                }
            }
        }
        var pending = plain.indices.filter {
            let (router, scope) = (plain[$0].router, plain[$0].scope)
            return router.mayHaveAccessChecks
                && (router.priorityTieBreaker == .yieldsToHTTPS || secure.contains(where: scope.overlaps))
        }
        var remaining = Set(plain.indices).subtracting(pending)
        while let index = pending.popLast() {
            let higher = remaining.filter {
                plain[$0].router.declaredPriority >= plain[index].router.declaredPriority
                    && plain[$0].scope.overlaps(plain[index].scope)
            }
            remaining.subtract(higher)
            pending += higher
        }
        for (index, candidate) in plain.enumerated() where !remaining.contains(index) {
            builders[candidate.configuration].routes.append(candidate.plaintextCopy)
        }
    }
}
