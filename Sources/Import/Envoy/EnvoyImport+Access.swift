import ApusConfiguration

// Filters that look at who a client is, and what pages of other origins may do.

extension EnvoyImport {
    /// A filter by which clients prove who they are; a listener asks for one proof, so a second one closes it.
    func proof(_ name: String, _ filter: Document, _ config: Document?, _ listener: inout Site.Listener) -> [Step] {
        let isGuarded = ["basic_auth", "forward_auth", "jwt"].contains { listener.settings[$0] != nil }
        guard !isGuarded else {
            return refused(filter, "clients prove in one way who they are: let the backend ask for more")
        }
        switch name {
        case "jwt_authn": return tokens(filter, config, &listener)
        case "basic_auth": return passwords(filter, config, &listener)
        default: return service(filter, config, &listener)
        }
    }

    /// Steps that refuse clients whose certificates the listener takes, and a chain of filters did not.
    func certificateGuards(_ chain: Document, among chains: [Document], _ listener: inout Site.Listener) -> [Step] {
        func context(_ chain: Document) -> Document? {
            chain["transport_socket", "typed_config"] ?? chain["tls_context"]
        }
        func checks(_ chain: Document) -> Document? { context(chain)?["common_tls_context"].flatMap(validation) }
        func isRequired(_ chain: Document) -> Bool { context(chain)?["require_client_certificate"]?.isTrue ?? false }
        func refusal(_ text: String, _ line: Int, _ advice: String) -> [Step] {
            [.route(.constant(true), .status(403, comments: [remarks.add(.refused, text, at: place(line), advice)]))]
        }
        guard let own = checks(chain) else { return [] }
        let common = context(chain)?["common_tls_context"]
        let entries =
            own.entries + (common?["combined_validation_context", "default_validation_context"]?.entries ?? [])
        if let narrow = entries.first(where: { $0.key.contains("subject_alt_name") || $0.key.hasPrefix("verify_cert") })
        {
            return refusal(narrow.key, narrow.line, "all certificates of the ca count: let the backend look at them")
        }
        let authorities = chains.compactMap { checks($0)?["trusted_ca", "filename"]?.text }
        if let last = authorities.last, own["trusted_ca", "filename"]?.text != last {
            return refusal(
                "trusted_ca",
                own.line,
                "a listener has one ca for clients: give this chain an address of its own"
            )
        }
        guard isRequired(chain), !chains.allSatisfy(isRequired), !authorities.isEmpty else { return [] }
        listener.settings["tls.client_certificates.mode"] = "optional"
        let advice = "clients without a certificate are refused after the handshake, and on protocol: tcp all are"
        remarks.add(.changed, "require_client_certificate", at: place(chain.line), advice)
        return [made.refusingWithoutCertificate(status: 403)]
    }

    /// `jwt_authn` with one provider for all requests; others close the listener.
    private func tokens(_ filter: Document, _ config: Document?, _ listener: inout Site.Listener) -> [Step] {
        let rules = config?["rules"]?.elements ?? []
        let name = rules.first?["requires", "provider_name"]?.text
        let isForAll = rules.count == 1 && rules[0]["match", "prefix"]?.text == "/"
        guard isForAll, let provider = config?["providers"]?.entries.first(where: { $0.key == name })?.document else {
            return refused(filter, "write jwt for the routes that ask for a token")
        }
        var settings = Settings()
        settings["jwks_url"] = provider["remote_jwks", "http_uri", "uri"]?.text.map { .text($0) }
        settings["jwks_file"] = provider["local_jwks", "filename"]?.text.map { .text($0) }
        guard !settings.isEmpty else {
            return refused(filter, "write the keys to a file, and its path under jwt.jwks_file")
        }
        settings["issuer"] = provider["issuer"]?.text.map { .text($0) }
        let audiences = (provider["audiences"]?.elements ?? []).compactMap(\.text)
        if !audiences.isEmpty { settings["audience"] = .list(audiences.map { .text($0) }) }
        settings["cookie"] = provider["from_cookies"]?.elements.first?.text.map { .text($0) }
        settings["query"] = provider["from_params"]?.elements.first?.text.map { .text($0) }
        for claim in provider["claim_to_headers"]?.elements ?? [] {
            guard let field = claim["header_name"]?.text, let name = claim["claim_name"]?.text else { continue }
            settings[["claim_headers", field]] = .text(name)
        }
        listener.settings["jwt"] = .mapping(settings)
        return []
    }

    /// `basic_auth`, whose users are a file or a text like one.
    private func passwords(_ filter: Document, _ config: Document?, _ listener: inout Site.Listener) -> [Step] {
        let users = config?["users"]
        if let file = users?["filename"]?.text {
            listener.settings["basic_auth.users_file"] = .text(file)
            return []
        }
        let lines = (users?["inline_string"]?.text ?? "").split(whereSeparator: \.isWhitespace)
        let pairs = lines.map { $0.split(separator: ":", maxSplits: 1).map(String.init) }
        guard !pairs.isEmpty, pairs.allSatisfy({ $0.count == 2 }) else {
            return refused(filter, "write basic_auth with its users")
        }
        for pair in pairs { listener.settings[["basic_auth", "users", pair[0]]] = .text(pair[1]) }
        return []
    }

