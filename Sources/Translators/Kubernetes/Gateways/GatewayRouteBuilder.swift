import ApusConfiguration
import Base
import ConfigurationReader

/// Translates one Gateway API route into routes and pools.
///
/// An invalid rule responds with 500, so that its requests do not fall through to a broader rule.
final class GatewayRouteBuilder {
    struct TranslatedRoute: Sendable {
        var fragment: ConfigurationFragment
        var diagnostics: [DynamicConfigDiagnostic]
        /// The Service ports whose endpoints the pools need.
        var servicePorts: [ServicePort]
        /// The error message for each dropped rule.
        var droppedRuleErrors: [String]
        /// The pool weights of a TLS, TCP or UDP route, by Gateway port and then pool name.
        ///
        /// The nil name holds the weight of invalid backend references.
        var layer4PoolWeightsByPort: [ManagedGateway.Port: [String?: Int]]
    }

    /// A Gateway API route rule, translated into Apus route settings.
    struct TranslatedRule: Sendable {
        var matches: [Settings] = []
        /// All settings except `match` and `redirect`.
        var routeSettings = Settings()
        var redirect: RouteSpec.RedirectOrRewriteTarget?
        /// The Service port behind each of the rule's pools, by pool name.
        var backendsByPoolName: [String: ResolvedGatewayRoute.Backend] = [:]
        /// Warnings about ignored features.
        var warnings: [String] = []
        /// The route settings for each weighted backend, if the rule's backends have different filters.
        var weightedBackends: [WeightedBackend] = []
        /// The traffic weight of each of the rule's pools; the nil key holds the weight of invalid backend references.
        var weightsByPoolName: [String?: Int] = [:]
    }

    /// The part of a rule's requests that goes to one backend.
    struct WeightedBackend: Sendable {
        var rule: TranslatedRule
        var weight: Int
    }

    /// A placeholder listener used to validate rules.
    private static let placeholderPortForValidation = ManagedGateway.Port(
        listenerName: "trial",
        template: "trial",
        isSecure: false,
        number: 80
    )

    let route: ResolvedGatewayRoute
    /// Maps each generated path regex to the path in the Gateway API route, which is used to order routes and detect conflicts.
    var originalPathsByRegex: [String: String] = [:]
    private let findRegexError: (String) -> String?
    /// The backend TLS options of the ports for which rules are being translated.
    private var backendTLS = ManagedGateway.BackendTLSOptions()

    /// Creates a builder.
    ///
    /// `findRegexError` returns the error in a PCRE2 regex, if any.
    init(_ route: ResolvedGatewayRoute, checkRegex: @escaping (String) -> String?) {
        (self.route, self.findRegexError) = (route, checkRegex)
    }

    /// The status for invalid rules and backends.
    ///
    /// Gateway API requires UNAVAILABLE for gRPC, which clients derive from 503.
    var invalidRuleStatusCode: Setting { route.isGRPC ? 503 : 500 }

    func translate() -> TranslatedRoute {
        var (rules, droppedRuleErrors, diagnostics) = ([TranslatedRule](), [String](), [DynamicConfigDiagnostic]())
        for (index, spec) in (route.spec.rules ?? []).enumerated() {
            let (rule, problem) = translateAndValidate(spec)
            let specPath = "spec.rules[\(index)]"
            rules.append(rule)
            diagnostics += rule.warnings.map {
                DynamicConfigDiagnostic(
                    origin: route.kindAndNamespacedName,
                    keyPath: specPath,
                    message: $0,
                    isWarning: true
                )
            }
            guard let problem else { continue }
            droppedRuleErrors.append("\(specPath): \(problem)")
            diagnostics.append(
                DynamicConfigDiagnostic(origin: route.kindAndNamespacedName, keyPath: specPath, message: problem)
            )
        }
        var rulesByOptions = [backendTLS: rules]
        for port in route.hostsByPort.keys where rulesByOptions[port.backendTLS] == nil {
            backendTLS = port.backendTLS
            rulesByOptions[backendTLS] = (route.spec.rules ?? []).map { translateAndValidate($0).rule }
        }
        var layer4PoolWeightsByPort: [ManagedGateway.Port: [String?: Int]] = [:]
        for port in route.hostsByPort.keys where route.isLayer4 {
            for (name, weight) in rulesByOptions[port.backendTLS, default: []].flatMap(\.weightsByPoolName) {
                layer4PoolWeightsByPort[port, default: [:]][name.map { "\($0)@\(poolNameSuffix)" }, default: 0] +=
                    weight
            }
        }
        let fragment = configurationFragment(hostsByPort: route.hostsByPort) { rulesByOptions[$0.backendTLS] ?? [] }
        let ports = route.hostsByPort.isEmpty ? [] : rules.flatMap { $0.backendsByPoolName.values.map(\.port) }
        return TranslatedRoute(
            fragment: fragment,
            diagnostics: diagnostics,
            servicePorts: ports,
            droppedRuleErrors: droppedRuleErrors,
            layer4PoolWeightsByPort: layer4PoolWeightsByPort
        )
    }

