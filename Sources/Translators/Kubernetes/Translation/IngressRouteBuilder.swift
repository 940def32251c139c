import ApusConfiguration
import Base
import ConfigurationReader
import Import

/// Translates one Ingress into routes, pools and certificates, by the rules of ingress-nginx.
final class IngressRouteBuilder {
    /// A configured Apus listener to which Ingress routes are added.
    struct Listener: Equatable, Sendable {
        var name: String
        var isSecure: Bool
        /// Whether the listener obtains its certificates through ACME (`tls: auto`).
        var usesACME = false
        /// Whether the listener has `tls.client_certificates`.
        var verifiesClientCertificates = false
        /// Whether the listener's routes inherit an authentication method.
        var authenticatesRequests = false
        /// The hostnames of this listener's routes that come from the Apus configuration file rather than from
        /// Kubernetes.
        var configFileRouteHosts: [Route.Host] = []
    }

    /// The ACME HTTP-01 challenge path, which ingress-nginx exempts from authentication and HTTPS redirects.
    static let acmeChallengePath = "/.well-known/acme-challenge"

    let translationInputs: IngressTranslationInputs
    let sourceSettings: KubernetesSourceSettings
    let annotations: IngressAnnotations
    var pools = Settings()
    /// The Service port of each pool.
    var servicePortsByPool: [String: ServicePort] = [:]
    /// The names of the Ingress's pools that connect to their backends over TLS.
    var tlsPoolNames: [String] = []
    /// The client certificate policy of each hostname; the TLS passthrough pools below are keyed the same way.
    var clientCertificatePoliciesByHost: [String: ClientCertificatePolicy] = [:]
    var passthroughPoolsByHost: [String: String] = [:]
    var originalPathsByRegex: [String: String] = [:]
    /// The translation of `configuration-snippet`; empty if it is missing or invalid.
    let locationSnippet: NginxSnippetTranslator.TranslatedSnippet

    var managedIngress: ManagedIngress { translationInputs.managedIngress }

    init(_ context: IngressTranslationInputs, source: KubernetesSourceSettings) {
        (self.translationInputs, self.sourceSettings) = (context, source)
        annotations = IngressAnnotations(
            context.managedIngress.ingress.metadata.annotations ?? [:],
            of: context.managedIngress.kindAndNamespacedName,
            configMapDefaults: context.defaults.valuesByConfigMapKey
        )
        locationSnippet = annotations.snippet("configuration-snippet") ?? .empty
    }

    func translate(for listeners: [Listener]) -> TranslatedObjectConfig {
        annotations.reportUnsupported()
        var settings = Settings()
        if managedIngress.isCanary {
            if !translationInputs.canaryHasPrimaryIngress {
                annotations.reportError(
                    "canary",
                    "no other Ingress in this namespace has the same host and path as this canary"
                )
            }
        } else {
            let routes = self.routes(for: listeners)
            for listener in listeners where !routes.isEmpty {
                let own = routes.compactMap { listener.isSecure ? $0.secure : $0.plain }
                settings[["listeners", listener.name, "routes"]] = .list(own.map(Setting.mapping))
            }
        }
        if annotations.routesAreDisabled { (pools, servicePortsByPool) = (Settings(), [:]) }
        if !pools.isEmpty { settings["pools"] = .mapping(pools) }
        var fragment = ConfigurationFragment(
            origin: managedIngress.kindAndNamespacedName,
            createdAtUnixSeconds: managedIngress.creationTime,
            settings: settings
        )
        // The suffix `NAME.NAMESPACE` is unique to this Ingress, because a Kubernetes namespace cannot contain a dot.
        fragment.explicitPoolNameSuffix = Self.truncatedName(
            "\(managedIngress.ingress.metadata.name).\(managedIngress.namespace)",
            to: 128
        )
        (fragment.source, fragment.sharesLimitsAcrossRoutes) = (.kubernetes, true)
        fragment.keepsClientRequestID = true
        (fragment.clientCertificatePoliciesBySNI, fragment.passthroughPoolsBySNI) = (
            clientCertificatePoliciesByHost, passthroughPoolsByHost
        )
        (fragment.backendListNamesByPool, fragment.originalPathsByRegex) = (
            servicePortsByPool.mapValues(\.backendListName), originalPathsByRegex
        )
        if let trust = backendTLSCredentials {
            for pool in tlsPoolNames { fragment.backendTLSByPool[pool] = trust }
        }
        addCertificates(to: &fragment, canOrderCertificates: listeners.contains(where: \.usesACME))
        return TranslatedObjectConfig(
            fragments: [fragment],
            diagnostics: annotations.diagnostics,
            servicePorts: Array(servicePortsByPool.values)
        )
    }

