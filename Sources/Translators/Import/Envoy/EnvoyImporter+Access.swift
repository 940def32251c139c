import ConfigurationReader

// Imports authentication and authorization filters.

extension EnvoyImporter {
    /// Imports an Envoy authentication filter.
    ///
    /// An Apus listener supports only one authentication method, so a second filter is imported as a rule that denies
    /// all requests.
    func readAuthFilter(
        _ name: String,
        _ filter: EnvoyValue,
        _ config: EnvoyValue?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingTreeNode] {
        let hasAuth =
            jwtConfig != nil || InvalidSettingRemover.authSettingNames.contains { listener.settings[$0] != nil }
        guard !hasAuth else {
            return denyAllSteps(
                replacing: filter,
                advice: "a listener supports one authentication method: move this filter to the backend"
            )
        }
        switch name {
        case "jwt_authn":
            guard let config, config["filter_state_rules"] == nil else {
                return denyAllSteps(
                    replacing: filter,
                    advice: "unsupported JWT filter: set 'jwt' on the routes that require a token"
                )
            }
            jwtConfig = config
            return []
        case "basic_auth": return readBasicAuth(filter, config, &listener)
        default: return readExtAuthz(filter, config, &listener)
        }
    }

    /// Returns routing steps that deny clients whose certificates the Apus listener accepts but this Envoy filter chain would not.
    func clientCertificateDenySteps(
        for chain: EnvoyValue,
        among chains: [EnvoyValue],
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingTreeNode] {
        func clientValidationContext(_ chain: EnvoyValue) -> EnvoyValue? {
            chain.tlsContext?["common_tls_context"].flatMap(validationContext)
        }
        func requiresClientCertificate(_ chain: EnvoyValue) -> Bool {
            chain.tlsContext?["require_client_certificate"]?.isTrue ?? false
        }
        func denySteps(_ text: String, _ line: Int, _ advice: String) -> [RoutingTreeNode] {
            [
                .route(
                    .constant(true),
                    .responding(
                        withStatus: 403,
                        comments: [diagnostics.add(.denied, text, at: filePosition(ofLine: line), advice)]
                    )
                )
            ]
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
        let caFiles = chains.compactMap { clientValidationContext($0)?["trusted_ca", "filename"]?.text }
        if let last = caFiles.last, own["trusted_ca", "filename"]?.text != last {
            return denySteps(
                "trusted_ca",
                own.line,
                "an Apus listener has one client CA: give this filter chain a separate address"
            )
        }
        guard requiresClientCertificate(chain), !chains.allSatisfy(requiresClientCertificate), !caFiles.isEmpty
        else { return [] }
        listener.settings["tls.client_certificates.mode"] = "optional"
        let advice =
            "Apus denies clients without a certificate after the handshake; "
            + "TCP routes cannot check for a certificate, so a tcp_proxy in this filter chain denies all clients"
        diagnostics.add(.changed, "require_client_certificate", at: filePosition(ofLine: chain.line), advice)
        return [generatedMaps.requireClientCertificateStep(status: 403)]
    }

    /// Imports `basic_auth`, whose users are in a file or inline.
    private func readBasicAuth(
        _ filter: EnvoyValue,
        _ config: EnvoyValue?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingTreeNode] {
        let users = config?["users"]
        if let file = users?["filename"]?.text {
            listener.settings["basic_auth.users_file"] = .text(file)
            return []
        }
        let lines = (users?["inline_string"]?.text ?? "").split(whereSeparator: \.isWhitespace)
        let pairs = lines.map { $0.split(separator: ":", maxSplits: 1).map(String.init) }
        guard !pairs.isEmpty, pairs.allSatisfy({ $0.count == 2 }) else {
            return denyAllSteps(
                replacing: filter,
                advice: "the users could not be imported: configure 'basic_auth' manually"
            )
        }
        for pair in pairs { listener.settings[["basic_auth", "users", pair[0]]] = .text(pair[1]) }
        return []
    }

    /// Imports Envoy's `ext_authz` as `forward_auth` for Authelia and authentik; with any other service, denies all requests.
    ///
    /// Envoy sends the client's method and path as those of the auth request, whereas Apus sends them in headers that
    /// an unknown service may ignore.
    private func readExtAuthz(
        _ filter: EnvoyValue,
        _ config: EnvoyValue?,
        _ listener: inout ImportedConfig.Listener
    ) -> [RoutingTreeNode] {
        let service = config?["http_service"]
        let path = RouteMatchBuilder.withoutTrailingSlash(service?["path_prefix"]?.text ?? "/")
        guard let known = Self.knownAuthServicesByPath[path], let cluster = service?["server_uri", "cluster"]?.text
        else {
            return denyAllSteps(
                replacing: filter,
                advice: "unknown auth service: set forward_auth if it reads X-Forwarded-Method and X-Forwarded-Uri"
            )
        }
        if let allows = config?["failure_mode_allow"], allows.isTrue {
            diagnostics.add(
                .changed,
                "failure_mode_allow",
                at: filePosition(ofLine: allows.line),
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

    /// Maps the `ext_authz` paths of Authelia and authentik to their `forward_auth` paths and the headers that identify the user.
    private static let knownAuthServicesByPath: [String: (path: String, fields: [String])] = [
        "/api/authz/ext-authz": (
            "/api/authz/forward-auth", ["Remote-User", "Remote-Groups", "Remote-Name", "Remote-Email"]
        ),
        "/outpost.goauthentik.io/auth/envoy": (
            "/outpost.goauthentik.io/auth/traefik",
            ["username", "groups", "email", "name", "uid"].map { "X-authentik-\($0)" }
        ),
    ]

    /// Whether a virtual host or route disables the listener's authentication.
    func isAuthDisabled(_ routeAndAncestors: [EnvoyValue], _ listener: ImportedConfig.Listener) -> Bool {
        let guards = [("basic_auth", "basic_auth"), ("forward_auth", "ext_authz")]
        return guards.contains { key, filter in
            listener.settings[key] != nil
                && routeAndAncestors.contains {
                    $0["typed_per_filter_config"]?.filterConfig(filter)?["disabled"]?.isTrue ?? false
                }
        }
    }

    /// Replaces an unsupported filter with a step that denies all requests.
    func denyAllSteps(replacing unsupportedFilter: EnvoyValue, advice: String) -> [RoutingTreeNode] {
        unsupportedFilter.consumeAll()
        let text = unsupportedFilter["name"]?.text ?? "filter"
        return [
            .route(
                .constant(true),
                .responding(
                    withStatus: 403,
                    comments: [diagnostics.add(.denied, text, at: filePosition(ofLine: unsupportedFilter.line), advice)]
                )
            )
        ]
    }
}