    /// Translates and validates a rule.
    ///
    /// An invalid rule keeps only its valid matches.
    private func translateAndValidate(_ spec: RouteSpec.Rule) -> (rule: TranslatedRule, problem: String?) {
        var (matches, problem) = ([Settings](), String?.none)
        for match in spec.matches.flatMap({ $0.isEmpty ? nil : $0 }) ?? [RouteSpec.Match()] {
            do throws(GatewayError) { matches.append(try matchSettings(of: match)) } catch { problem = error.message }
        }
        do throws(GatewayError) {
            var rule = try translateActions(of: spec)
            rule.matches = matches
            problem = problem ?? self.validationError(of: rule)
            if problem == nil { return (rule, nil) }
        } catch {
            problem = error.message
        }
        let keys: Setting = ["respond": ["status": invalidRuleStatusCode]]
        matches.removeAll {
            self.validationError(of: TranslatedRule(matches: [$0], routeSettings: keys.settings)) != nil
        }
        return (TranslatedRule(matches: matches, routeSettings: keys.settings), problem)
    }

    private func validationError(of rule: TranslatedRule) -> String? {
        configurationFragment(hostsByPort: [Self.placeholderPortForValidation: Set(route.hosts)]) { _ in [rule] }
            .errors(onListeners: [Self.placeholderPortForValidation.listenerName], checkRegex: findRegexError).first?
            .userMessage
    }

    private var poolNameSuffix: String {
        // Append the route kind, because an Ingress or another kind of route may have the same name. The underscore is
        // a safe separator, since Kubernetes names cannot contain one.
        let kind = route.kind.dropLast("Route".count).lowercased()
        return IngressRouteBuilder.truncatedName(
            "\(route.metadata.name).\(route.metadata.effectiveNamespace)_\(kind)",
            to: 128
        )
    }

    private func configurationFragment(
        hostsByPort: [ManagedGateway.Port: Set<GatewayHostnamePattern>],
        rulesForPort: (ManagedGateway.Port) -> [TranslatedRule]
    )
        -> ConfigurationFragment
    {
        var (settings, lists, trust) = (Settings(), [String: String](), [String: InMemoryBackendTLSMaterial]())
        var routeWeights: [String: [Int: [Int]]] = [:]
        for (name, backend) in hostsByPort.keys.flatMap(rulesForPort).flatMap(\.backendsByPoolName).sorted(by: {
            $0.key < $1.key
        }) {
            let pool: Setting = ["algorithm": "least_connections", "protocol": backend.usesHTTP2 ? "h2" : "http1"]
            (settings[["pools", name]], lists[name]) = (pool, backend.port.backendListName)
            guard let tls = backend.tls else { continue }
            (settings[["pools", name, "tls", "server_name"]], trust[name]) = (.text(tls.serverName), tls.trust)
        }
        for (port, hosts) in hostsByPort.sorted(by: { $0.key.listenerName < $1.key.listenerName }) where !route.isLayer4
        {
            var routes: [Setting] = []
            for rule in rulesForPort(port) {
                for match in Self.hostScopedMatches(of: rule, for: hosts) {
                    if !rule.weightedBackends.isEmpty {
                        routeWeights[port.listenerName, default: [:]][routes.count] = rule.weightedBackends.map(
                            \.weight
                        )
                    }
                    for share in rule.weightedBackends.isEmpty ? [rule] : rule.weightedBackends.map(\.rule) {
                        var keys = share.routeSettings
                        keys["redirect"] = share.redirect.map { Self.redirectSetting(to: $0, at: port) }
                        routes.append(.mapping(IngressRouteBuilder.makeRoute(match: match, settings: .mapping(keys))))
                    }
                }
            }
            if !routes.isEmpty { settings[["listeners", port.listenerName, "routes"]] = .list(routes) }
        }
        var fragment = ConfigurationFragment(
            origin: route.kindAndNamespacedName,
            createdAtUnixSeconds: route.metadata.creationUnixSeconds,
            settings: settings
        )
        fragment.explicitPoolNameSuffix = poolNameSuffix
        (fragment.backendTLSByPool, fragment.splitWeightsByListener) = (trust, routeWeights)
        (fragment.source, fragment.backendListNamesByPool, fragment.originalPathsByRegex) = (
            .kubernetes, lists, originalPathsByRegex
        )
        for port in hostsByPort.keys { fragment.templateListenerNamesByListener[port.listenerName] = port.template }
        return fragment
    }

