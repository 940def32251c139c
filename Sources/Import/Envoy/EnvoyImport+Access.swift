import ApusConfiguration

// Filters that look at who a client is.

extension EnvoyImport {
    /// A filter by which clients prove who they are; a listener asks for one proof, so a second one closes it.
    func proof(_ name: String, _ filter: Document, _ config: Document?, _ listener: inout Site.Listener) -> [Step] {
        let isGuarded = tokens != nil || Repair.guards.contains { listener.settings[$0] != nil }
        guard !isGuarded else {
            return refused(filter, "clients prove in one way who they are: let the backend ask for more")
        }
        switch name {
        case "jwt_authn":
            guard let config, config["filter_state_rules"] == nil else {
                return refused(filter, "write jwt for the routes that ask for a token")
            }
            tokens = config
            return []
        case "basic_auth": return passwords(filter, config, &listener)
        default: return service(filter, config, &listener)
        }
    }

    /// Steps that refuse clients whose certificates the listener takes, and a chain of filters did not.
    func certificateGuards(_ chain: Document, among chains: [Document], _ listener: inout Site.Listener) -> [Step] {
        func checks(_ chain: Document) -> Document? { chain.tlsContext?["common_tls_context"].flatMap(validation) }
        func isRequired(_ chain: Document) -> Bool { chain.tlsContext?["require_client_certificate"]?.isTrue ?? false }
        func refusal(_ text: String, _ line: Int, _ advice: String) -> [Step] {
            [.route(.constant(true), .status(403, comments: [remarks.add(.refused, text, at: place(line), advice)]))]
        }
        guard let own = checks(chain) else { return [] }
        let common = chain.tlsContext?["common_tls_context"]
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
        let guards = [("basic_auth", "basic_auth"), ("forward_auth", "ext_authz")]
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
}