    /// Truncates a name to `length` bytes, appending a hash to keep it unique.
    static func truncatedName(_ name: String, to length: Int) -> String {
        guard name.utf8.count > length else { return name }
        // Kubernetes names contain no underscore, so a truncated name cannot collide with a real one.
        return "\(name.prefix(length - 17))_\(String(HashMixer.hash(name), radix: 16))"
    }

    // MARK: Routes

    /// The variants of a route for plaintext and TLS listeners.
    ///
    /// A nil variant omits the route from that kind of listener.
    typealias PlainAndTLSRoutes = (plain: Settings?, secure: Settings?)

    private func routes(for listeners: [Listener]) -> [PlainAndTLSRoutes] {
        reportForeignHosts()
        let rules = SharedRouteSettings(
            access: readAccessRules(),
            proxySettings: proxySettings(),
            responseHeaders: responseHeaders()
        )
        addClientCertificatePolicies(on: listeners)
        addPassthroughPools(on: listeners.filter(\.isSecure), access: rules.access)
        var routes: [PlainAndTLSRoutes] = []
        for (host, hostInfo) in hostsWithinRouteLimit().sorted(by: { $0.key < $1.key }) {
            guard host.isEmpty || NameSyntax.isDomain(String(host.trimmingPrefix("*."))) else {
                annotations.warn("server-alias", "\(host) is ignored; expected a hostname or *.DOMAIN")
                continue
            }
            if let disabledBy = hostInfo.ingressThatDisablesHost, disabledBy != managedIngress.namespacedName {
                annotations.reportError(
                    "spec.rules",
                    "\(host) returns 503 because an access rule of \(disabledBy) cannot be applied"
                )
            }
            routes += self.routes(forHost: host, hostSettings: hostInfo, sharedSettings: rules)
        }
        return routes + solverRoutes(access: rules.access)
    }

    /// Returns the hostnames to build routes for.
    ///
    /// If the `server-alias` hostnames would need too many routes, omits them and disables the Ingress.
    private func hostsWithinRouteLimit() -> [String: IngressSharedHostnameSettings] {
        let limit = ApusConfiguration.Listener.maxFragmentRoutes
        let pathsPerAlias = managedIngress.paths.count { $0.host == managedIngress.hosts[0] }
        guard Set(managedIngress.aliases).count * max(1, pathsPerAlias) > limit else {
            return translationInputs.sharedSettingsByHost
        }
        annotations.reportErrorAndDisableRoutes(
            "server-alias",
            "expands to more than \(limit) routes; use fewer aliases or paths"
        )
        let ruleHosts = Set(managedIngress.hosts)
        return translationInputs.sharedSettingsByHost.filter { ruleHosts.contains($0.key) }
    }

    /// The settings from an Ingress's annotations that all of its routes share.
    private struct SharedRouteSettings {
        var access: IngressAccessRules
        /// The settings that apply only to routes that proxy to a backend.
        var proxySettings: Settings
        /// The `response_headers` for plaintext and TLS listeners.
        var responseHeaders: (plain: Setting?, secure: Setting?)
    }