    private static func hostScopedMatches(of rule: TranslatedRule, for hosts: Set<GatewayHostnamePattern>) -> [Settings]
    {
        let named = hosts.filter { !$0.matchesAllHosts }.sorted().map { Setting.text($0.hostname) }
        let conditions: [Setting?] = (named.isEmpty ? [] : [.list(named)]) + (named.count < hosts.count ? [nil] : [])
        return conditions.flatMap { host in
            rule.matches.map { match in
                var match = match
                match["host"] = host
                return match
            }
        }
    }

    // MARK: Backends

    /// Adds the pool for a backend reference and returns its name, or nil if the reference is unresolved.
    func addPool(for reference: ObjectReference, to rule: inout TranslatedRule) -> String? {
        guard case .success(var backend)? = route.backendsByReference[reference] else { return nil }
        let namespace = reference.namespace.flatMap { $0 == route.metadata.effectiveNamespace ? nil : "\($0)." } ?? ""
        var name = "\(reference.name).\(namespace)\(backend.port.port.text)"
        // Give each backend TLS variant its own pool name, because the route may attach to Gateway ports that reach the
        // same Service with different TLS settings.
        if backend.tls != nil, !backendTLS.appliesBackendTLSPolicies {
            (backend.tls, name) = (nil, "\(name)_passthrough")
        } else if backend.tls != nil, let certificate = backendTLS.clientCertificate {
            backend.tls?.trust.clientCertificate = certificate
            name += "_\(String(HashMixer.hash(certificate.name), radix: 16))"
        }
        backend.tls?.trust.isUsedByTCPListener = route.isLayer4
        name = IngressRouteBuilder.truncatedName(name, to: 64)
        if let unknown = backend.unknownAppProtocol, rule.backendsByPoolName[name] == nil {
            rule.warnings.append("the appProtocol \(unknown) of the Service \(backend.port.serviceKey) has no effect")
        }
        rule.backendsByPoolName[name] = backend
        return name
    }

    /// Splits a rule's traffic among backends with positive weights.
    ///
    /// The share of invalid backends gets an error response.
    func addBackends(to rule: inout TranslatedRule, from backends: [RouteSpec.Backend]) {
        var weights: [String?: Int] = [:]
        for backend in backends {
            weights[addPool(for: backend.reference, to: &rule), default: 0] += backend.weight ?? 1
        }
        rule.weightsByPoolName = weights
        guard weights.count > 1 else {
            let name = weights.keys.first.flatMap(\.self)
            if let name {
                rule.routeSettings["pool"] = .text(name)
            } else {
                rule.routeSettings["respond.status"] = invalidRuleStatusCode
            }
            return
        }
        // Scale the weights down, because the sum for a backend that is listed several times may exceed the limit of
        // 1,000,000.
        let divisor = ((weights.values.max() ?? 1) - 1) / 1_000_000 + 1
        rule.routeSettings["pools"] = .list(
            weights.sorted { $0.key ?? "" < $1.key ?? "" }.map { name, weight in
                let share: Setting = "\(max(1, weight / divisor))"
                return name.map { ["pool": .text($0), "weight": share] } ?? [
                    "status": invalidRuleStatusCode, "weight": share,
                ]
            }
        )
    }
}

extension GatewayError {
    static func unsupported(_ message: String) -> Self { Self("UnsupportedValue", message) }
}
