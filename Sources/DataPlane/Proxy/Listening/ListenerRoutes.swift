import ApusConfiguration
import HTTPWire
import Routing

/// A listener's compiled routes, by group.
///
/// When dynamic configuration changes, only the groups whose routes differ are recompiled.
final class ListenerRoutes: Sendable {
    /// Listener-wide settings derived from its routes.
    struct DerivedSettings {
        /// The identity headers that are stripped from client requests for every host.
        var strippedIdentityHeaders: Set<String> = []
        /// The user identity headers that are stripped from client requests only for certain hosts, keyed by host pattern.
        ///
        /// The key nil stands for routes that match any host.
        var strippedIdentityHeadersByHost: [Route.Host?: HeaderNameSet] = [:]
        var identityHeaders: Set<String> = []
        /// The names of query parameters that carry tokens.
        var tokenQueryParameters: Set<String> = []
        var allowsUpgrades = false
        /// Whether any route's CORS rules differ from the listener's.
        var hasRouteSpecificCORS = false
        /// Whether any route explicitly matches the ACME HTTP-01 challenge path.
        var hasACMEChallengeRoute = false

        init() {}

        fileprivate init(_ routes: [Route], of listener: Listener) {
            self.strippedIdentityHeaders = Set(
                routes.filter { !$0.stripsIdentityHeadersPerHost }.strippedIdentityHeaders
            )
            for route in routes where route.stripsIdentityHeadersPerHost {
                let names = HeaderNameSet([route].strippedIdentityHeaders)
                self.strippedIdentityHeadersByHost.merge(route.hostPatterns.map { ($0, names) }) { $0.union($1) }
            }
            self.identityHeaders = Set(routes.identityHeaders)
            self.tokenQueryParameters = Set(routes.compactMap { $0.authentication?.tokenParameter })
            self.allowsUpgrades = routes.contains {
                !($0.allowedUpgradeProtocols ?? listener.allowedUpgradeProtocols).isEmpty
            }
            self.hasRouteSpecificCORS = routes.contains { $0.cors != listener.cors }
            self.hasACMEChallengeRoute = routes.contains(where: ACMEChallengeFilter.isChallengePathMatched(by:))
        }

        fileprivate mutating func add(_ other: Self) {
            self.strippedIdentityHeaders.formUnion(other.strippedIdentityHeaders)
            self.strippedIdentityHeadersByHost.merge(other.strippedIdentityHeadersByHost) { $0.union($1) }
            self.identityHeaders.formUnion(other.identityHeaders)
            self.tokenQueryParameters.formUnion(other.tokenQueryParameters)
            self.allowsUpgrades = self.allowsUpgrades || other.allowsUpgrades
            self.hasRouteSpecificCORS = self.hasRouteSpecificCORS || other.hasRouteSpecificCORS
            self.hasACMEChallengeRoute = self.hasACMEChallengeRoute || other.hasACMEChallengeRoute
        }
    }

    private final class RouteGroupEntry: Sendable {
        let compiled: CompiledRouteGroup
        let filterChains: RouteFilterChains
        let oidcClientEntries: [OIDCAuthenticatorSet.ClientEntry]
        let derivedSettings: DerivedSettings

        init(
            _ compiled: CompiledRouteGroup,
            filters: FilterChainBuilder,
            oidcAuthenticators: inout OIDCAuthenticatorSet?
        ) throws {
            var chains = RouteFilterChains()
            for actions in compiled.actions {
                let route = compiled.routes[actions.routePosition.indexInGroup]
                try filters.addChains(for: route, actions, to: &chains, oidc: &oidcAuthenticators)
            }
            (self.compiled, self.filterChains) = (compiled, chains)
            self.oidcClientEntries = OIDCAuthenticatorSet.ClientEntry.all(of: compiled, chains)
            self.derivedSettings = DerivedSettings(compiled.routes, of: filters.listener)
        }
    }

    let router: Router
    let settingsDerivedFromRoutes: DerivedSettings
    /// The OIDC authenticators, or nil if no listener configures `openid`.
    let oidcAuthenticators: OIDCAuthenticatorSet?
    /// The error pages of the listener and its routes.
    let errorPages: ErrorPageCache
    let groupIndexMap: RouteGroupIndexMap
    private let groups: [RouteGroupEntry]
    /// The listener configuration that the route groups were compiled for, without dynamic routes and TLS settings.
    let baseListenerConfiguration: Listener

