import ApusConfiguration

// `jwt_authn`: its rules say which requests need a token, and whose.

extension EnvoyImport {
    /// The step for a route, which is repeated for each rule that its requests may meet.
    ///
    /// `levels`: The route and what is around it; the first one that says something of tokens goes before the rules.
    func asking(_ route: WrittenRoute, when: Expression, levels: [Document]) -> Step {
        guard let tokens else { return .route(when, route) }
        var route = route
        // What a client says by the name of the field for a token's contents must not count.
        let providers = tokens["providers"]?.entries.map(\.document) ?? []
        for name in providers.compactMap({ $0["forward_payload_header"]?.text }) where route.isForwarded {
            route.settings.append([.text(name)], to: ["request_headers", "remove"])
        }
        if let own = levels.lazy.compactMap({ $0["typed_per_filter_config"]?.filter("jwt_authn") }).first {
            if own["disabled"]?.isTrue ?? false { return .route(when, route) }
            return .route(when, asking(route, for: requirement(of: own) ?? own))
        }
        var steps: [Step] = []
        for rule in tokens["rules"]?.elements ?? [] {
            let wanted = requirement(of: rule)
            let prefix = rule["match", "prefix"]?.text
            // A rule that lets everybody in is for no other path than it was.
            let applies = condition(rule["match"], endsAnywhere: wanted == nil && prefix != "/")
            guard !applies.hasUnknown else {
                steps.append(.route(applies, refusal(rule, "its match has no counterpart: write routes with jwt")))
                continue
            }
            steps.append(.route(applies, wanted.map { asking(route, for: $0) } ?? route))
        }
        return .group(when, steps + [.route(.constant(true), route)])
    }

    /// What a rule asks of requests, or the name where nothing has it; nil where it asks nothing.
    private func requirement(of rule: Document) -> Document? {
        let name = rule["requirement_name"]
        let wanted = name.map { tokens?["requirement_map"]?[$0.text ?? ""] ?? $0 } ?? rule["requires"]
        return wanted.flatMap { $0.text == nil && $0.entries.isEmpty ? nil : $0 }
    }

    /// The route for requests that need the token of one provider; any other requirement refuses them.
    private func asking(_ route: WrittenRoute, for wanted: Document) -> WrittenRoute {
        let choice = wanted["provider_and_audiences"] ?? wanted
        guard let provider = choice["provider_name"]?.text.flatMap({ tokens?["providers"]?[$0] }) else {
            return refusal(wanted, "a route asks for the token of one provider: write jwt for it")
        }
        if let narrow = provider.entries.first(where: { Self.conditionsOnTokens.contains($0.key) }) {
            return refusal(
                narrow.document,
                "\(narrow.key) has no counterpart: write jwt, and let the backend look at it"
            )
        }
        guard let settings = Self.settings(of: provider, audiences: choice["audiences"] ?? provider["audiences"]) else {
            return refusal(provider, "write the keys to a file, and its path under jwt.jwks_file")
        }
        var route = route
        route.comments += account(provider, "provider")
        let difference = "redirects, and requests that no route takes, are answered without asking for a token"
        remarks.add(.changed, "jwt_authn", at: place(tokens?.line ?? provider.line), difference)
        guard route.target["redirect"] == nil else { return route }
        route.settings["jwt"] = .mapping(settings)
        if route.isForwarded, !(provider["forward"]?.isTrue ?? false) {
            route.settings.append(["authorization"], to: ["request_headers", "remove"])
        }
        return route
    }

    /// Fields of a provider that turn away tokens which Apus would take.
    private static let conditionsOnTokens: Set = ["subjects", "require_expiration", "max_lifetime"]

    /// The value of `jwt` for a provider; nil where its keys are neither in a file nor at a URL.
    private static func settings(of provider: Document, audiences: Document?) -> Settings? {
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
        // Envoy looks there, too, where no place is named.
        if !provider.entries.contains(where: { $0.key.hasPrefix("from_") }) { settings["query"] = "access_token" }
        for claim in provider["claim_to_headers"]?.elements ?? [] {
            guard let field = claim["header_name"]?.text, let name = claim["claim_name"]?.text else { continue }
            settings[["claim_headers", field]] = .text(name)
        }
        return settings
    }

    private func refusal(_ part: Document, _ advice: String) -> WrittenRoute {
        .status(403, comments: [remarks.add(.refused, "jwt_authn", at: place(part.line), advice)])
    }
}