    /// `ext_authz` with a service that has a page for `forward_auth`, too; others close the listener.
    ///
    /// Any other service may decide by the method and the path of its own request, which are always the same here.
    private func service(_ filter: Document, _ config: Document?, _ listener: inout Site.Listener) -> [Step] {
        let service = config?["http_service"]
        let path = Matcher.withoutFinalSlash(service?["path_prefix"]?.text ?? "/")
        guard let known = Self.services[path], let cluster = service?["server_uri", "cluster"]?.text else {
            return refused(filter, "write forward_auth, if the service decides by X-Forwarded-Method and -Uri")
        }
        if let allows = config?["failure_mode_allow"], allows.isTrue {
            remarks.add(
                .changed,
                "failure_mode_allow",
                at: place(allows.line),
                "nobody gets in while the service fails"
            )
        }
        let wanted = service?["authorization_response", "allowed_upstream_headers", "patterns"]?.elements ?? []
        let names = wanted.compactMap { $0["exact"]?.text }.filter { !Self.sentByClients.contains($0.lowercased()) }
        let prefixes = wanted.compactMap { $0["prefix"]?.text?.lowercased() }
        let told = known.fields.filter { name in prefixes.contains(where: name.lowercased().hasPrefix) }
        listener.settings["forward_auth.pool"] = .text(Naming.name(cluster))
        listener.settings["forward_auth.path"] = .text(known.path)
        let fields = (names + told).map { Setting.text($0) }
        if !fields.isEmpty { listener.settings["forward_auth.copy_headers"] = .list(fields) }
        return []
    }

    private static let sentByClients: Set = ["authorization", "proxy-authorization", "set-cookie", "cookie"]

    /// Services by the path at which Envoy asks them: where they answer the same question in Traefik's way, and what they tell of
    /// a client.
    private static let services: [String: (path: String, fields: [String])] = [
        "/api/authz/ext-authz": (
            "/api/authz/forward-auth", ["Remote-User", "Remote-Groups", "Remote-Name", "Remote-Email"]
        ),
        "/outpost.goauthentik.io/auth/envoy": (
            "/outpost.goauthentik.io/auth/traefik",
            ["username", "groups", "email", "name", "uid"].map { "X-authentik-\($0)" }
        ),
    ]

    /// Whether a host or a route has switched off what guards its listener.
    func isOpen(_ levels: [Document], _ listener: Site.Listener) -> Bool {
        let guards = [("basic_auth", "basic_auth"), ("forward_auth", "ext_authz"), ("jwt", "jwt_authn")]
        return guards.contains { key, filter in
            listener.settings[key] != nil
                && levels.contains { $0["typed_per_filter_config"]?.filter(filter)?["disabled"]?.isTrue ?? false }
        }
    }

    /// The step that refuses everybody in the place of a filter.
    func refused(_ filter: Document, _ advice: String) -> [Step] {
        let text = filter["name"]?.text ?? "filter"
        return [
            .route(
                .constant(true),
                .status(403, comments: [remarks.add(.refused, text, at: place(filter.line), advice)])
            )
        ]
    }

    /// What pages of other origins may do; nil where that cannot be said in Apus's terms.
    func cors(_ policy: Document) -> Setting? {
        var settings = Settings()
        let matches = (policy["allow_origin_string_match"] ?? policy["allow_origin"])?.elements ?? []
        let origins = matches.map { match -> String? in
            if let exact = (match["exact"] ?? match).text { return exact }
            // Envoy takes all origins where the text `*` matches.
            return ["", "*"].contains(match["prefix"]?.text) || match["safe_regex", "regex"]?.text == ".*" ? "*" : nil
        }
        guard !origins.isEmpty, !origins.contains(nil) else {
            remarks.add(.missing, "cors", at: place(policy.line), "write cors with its origins for the routes")
            return nil
        }
        settings["origins"] = .list(origins.compactMap { $0.map { .text($0) } })
        for (key, name) in [
            ("allow_methods", "methods"), ("allow_headers", "headers"), ("expose_headers", "expose_headers"),
        ] {
            let values = (policy[key]?.text ?? "").split { ", ".contains($0) }.map { Setting.text(String($0)) }
            if !values.isEmpty, values != ["*"] { settings[name] = .list(values) }
        }
        if policy["allow_credentials"]?.isTrue ?? policy["allow_credentials", "value"]?.isTrue ?? false {
            settings["credentials"] = "true"
        }
        settings["max_age"] = policy["max_age"]?.text.flatMap(Int.init).map { .text("\(min($0, 604_800))s") }
        return .mapping(settings)
    }
}
