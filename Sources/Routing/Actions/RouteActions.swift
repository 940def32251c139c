package import ApusConfiguration
package import Files

/// What a route does beyond naming a pool, prepared once.
///
/// It has indices of pools, which mean others after a reload: whoever keeps it for longer has to keep the pools too. Exchanges keep
/// its ``settings``.
package final class RouteActions: Sendable {
    package enum Target: Sendable {
        case pool(Int)
        case split(WeightedSplit)
        case named(NamedPool)
        case redirect(RedirectAnswer)
        case respond(PreparedAnswer)
    }

    package let place: RoutePlace
    /// Where requests go, apart from those for files.
    package let target: Target
    /// Answers requests for which it has a file; nil for none.
    package let files: ServedFolder?
    /// Whether nothing answers requests for which there is no file.
    package let hasOnlyFiles: Bool
    /// Copies for another pool; nil for none.
    package let mirror: Route.Mirror?
    /// The templates of those settings that have values of the request; nil for none.
    package let templates: RouteTemplates?
    /// The route's limits on clients, which count besides the listener's.
    package let limits: [RequestLimit]
    /// What holds for a request until its end.
    package let settings: RouteSettings
    /// Whether others than the listener's routes decide by the path.
    let hasPathJudge: Bool

    init(_ route: Route, at place: RoutePlace, limiters: RateLimiterMaker?, prepared: PreparedRoutes.Prepared) {
        self.place = place
        self.hasPathJudge = route.hasPathJudge
        let name = route.countedAs ?? "\(place.index)"
        self.limits = limiters?.limits(route.rateLimit, route.clientLimit, bans: route.bans, route: name) ?? []
        self.files = route.files.map { ServedFolder($0) }
        self.hasOnlyFiles = route.hasOnlyFiles
        self.target =
            switch route.target {
            case .respond where self.hasOnlyFiles: .respond(.missingFile)
            case .pool(let pool): .pool(pool)
            case .split(let shares, let key): .split(WeightedSplit(shares, key: key))
            case .named(let text, let pools): .named(NamedPool(text, pools: pools))
            case .redirect(let redirect): .redirect(RedirectAnswer(redirect, match: route.match))
            case .respond(let answer): .respond(PreparedAnswer(answer))
            }
        self.mirror = route.mirror
        (self.templates, self.settings) = prepared
    }
}

extension Route {
    /// The pool of a route that does nothing but lead there; nil for all others.
    package var plainPool: Int? {
        guard case .pool(let pool) = self.target, self == Route(match: self.match, pool: pool) else { return nil }
        return pool
    }
}
