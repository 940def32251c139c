import ApusConfiguration

// Imports authentication and authorization filters.

extension EnvoyImporter {
    /// Imports an authentication filter.
    ///
    /// A listener supports one method, so a second filter denies all requests.
    func readAuthFilter(
        _ name: String,
        _ filter: YAMLDocument,
        _ config: YAMLDocument?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingStep] {
        let hasAuth = jwtConfig != nil || ImportSanitizer.authSettingNames.contains { listener.settings[$0] != nil }
        guard !hasAuth else {
            return denyAll(filter, "a listener supports one authentication method: move this filter to the backend")
        }
        switch name {
        case "jwt_authn":
            guard let config, config["filter_state_rules"] == nil else {
                return denyAll(filter, "set jwt on the routes that require a token")
            }
            jwtConfig = config
            return []
        case "basic_auth": return readBasicAuth(filter, config, &listener)
        default: return readExtAuthz(filter, config, &listener)
        }
    }

    /// Steps that deny clients whose certificates the listener accepts but this filter chain would reject.
    func clientCertificateChecks(
        _ chain: YAMLDocument,
        among chains: [YAMLDocument],
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingStep] {
        func clientValidationContext(_ chain: YAMLDocument) -> YAMLDocument? {
            chain.tlsContext?["common_tls_context"].flatMap(validationContext)
        }
        func requiresClientCertificate(_ chain: YAMLDocument) -> Bool {
            chain.tlsContext?["require_client_certificate"]?.isTrue ?? false
        }
        func denySteps(_ text: String, _ line: Int, _ advice: String) -> [RoutingStep] {
            [.route(.constant(true), .status(403, comments: [remarks.add(.denied, text, at: position(line), advice)]))]
        }
        guard let own = clientValidationContext(chain) else { return [] }
        let common = chain.tlsContext?["common_tls_context"]
        let entries =
            own.entries + (common?["combined_validation_context", "default_validation_context"]?.entries ?? [])
        if let narrow = entries.first(where: { $0.key.contains("subject_alt_name") || $0.key.hasPrefix("verify_cert") })
        {
            return denySteps(
                narrow.key,
                narrow.line,
                "Apus accepts any client certificate from the CA: check its identity in the backend"
            )
        }
        let authorities = chains.compactMap { clientValidationContext($0)?["trusted_ca", "filename"]?.text }
        if let last = authorities.last, own["trusted_ca", "filename"]?.text != last {
            return denySteps(
                "trusted_ca",
                own.line,
                "a listener has one client CA: give this chain a separate address"
            )
        }
        guard requiresClientCertificate(chain), !chains.allSatisfy(requiresClientCertificate), !authorities.isEmpty
        else { return [] }
        listener.settings["tls.client_certificates.mode"] = "optional"
        let advice = "Apus denies clients without a certificate after the handshake; a TCP route denies all clients"
        remarks.add(.changed, "require_client_certificate", at: position(chain.line), advice)
        return [generatedMaps.requireClientCertificate(status: 403)]
    }

    /// Imports `basic_auth`, whose users are in a file or inline.
    private func readBasicAuth(
        _ filter: YAMLDocument,
        _ config: YAMLDocument?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingStep] {
        let users = config?["users"]
        if let file = users?["filename"]?.text {
            listener.settings["basic_auth.users_file"] = .text(file)
            return []
        }
        let lines = (users?["inline_string"]?.text ?? "").split(whereSeparator: \.isWhitespace)
        let pairs = lines.map { $0.split(separator: ":", maxSplits: 1).map(String.init) }
        guard !pairs.isEmpty, pairs.allSatisfy({ $0.count == 2 }) else {
            return denyAll(filter, "set basic_auth with its users")
        }
        for pair in pairs { listener.settings[["basic_auth", "users", pair[0]]] = .text(pair[1]) }
        return []
    }

    /// Imports `ext_authz` for known services that also have a `forward_auth` endpoint; otherwise denies all requests.
    ///
    /// An unknown service may rely on the method and path of the auth request, which are fixed in Apus.
    private func readExtAuthz(
        _ filter: YAMLDocument,
        _ config: YAMLDocument?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingStep] {
        let service = config?["http_service"]
        let path = MatchBuilder.withoutTrailingSlash(service?["path_prefix"]?.text ?? "/")
        guard let known = Self.knownAuthServices[path], let cluster = service?["server_uri", "cluster"]?.text else {
            return denyAll(filter, "set forward_auth if the service checks X-Forwarded-Method and -Uri")
        }
        if let allows = config?["failure_mode_allow"], allows.isTrue {
            remarks.add(
                .changed,
                "failure_mode_allow",
                at: position(allows.line),
                "all requests are denied while the auth service is failing"
            )
        }
        let wanted = service?["authorization_response", "allowed_upstream_headers", "patterns"]?.elements ?? []
        let names = wanted.compactMap { $0["exact"]?.text }.filter { !Self.credentialHeaders.contains($0.lowercased()) }
        let prefixes = wanted.compactMap { $0["prefix"]?.text?.lowercased() }
        let matchingHeaders = known.fields.filter { name in prefixes.contains(where: name.lowercased().hasPrefix) }
        listener.settings["forward_auth.pool"] = .text(NameSanitizer.sanitize(cluster))
        listener.settings["forward_auth.path"] = .text(known.path)
        let fields = (names + matchingHeaders).map { Setting.text($0) }
        if !fields.isEmpty { listener.settings["forward_auth.copy_headers"] = .list(fields) }
        return []
    }

    private static let credentialHeaders: Set = ["authorization", "proxy-authorization", "set-cookie", "cookie"]

    /// Known auth services by `ext_authz` path, with their Traefik-style endpoint and identity headers.
    private static let knownAuthServices: [String: (path: String, fields: [String])] = [
        "/api/authz/ext-authz": (
            "/api/authz/forward-auth", ["Remote-User", "Remote-Groups", "Remote-Name", "Remote-Email"]
        ),
        "/outpost.goauthentik.io/auth/envoy": (
            "/outpost.goauthentik.io/auth/traefik",
            ["username", "groups", "email", "name", "uid"].map { "X-authentik-\($0)" }
        ),
    ]

    /// Whether a virtual host or route disables the listener's authentication.
    func isAuthDisabled(_ levels: [YAMLDocument], _ listener: ImportedConfig.Listener) -> Bool {
        let guards = [("basic_auth", "basic_auth"), ("forward_auth", "ext_authz")]
        return guards.contains { key, filter in
            listener.settings[key] != nil
                && levels.contains { $0["typed_per_filter_config"]?.filterConfig(filter)?["disabled"]?.isTrue ?? false }
        }
    }

    /// Replaces an unsupported filter with a step that denies all requests.
    func denyAll(_ filter: YAMLDocument, _ advice: String) -> [RoutingStep] {
        let text = filter["name"]?.text ?? "filter"
        return [
            .route(
                .constant(true),
                .status(403, comments: [remarks.add(.denied, text, at: position(filter.line), advice)])
            )
        ]
    }
}
