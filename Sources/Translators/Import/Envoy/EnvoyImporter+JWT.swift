import ConfigurationReader

// Imports `jwt_authn`, whose rules select the requests that need a JWT and its provider.

extension EnvoyImporter {
    /// Adds Envoy's JWT requirements to a route, making one copy of the route per `jwt_authn` rule.
    ///
    /// A `jwt_authn` override on the route, or else on its nearest ancestor, takes precedence over the rules.
    func routingStepWithJWTRules(for route: ImportedRoute, when: ConditionExpression, routeAndAncestors: [EnvoyValue])
        -> RoutingTreeNode
    {
        guard let jwtConfig else { return .route(when, route) }
        var route = route
        // Remove the header in which Envoy would forward the JWT payload, so that clients cannot spoof it.
        let providers = jwtConfig["providers"]?.entries.map(\.document) ?? []
        for name in providers.compactMap({ $0["forward_payload_header"]?.text }) where route.isProxied {
            route.settings.append([.text(name)], to: ["request_headers", "remove"])
        }
        if let own = routeAndAncestors.lazy.compactMap({ $0["typed_per_filter_config"]?.filterConfig("jwt_authn") })
            .first
        {
            if own["disabled"]?.isTrue ?? false { return .route(when, route) }
            return .route(when, requiringJWT(route, for: jwtRequirement(of: own) ?? own))
        }
        var steps: [RoutingTreeNode] = []
        for rule in jwtConfig["rules"]?.elements ?? [] {
            let requirement = jwtRequirement(of: rule)
            let applies = routeCondition(rule["match"])
            guard !applies.hasUnknownCondition else {
                steps.append(
                    .route(
                        applies,
                        jwtRejectionRoute(for: rule, advice: "unsupported JWT rule match: add routes with jwt")
                    )
                )
                continue
            }
            steps.append(.route(applies, requirement.map { requiringJWT(route, for: $0) } ?? route))
        }
        return .group(when, steps + [.route(.constant(true), route)])
    }

    /// Resolves the JWT requirement of a `jwt_authn` rule.
    ///
    /// Returns nil if the rule requires no token. An undefined `requirement_name` is returned unresolved.
    private func jwtRequirement(of rule: EnvoyValue) -> EnvoyValue? {
        let name = rule["requirement_name"]
        let requirement = name.map { jwtConfig?["requirement_map"]?[$0.text ?? ""] ?? $0 } ?? rule["requires"]
        return requirement.flatMap { $0.text == nil && $0.entries.isEmpty ? nil : $0 }
    }

    /// Makes the route require a JWT from one provider.
    ///
    /// Any other kind of requirement denies all requests.
    private func requiringJWT(_ route: ImportedRoute, for requirement: EnvoyValue) -> ImportedRoute {
        let choice = requirement["provider_and_audiences"] ?? requirement
        guard let provider = choice["provider_name"]?.text.flatMap({ jwtConfig?["providers"]?[$0] }) else {
            return jwtRejectionRoute(
                for: requirement,
                advice: "a route supports only one JWT provider: set jwt on the route"
            )
        }
        if let narrow = provider.entries.first(where: { Self.unsupportedProviderOptions.contains($0.key) }) {
            return jwtRejectionRoute(
                for: narrow.document,
                advice: "\(narrow.key) has no equivalent: set jwt and enforce this option in the backend"
            )
        }
        guard let settings = Self.jwtSettings(of: provider, audiences: choice["audiences"] ?? provider["audiences"])
        else {
            return jwtRejectionRoute(
                for: provider,
                advice: "the JWKS has no path or URL: save the keys to a file and set jwt.jwks_file"
            )
        }
        var route = route
        route.comments += reportUnsupportedFields(in: provider, messageType: "provider")
        let difference = "in Apus, redirects and unmatched requests do not require a token"
        diagnostics.add(.changed, "jwt_authn", at: filePosition(ofLine: jwtConfig?.line ?? provider.line), difference)
        guard route.actionSettings["redirect"] == nil else { return route }
        route.settings["jwt"] = .mapping(settings)
        if route.isProxied, !(provider["forward"]?.isTrue ?? false) {
            route.settings.append(["authorization"], to: ["request_headers", "remove"])
        }
        return route
    }

    /// Provider options that reject tokens which Apus would accept.
    private static let unsupportedProviderOptions: Set = ["subjects", "require_expiration", "max_lifetime"]

    /// The `jwt` settings for an Envoy JWT provider, or nil if its JWKS has neither a file path nor a URL.
    private static func jwtSettings(of provider: EnvoyValue, audiences: EnvoyValue?) -> Settings? {
        var settings = Settings()
        settings["jwks_url"] = provider["remote_jwks", "http_uri", "uri"]?.text.map { .text($0) }
        settings["jwks_file"] = provider["local_jwks", "filename"]?.text.map { .text($0) }
        guard !settings.isEmpty else { return nil }
        settings["issuer"] = provider["issuer"]?.text.map { .text($0) }
        let names = (audiences?.elements ?? []).compactMap(\.text)
        if names.isEmpty {
            settings["any_audience"] = "true"
        } else {
            settings["audience"] = .list(names.map { .text($0) })
        }
        settings["leeway"] = provider["clock_skew_seconds"]?.text.map { .text("\($0)s") }
        settings["cookie"] = provider["from_cookies"]?.elements.first?.text.map { .text($0) }
        settings["query"] = provider["from_params"]?.elements.first?.text.map { .text($0) }
        // Without a `from_*` option, Envoy also accepts the JWT in the `access_token` query parameter.
        if !provider.entries.contains(where: { $0.key.hasPrefix("from_") }) { settings["query"] = "access_token" }
        for claim in provider["claim_to_headers"]?.elements ?? [] {
            guard let field = claim["header_name"]?.text, let name = claim["claim_name"]?.text else { continue }
            settings[["claim_headers", field]] = .text(name)
        }
        return settings
    }

    private func jwtRejectionRoute(for unsupportedConfig: EnvoyValue, advice: String) -> ImportedRoute {
        jwtConfig?.consumeAll()
        return .responding(
            withStatus: 403,
            comments: [diagnostics.add(.denied, "jwt_authn", at: filePosition(ofLine: unsupportedConfig.line), advice)]
        )
    }
}
