package import ApusConfiguration
package import Files

/// The compiled actions of a route that does more than forward to a pool.
///
/// Its pool indices are invalid after a reload, so a long-lived holder must also retain the pools. In-flight requests
/// retain only ``settings``.
package final class RouteActions: Sendable {
    package enum Target: Sendable {
        case pool(Int)
        case split(WeightedSplit)
        case dynamicPool(DynamicPoolSelector)
        case redirect(RedirectResponse)
        case respond(PreparedDirectResponse)
        case readiness
    }

    package let routePosition: RouteTablePosition
    /// The destination of requests that are not served from static files.
    package let target: Target
    /// The static file directory, if any.
    package let staticFileServer: StaticFileServer?
    /// Whether there is no fallback target for missing files.
    package let servesOnlyStaticFiles: Bool
    /// The request mirroring settings, if any.
    package let mirror: Route.Mirror?
    /// The templates of settings that contain request variables, if any.
    package let templates: RouteInterpolationTemplates?
    /// The route settings, such as timeouts and size limits, that a request retains until it completes.
    package let settings: RouteSettings
    /// Whether the route uses forward auth, or has a rate or concurrency limit keyed by the request path.
    let hasPathBasedAuthOrLimit: Bool
    /// The actions for each target of a weighted split; empty if all targets use the route's actions.
    package let splitTargetActions: [RouteActions]

    init(
        _ route: Route,
        at location: RouteTablePosition,
        prepared: RouteSettingsCache.CompiledSettings,
        splitTargetActions: [RouteActions] = []
    ) {
        self.splitTargetActions = splitTargetActions
        self.routePosition = location
        self.hasPathBasedAuthOrLimit = route.hasPathBasedAuthOrLimit
        self.staticFileServer = route.staticFiles.map { StaticFileServer($0) }
        self.servesOnlyStaticFiles = route.servesOnlyStaticFiles
        self.target =
            switch route.target {
            case .respond where self.servesOnlyStaticFiles: .respond(.missingFile)
            case .pool(let pool): .pool(pool)
            case .split(let shares, let key): .split(WeightedSplit(shares, hashKeySource: key))
            case .named(let text, let pools): .dynamicPool(DynamicPoolSelector(text, poolIndicesByName: pools))
            case .redirect(let redirect): .redirect(RedirectResponse(redirect, match: route.match))
            case .respond(let response) where response.reportsReadiness: .readiness
            case .respond(let response): .respond(PreparedDirectResponse(response))
            }
        self.mirror = route.mirror
        (self.templates, self.settings) = prepared
    }

    /// Picks a random target of a weighted split and returns its actions; returns `self` if the targets have no
    /// separate actions.
    @inline(__always)
    package func actionsForSplitTarget(using random: @autoclosure () -> UInt64) -> RouteActions {
        guard !self.splitTargetActions.isEmpty, case .split(let split) = self.target else { return self }
        return split.targetIndex(for: random()).map { self.splitTargetActions[$0] } ?? self
    }
}

extension Route {
    /// Whether the route caches its backends' responses, given the settings of its listener.
    package func isCached(under listener: ResponseSettings) -> Bool {
        switch self.target {
        case .pool, .split, .named: (self.responseSettings.cache ?? listener.cache)?.isEnabled == true
        case .redirect, .respond: false
        }
    }

    /// The pool index if the route only forwards to a pool; otherwise nil.
    package var poolIndexIfOnlyForwarding: Int? {
        guard case .pool(let pool) = self.target else { return nil }
        var plain: Route = Route(match: self.match, pool: pool)
        plain.disabledAuthenticationKey = self.disabledAuthenticationKey
        return self == plain ? pool : nil
    }
}