    /// Compiles a listener's routes, and throws if one is invalid.
    ///
    /// Compiled routes are reused from `previous`, so pass nil if their files must be read again.
    init(_ listener: Listener, filters: FilterChainBuilder, previous: ListenerRoutes?) throws {
        var baseListener = listener
        (baseListener.dynamicRouteGroups, baseListener.tls) = ([], nil)
        let previous = previous?.baseListenerConfiguration == baseListener ? previous : nil
        (self.baseListenerConfiguration, self.errorPages) = (baseListener, previous?.errorPages ?? ErrorPageCache())
        var oidcAuthenticators = previous?.oidcAuthenticators ?? OIDCAuthenticatorSet(filters.resources.oidcSessions)
        var prepared = RouteSettingsCache(responses: listener.responseSettings, pageCache: self.errorPages)
        let layout = RouteGroupIndexMap(listener, previous: previous?.groupIndexMap)
        var (groups, derivedSettings) = ([RouteGroupEntry](), DerivedSettings())
        for (index, routes) in layout.routesByGroup.enumerated() {
            if let known = previous?.groups.dropFirst(index).first, known.compiled.routes == routes {
                groups.append(known)
            } else {
                let compiled = try CompiledRouteGroup(
                    routes,
                    group: index,
                    settingsCache: &prepared,
                    flagFiles: filters.resources.flagFiles
                )
                groups.append(try RouteGroupEntry(compiled, filters: filters, oidcAuthenticators: &oidcAuthenticators))
            }
            derivedSettings.add(groups[index].derivedSettings)
        }
        oidcAuthenticators?.serveCallbackAndLogout(for: groups.flatMap(\.oidcClientEntries))
        (self.groups, self.settingsDerivedFromRoutes, self.groupIndexMap, self.oidcAuthenticators) = (
            groups, derivedSettings, layout, oidcAuthenticators
        )
        self.router = Router(
            groups: groups.map(\.compiled),
            groupIndicesByBucket: layout.groupIndicesByHostBucket,
            hasPathKeyedLimit: listener.hasPathKeyedLimit
        )
    }

    /// The filters of the routes, by group.
    var filterChains: [RouteFilterChains] { self.groups.map(\.filterChains) }

    /// Returns the host-specific user identity headers to strip from a request so that the client cannot forge them, if any.
    ///
    /// They come from the Kubernetes Ingresses for the request's host and for the hosts of the matched route.
    func identityHeadersToStrip(for request: RequestView, at routePosition: RouteTablePosition) -> HeaderNameSet? {
        guard !self.settingsDerivedFromRoutes.strippedIdentityHeadersByHost.isEmpty else { return nil }
        var names = self.settingsDerivedFromRoutes.strippedIdentityHeadersByHost[.exact(request.normalizedHost)]
        for host in self.groups[routePosition.groupIndex].compiled.routes.dropFirst(routePosition.indexInGroup).first?
            .hostPatterns ?? []
        {
            if let more = self.settingsDerivedFromRoutes.strippedIdentityHeadersByHost[host] {
                names = names?.union(more) ?? more
            }
        }
        return names
    }

    /// Returns a route's tracing attributes and 1-based position in the listener, or nil if it does not exist.
    func tracingInfo(at location: RouteTablePosition) -> (isTraced: Bool, path: Route.Path?, number: Int)? {
        let routes = self.groups[location.groupIndex].compiled.routes
        guard location.indexInGroup < routes.count else { return nil }
        return (
            routes[location.indexInGroup].isTraced, routes[location.indexInGroup].match.path,
            self.routeNumber(at: location)
        )
    }

    /// Returns a route's 1-based position in the listener.
    func routeNumber(at location: RouteTablePosition) -> Int {
        self.groupIndexMap.firstRouteOffsetByGroup[location.groupIndex] + location.indexInGroup + 1
    }
}

extension Route {
    /// The route's hosts, or a single nil if it matches every host.
    fileprivate var hostPatterns: [Host?] { self.match.hosts.isEmpty ? [nil] : self.match.hosts }
}
