import ApusConfiguration

// Imports `jwt_authn`, whose rules select the requests that need a JWT and its provider.

extension EnvoyImporter {
    /// Builds the routing step for a route, with one copy of the route per JWT rule that may apply.
    ///
    /// `levels` holds the route and its ancestors. The first with a JWT setting overrides the rules.
    func requiringJWT(_ route: ImportedRoute, when: ConditionExpression, levels: [YAMLDocument]) -> RoutingStep {
        guard let jwtConfig else { return .route(when, route) }
        var route = route
        // Clients must not be able to spoof the JWT payload header.
        let providers = jwtConfig["providers"]?.entries.map(\.document) ?? []
        for name in providers.compactMap({ $0["forward_payload_header"]?.text }) where route.isProxied {
            route.settings.append([.text(name)], to: ["request_headers", "remove"])
        }
        if let own = levels.lazy.compactMap({ $0["typed_per_filter_config"]?.filterConfig("jwt_authn") }).first {
            if own["disabled"]?.isTrue ?? false { return .route(when, route) }
            return .route(when, requiringJWT(route, for: jwtRequirement(of: own) ?? own))
        }
        var steps: [RoutingStep] = []
        for rule in jwtConfig["rules"]?.elements ?? [] {
            let wanted = jwtRequirement(of: rule)
            let prefix = rule["match", "prefix"]?.text
            // A rule that requires no token must match exactly the same paths as in Envoy.
            let applies = condition(rule["match"], allowsPartialSegment: wanted == nil && prefix != "/")
            guard !applies.hasUnknownCondition else {
                steps.append(
                    .route(applies, jwtRejectionRoute(rule, "unsupported JWT rule match: add routes with jwt"))
                )
                continue
            }
            steps.append(.route(applies, wanted.map { requiringJWT(route, for: $0) } ?? route))
        }
        return .group(when, steps + [.route(.constant(true), route)])
    }

    /// Resolves the JWT requirement of a `jwt_authn` rule.
    ///
    /// Returns nil if the rule requires no token. An undefined `requirement_name` is returned unresolved.
    private func jwtRequirement(of rule: YAMLDocument) -> YAMLDocument? {
        let name = rule["requirement_name"]
        let wanted = name.map { jwtConfig?["requirement_map"]?[$0.text ?? ""] ?? $0 } ?? rule["requires"]
        return wanted.flatMap { $0.text == nil && $0.entries.isEmpty ? nil : $0 }
    }

    /// Makes the route require a JWT from one provider.
    ///
    /// Any other kind of requirement denies all requests.
    private func requiringJWT(_ route: ImportedRoute, for wanted: YAMLDocument) -> ImportedRoute {
        let choice = wanted["provider_and_audiences"] ?? wanted
        guard let provider = choice["provider_name"]?.text.flatMap({ jwtConfig?["providers"]?[$0] }) else {
            return jwtRejectionRoute(wanted, "a route supports only one JWT provider: set jwt on the route")
        }
        if let narrow = provider.entries.first(where: { Self.unsupportedJWTChecks.contains($0.key) }) {
            return jwtRejectionRoute(
                narrow.document,
                "\(narrow.key) has no equivalent: set jwt and check this in the backend"
            )
        }
        guard let settings = Self.jwtSettings(of: provider, audiences: choice["audiences"] ?? provider["audiences"])
        else {
            return jwtRejectionRoute(provider, "save the keys to a file and set jwt.jwks_file")
        }
        var route = route
        route.comments += reportUnsupportedFields(provider, "provider")
        let difference = "redirects and unmatched requests do not require a token"
        remarks.add(.changed, "jwt_authn", at: position(jwtConfig?.line ?? provider.line), difference)
        guard route.target["redirect"] == nil else { return route }
        route.settings["jwt"] = .mapping(settings)
        if route.isProxied, !(provider["forward"]?.isTrue ?? false) {
            route.settings.append(["authorization"], to: ["request_headers", "remove"])
        }
        return route
    }

    /// Provider options that reject tokens which Apus would accept.
    private static let unsupportedJWTChecks: Set = ["subjects", "require_expiration", "max_lifetime"]

    /// The `jwt` settings for an Envoy JWT provider, or nil if its JWKS has neither a file path nor a URL.
    private static func jwtSettings(of provider: YAMLDocument, audiences: YAMLDocument?) -> Settings? {
        var settings = Settings()
        settings["jwks_url"] = provider["remote_jwks", "http_uri", "uri"]?.text.map { .text($0) }
        settings["jwks_file"] = provider["local_jwks", "filename"]?.text.map { .text($0) }
        guard !settings.isEmpty else { return nil }
        settings["issuer"] = provider["issuer"]?.text.map { .text($0) }
        let names = (audiences?.elements ?? []).compactMap(\.text)
        if !names.isEmpty { settings["audience"] = .list(names.map { .text($0) }) }
        settings["leeway"] = provider["clock_skew_seconds"]?.text.map { .text("\($0)s") }
        settings["cookie"] = provider["from_cookies"]?.elements.first?.text.map { .text($0) }
        settings["query"] = provider["from_params"]?.elements.first?.text.map { .text($0) }
        // Envoy also checks this query parameter if no token location is configured.
        if !provider.entries.contains(where: { $0.key.hasPrefix("from_") }) { settings["query"] = "access_token" }
        for claim in provider["claim_to_headers"]?.elements ?? [] {
            guard let field = claim["header_name"]?.text, let name = claim["claim_name"]?.text else { continue }
            settings[["claim_headers", field]] = .text(name)
        }
        return settings
    }

    private func jwtRejectionRoute(_ part: YAMLDocument, _ advice: String) -> ImportedRoute {
        .status(403, comments: [remarks.add(.denied, "jwt_authn", at: position(part.line), advice)])
    }
}