    private func routes(
        forHost host: String,
        hostSettings: IngressSharedHostnameSettings,
        sharedSettings: SharedRouteSettings
    )
        -> [PlainAndTLSRoutes]
    {
        let whole = Self.matchConditions(forHost: host)
        func forPlainAndTLS(_ route: Settings) -> PlainAndTLSRoutes { (route, route) }
        if host == managedIngress.wwwRedirectHost, !managedIngress.hosts.contains(host) {
            return [
                forPlainAndTLS(
                    Self.makeRoute(
                        match: whole,
                        settings: ["redirect": ["host": .text(managedIngress.hosts[0]), "status": redirectStatusCode]]
                    )
                )
            ]
        }
        var routes: [PlainAndTLSRoutes] = snippetRoutes(forOtherPathsOf: host, match: whole, hostSettings)
        if let root = annotations.parseAnnotation(
            "app-root",
            expecting: "a path",
            { $0.hasPrefix("/") && $0 != "/" ? $0 : nil }
        ),
            let target = NginxSnippetTranslator.redirectAction(to: root, status: 302, hasCaptureGroups: false)
        {
            var match = whole
            match["path"] = "/"
            if hostSettings.allowsAppRootRedirect {
                routes.append(forPlainAndTLS(Self.makeRoute(match: match, settings: .mapping(target))))
            } else {
                annotations.warn("app-root", "is ignored on hosts where another namespace serves the path /")
            }
        }
        let named = managedIngress.hosts.contains(host) ? host : managedIngress.hosts[0]
        var paths = managedIngress.paths.filter { $0.host == named }
        if !hostSettings.hostHasCatchAllPath, hostSettings.ingressProvidesDefaultBackend,
            let backend = managedIngress.ingress.spec.defaultBackend
        {
            paths.append(ManagedIngress.Path(host: named, text: "/", kind: .prefix, backend: backend))
        } else if paths.isEmpty, redirectSettings != nil {
            // Give a rule without paths an implicit `/` path, so that its redirect annotation applies. ingress-nginx
            // does this only for the host's oldest Ingress.
            if hostSettings.isOldestIngressOnHost, !hostSettings.hostHasCatchAllPath, !host.isEmpty {
                paths.append(ManagedIngress.Path(host: named, text: "/", kind: .prefix, backend: Ingress.Backend()))
            } else {
                annotations.warn(
                    "spec.rules",
                    "the redirect is ignored: a rule without paths needs a host that no other Ingress serves"
                )
            }
        } else if !hostSettings.hostHasCatchAllPath, !hostSettings.hostHasDefaultBackend,
            hostSettings.isOldestIngressOnHost,
            !host.isEmpty,
            translationInputs.hasWildcardRoutes
        {
            routes.append(forPlainAndTLS(Self.makeRoute(match: whole, settings: ["respond": ["status": 404]])))
        }
        return routes
            + paths.flatMap {
                self.routes(for: $0, hostMatch: whole, hostSettings: hostSettings, sharedSettings: sharedSettings)
            }
    }

    /// The routes for one path of a host, including its redirect to HTTPS.
    private func routes(
        for path: ManagedIngress.Path,
        hostMatch: Settings,
        hostSettings: IngressSharedHostnameSettings,
        sharedSettings: SharedRouteSettings
    ) -> [PlainAndTLSRoutes] {
        let match = self.matchConditions(forPath: path, addingTo: hostMatch, hostSettings)
        let isClosed = annotations.routesAreDisabled || hostSettings.ingressThatDisablesHost != nil
        var routes: [PlainAndTLSRoutes] = isClosed ? [] : snippetRoutes(for: path, match: match, hostSettings)
        let isForced = annotations.bool(forAnnotation: "force-ssl-redirect") == true
        if isForced || hostSettings.hostHasTLS && annotations.bool(forAnnotation: "ssl-redirect") != false,
            !path.text.hasPrefix(Self.acmeChallengePath)
        {
            routes.append(
                (
                    Self.makeRoute(
                        match: match,
                        settings: ["redirect": ["scheme": "https", "status": redirectStatusCode]]
                    ), nil
                )
            )
        }
        let own =
            isClosed
            ? [Self.makeRoute(match: match, settings: Self.unavailableResponse)]
            : self.routes(for: path, match: match, sharedSettings: sharedSettings)
        var variants = own.map { route -> PlainAndTLSRoutes in
            let skipsVerification = hostSettings.hasClientCAs && hostSettings.clientAuth == nil
            let route =
                skipsVerification ? IngressClientCertificateAuth.addingUnverifiedClientHeaders(route) : route
            var (plain, secure) = (route, route)
            (plain["response_headers"], secure["response_headers"]) = sharedSettings.responseHeaders
            return (plain, secure)
        }
        if !isClosed, let clientAuth = hostSettings.clientAuth {
            let isChallenge = path.text.hasPrefix(Self.acmeChallengePath)
            variants = clientAuth.requiringClientCertificate(variants, match: match, isACMEChallenge: isChallenge)
        }
        return routes + variants
    }

