import ApusConfiguration
import HTTPWire
import Routing

/// A listener's compiled routes, by group.
///
/// When dynamic configuration changes, only the groups whose routes differ are recompiled.
final class ListenerRoutes: Sendable {
    /// Listener-wide settings derived from its routes.
    struct Requirements {
        /// See `[Route].hiddenHeaders`.
        var hiddenHeaders: Set<String> = []
        /// Headers that are stripped only for one host pattern; the key nil stands for routes without a host.
        var hiddenHeadersByHost: [Route.Host?: HeaderNameSet] = [:]
        var identityHeaders: Set<String> = []
        /// The names of query parameters that carry tokens.
        var tokenParameters: Set<String> = []
        var takesTunnels = false
        /// Whether any route's CORS rules differ from the listener's.
        var hasOwnOrigins = false
        /// Whether any route names the ACME HTTP-01 challenge path.
        var namesChallenges = false

        init() {}

        fileprivate init(_ routes: [Route], of listener: Listener) {
            self.hiddenHeaders = Set(routes.filter { !$0.hasHostScopedIdentity }.hiddenHeaders)
            for route in routes where route.hasHostScopedIdentity {
                let names = HeaderNameSet([route].hiddenHeaders)
                self.hiddenHeadersByHost.merge(route.hostPatterns.map { ($0, names) }) { $0.union($1) }
            }
            self.identityHeaders = Set(routes.identityHeaders)
            self.tokenParameters = Set(routes.compactMap { $0.authentication?.tokenParameter })
            self.takesTunnels = routes.contains { !($0.upgrades ?? listener.upgrades).isEmpty }
            self.hasOwnOrigins = routes.contains { $0.crossOrigin != listener.crossOrigin }
            self.namesChallenges = routes.contains(where: HTTPChallengeResponder.isNamed(by:))
        }

        fileprivate mutating func add(_ other: Self) {
            self.hiddenHeaders.formUnion(other.hiddenHeaders)
            self.hiddenHeadersByHost.merge(other.hiddenHeadersByHost) { $0.union($1) }
            self.identityHeaders.formUnion(other.identityHeaders)
            self.tokenParameters.formUnion(other.tokenParameters)
            self.takesTunnels = self.takesTunnels || other.takesTunnels
            self.hasOwnOrigins = self.hasOwnOrigins || other.hasOwnOrigins
            self.namesChallenges = self.namesChallenges || other.namesChallenges
        }
    }

    private final class Group: Sendable {
        let compiled: CompiledRouteGroup
        /// Each route's access policy; empty if no route has one.
        let access: [RouteAccessPolicy?]
        let signInSites: [OIDCAuthenticatorSet.Site]
        let needs: Requirements

        init(_ compiled: CompiledRouteGroup, of listener: Listener, findings: AuthResultCache, signIns: inout OIDCAuthenticatorSet?) throws
        {
            let access = try compiled.routes.map { try RouteAccessPolicy($0, findings: findings, signIns: &signIns) }
            (self.compiled, self.access) = (compiled, access.contains { $0 != nil } ? access : [])
            self.signInSites = OIDCAuthenticatorSet.Site.all(of: compiled.routes, access)
            self.needs = Requirements(compiled.routes, of: listener)
        }
    }

    let router: Router
    let needs: Requirements
    /// Nil where no listener of the node has `openid`.
    let signIns: OIDCAuthenticatorSet?
    /// The error pages of the listener and its routes.
    let shelf: ErrorPageCache
    let layout: RouteGroupLayout
    private let groups: [Group]
    /// The settings that the groups were compiled for: the listener without its added routes and its TLS.
    private let model: Listener

    /// Compiles a listener's routes, and throws if one is invalid.
    ///
    /// Pass the previous routes for reuse only if no files need to be reloaded.
    init(_ listener: Listener, limiters: LimiterFactory, limits: ListenerSettings.SharedResources, former: ListenerRoutes?)
        throws
    {
        var model = listener
        (model.added, model.tls) = ([], nil)
        let former = former?.model == model ? former : nil
        (self.model, self.shelf) = (model, former?.shelf ?? ErrorPageCache())
        var signIns = former?.signIns ?? OIDCAuthenticatorSet(limits.signIns)
        var prepared = RouteSettingsCache(answers: listener.answers, shelf: self.shelf)
        let layout = RouteGroupLayout(listener, former: former?.layout)
        var (groups, needs) = ([Group](), Requirements())
        for (index, routes) in layout.routes.enumerated() {
            if let known = former?.groups.dropFirst(index).first, known.compiled.routes == routes {
                groups.append(known)
            } else {
                let compiled = try CompiledRouteGroup(routes, group: index, limiters: limiters, prepared: &prepared)
                groups.append(try Group(compiled, of: listener, findings: limits.findings, signIns: &signIns))
            }
            needs.add(groups[index].needs)
        }
        signIns?.answer(at: groups.flatMap(\.signInSites))
        (self.groups, self.needs, self.layout, self.signIns) = (groups, needs, layout, signIns)
        self.router = Router(groups: groups.map(\.compiled), buckets: layout.buckets, countsPaths: listener.countsPaths)
    }

    /// The access policies by group and route.
    ///
    /// A list is empty if none of its routes has one.
    var access: [[RouteAccessPolicy?]] { self.groups.contains { !$0.access.isEmpty } ? self.groups.map(\.access) : [] }

    /// The identity headers of the Ingresses for a request's host, and for the host pattern of its route; nil if there are none.
    func hostScopedHeaders(for request: RequestView, at place: RouteLocation) -> HeaderNameSet? {
        guard !self.needs.hiddenHeadersByHost.isEmpty else { return nil }
        var names = self.needs.hiddenHeadersByHost[.exact(request.normalizedHost)]
        for host in self.groups[place.group].compiled.routes.dropFirst(place.index).first?.hostPatterns ?? [] {
            if let more = self.needs.hiddenHeadersByHost[host] { names = names?.union(more) ?? more }
        }
        return names
    }

    /// Returns a route's tracing attributes and 1-based position in the listener, or nil if it does not exist.
    func label(at place: RouteLocation) -> (isTraced: Bool, path: Route.Path?, number: Int)? {
        let routes = self.groups[place.group].compiled.routes
        guard place.index < routes.count else { return nil }
        let number = self.layout.starts[place.group] + place.index + 1
        return (routes[place.index].isTraced, routes[place.index].match.path, number)
    }
}

extension Route {
    /// Its hosts, or a single nil if it matches every host.
    fileprivate var hostPatterns: [Host?] { self.match.hosts.isEmpty ? [nil] : self.match.hosts }
}