    private func routes(for path: ManagedIngress.Path, match: Settings, sharedSettings: SharedRouteSettings)
        -> [Settings]
    {
        if let redirectSettings { return [Self.makeRoute(match: match, settings: .mapping(redirectSettings))] }
        var forwarding = sharedSettings.proxySettings
        forwarding.addMissingEntries(from: rewriteSettings(of: path))
        let targets = self.routeTargets(of: path).map { target in
            var route = Self.makeRoute(match: match, settings: target)
            if route["respond"] == nil { route.addMissingEntries(from: forwarding) }
            return route
        }
        return sharedSettings.access.accessControlledRoutes(
            for: targets,
            match: match,
            isACMEChallenge: path.text.hasPrefix(Self.acmeChallengePath)
        )
    }

    static let unavailableResponse: Setting = [
        "respond": ["status": 503, "body": .text(ConfigurationFragment.invalidRouteResponseBody)]
    ]

    /// Builds a route from a match and settings, which may add further conditions.
    static func makeRoute(match: Settings, settings: Setting) -> Settings {
        var route = match.isEmpty ? Settings() : Settings(entries: [.init(key: "match", value: .mapping(match))])
        route.addMissingEntries(from: settings.settings)
        return route
    }

    private var redirectStatusCode: Setting {
        let status = annotations.parseAnnotation("http-redirect-code", expecting: "301, 302, 307 or 308") { text in
            ["301", "302", "307", "308"].contains(text) ? text : nil
        }
        return .text(status ?? "308")
    }

    // MARK: Conditions

    static func matchConditions(forHost host: String) -> Settings {
        var match = Settings()
        if !host.isEmpty { match["host"] = .text(host) }
        // A wildcard in an Ingress hostname matches exactly one DNS label.
        if host.hasPrefix("*.") {
            match["headers.host.regex"] = .text(
                "(?i)[^.]+\(RegexEscaper.escaped(String(host.dropFirst())))\\.?(?::[0-9]*)?"
            )
        }
        return match
    }

    /// The match for a path.
    ///
    /// If any Ingress on the host enables regexes, all paths become case-insensitive regexes.
    private func matchConditions(
        forPath path: ManagedIngress.Path,
        addingTo hostConditions: Settings,
        _ hostSettings: IngressSharedHostnameSettings
    ) -> Settings {
        var match = hostConditions
        let asRegex = hostSettings.hostUsesRegexPaths
        // Escape paths that are not meant as regexes, so that they stay valid if another namespace enables regex paths
        // on the host.
        let isWritten =
            managedIngress.enablesRegexPaths || path.kind == .stringPrefix && hostSettings.namespaceUsesRegexPaths
        let body = isWritten ? path.text : RegexEscaper.escaped(path.text)
        if asRegex || path.kind == .stringPrefix && !path.isCatchAll {
            let regex = "\(asRegex ? "(?i)" : "")(?:\(body)).*"
            match["path_regex"] = .text(regex)
            originalPathsByRegex[regex] = path.text
        } else {
            match[path.kind == .exact ? "path" : "path_prefix"] = .text(path.text)
        }
        return match
    }
}
