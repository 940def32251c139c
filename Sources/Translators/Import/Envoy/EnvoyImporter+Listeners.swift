import ConfigurationReader

// Imports listeners and their filters.

extension EnvoyImporter {
    func readListener(_ document: EnvoyValue) {
        guard let address = Self.parseAddress(document["address"]) else {
            diagnostics.add(
                .broken,
                "listener",
                at: filePosition(ofLine: document.line),
                "no supported listen address"
            )
            return
        }
        var comments = reportUnsupportedFields(in: document, messageType: "listener")
        let isUDP = document["address", "socket_address", "protocol"]?.text?.uppercased() == "UDP"
        if isUDP {
            let advice = "skipped: add a listener with protocol: udp, or set http3: true on the TLS listener"
            comments.append(
                diagnostics.add(
                    document["filter_chains"] == nil ? .broken : .notImported,
                    "listener for UDP",
                    at: filePosition(ofLine: document.line),
                    advice
                )
            )
        }
        guard !isUDP, document["bind_to_port"]?.text != "false" else {
            document.consumeAll()
            importedConfig.sourceConfigDefinesListeners = true
            return importedConfig.comments += comments
        }
        let name = document["name"]?.text ?? "http-\(address.port.map { "\($0)" } ?? "unix")"
        let uniqueName = NameSanitizer.uniqueName(name, taken: importedConfig.listeners.map(\.name))
        var listener = ImportedConfig.Listener(name: uniqueName, address: address.text)
        let chains = (document["filter_chains"]?.elements ?? []) + (document["default_filter_chain"].map { [$0] } ?? [])
        var steps: [RoutingTreeNode] = unknownAccessDenials(in: document, messageType: "listener")
        var isSecure = false
        for chain in chains {
            comments += reportUnsupportedFields(in: chain, messageType: "filter_chain")
            if readDownstreamTLSIfPresent(chain, into: &listener) { isSecure = true }
            readNetworkFilters(of: chain, among: chains, into: &listener, steps: &steps, comments: &comments)
        }
        if Self.expectsProxyHeader(document, chains) {
            listener.settings["accept_proxy"] = ImportedConfig.privateNetworks
        }
        if !isSecure, ["0.0.0.0:80", "[::]:80"].contains(address.text) { listener.settings["socket"] = "http" }
        listener.comments = comments
        listener.acceptsIPv4 = document["address", "socket_address", "ipv4_compat"]?.isTrue ?? false
        let info = ConditionExpression.ListenerInfo(usesTLS: isSecure, port: address.port)
        let assembler = RoutingTreeFlattener(
            listenerInfo: info,
            listenerProtocol: listener.kind,
            diagnostics: diagnostics
        )
        listener.routes = assembler.routesGuardingBarePaths(of: steps)
        importedConfig.listeners.append(listener)
    }

    /// Translates a filter chain's network filters into routing steps and listener settings.
    private func readNetworkFilters(
        of chain: EnvoyValue,
        among chains: [EnvoyValue],
        into listener: inout ImportedConfig.Listener,
        steps: inout [RoutingTreeNode],
        comments: inout [String]
    ) {
        let names = chain["filter_chain_match", "server_names"]?.elements.compactMap(\.text) ?? []
        let others = self.nonSNIConditions(chain["filter_chain_match"])
        var guards: [RoutingTreeNode] =
            clientCertificateDenySteps(for: chain, among: chains, &listener)
            + unknownAccessDenials(in: chain, messageType: "filter_chain")
        for filter in chain["filters"]?.elements ?? [] {
            let config = filter["typed_config"] ?? filter["config"] ?? filter
            switch filter["name"]?.text?.split(separator: ".").last {
            case "http_connection_manager":
                let inner = guards + readConnectionManager(config, &listener)
                steps.append(.group(.all([Self.hostnameCondition(names, .host), others]).simplified, inner))
            case "tcp_proxy":
                listener.kind = .tcp
                guards += unknownAccessDenials(in: config, messageType: "tcp_proxy")
                comments += reportUnsupportedFields(in: config, messageType: "tcp_proxy")
                listener.settings["timeouts.idle"] = config["idle_timeout"]?.timeoutSetting ?? "1h"
                if let clusters = tcpProxyClusterName(of: config) {
                    let when = ConditionExpression.all([Self.hostnameCondition(names, .serverName), others])
                        .simplified
                    // TCP routes cannot match on a client certificate, so deny the connection if the filter chain
                    // needs such a check.
                    steps.append(
                        .route(
                            when,
                            guards.isEmpty
                                ? .proxying(toPool: NameSanitizer.sanitize(clusters)) : .responding(withStatus: 403)
                        )
                    )
                }
            case _ where filter.isLikelyAccessFilter:
                steps += denyAllSteps(
                    replacing: filter,
                    advice: "add routes with match.client for the clients that may connect"
                )
            default:
                filter.consumeAll()
                let text = filter["name"]?.text ?? "filter"
                comments.append(
                    diagnostics.add(
                        AccessControlNames.severity(ofIgnoring: text),
                        text,
                        at: filePosition(ofLine: filter.line),
                        ImportDiagnostic.unknownAdvice
                    )
                )
                if steps.isEmpty { listener.kind = .tcp }
            }
        }
    }

    /// The cluster that a `tcp_proxy` filter sends connections to.
    private func tcpProxyClusterName(of config: EnvoyValue) -> String? {
        let shares = config["weighted_clusters", "clusters"]?.elements ?? []
        if shares.count > 1 {
            let advice = "Apus sends all connections to the first cluster and ignores the weights"
            diagnostics.add(.changed, "weighted_clusters", at: filePosition(ofLine: config.line), advice)
        }
        return config["cluster"]?.text ?? shares.first?["name"]?.text
    }

    private static func expectsProxyHeader(_ listener: EnvoyValue, _ chains: [EnvoyValue]) -> Bool {
        let filters = listener["listener_filters"]?.elements ?? []
        // Apus needs no inspectors, but their options and all other filters are reported.
        for filter in filters where filter["name"]?.text?.contains(#/inspector|proxy_protocol/#) == true {
            _ = filter["typed_config"]
        }
        return filters.contains { $0["name"]?.text?.hasSuffix("proxy_protocol") ?? false }
            || chains.contains { $0["use_proxy_proto"]?.isTrue ?? false }
    }

    /// The filter chain's match conditions other than SNI.
    private func nonSNIConditions(_ match: EnvoyValue?) -> ConditionExpression {
        let parts = (match?.entries ?? []).compactMap { entry -> ConditionExpression? in
            if entry.key != "application_protocols" { entry.receipt.consume() }
            switch entry.key {
            case "server_names", "application_protocols": return nil
            case "transport_protocol":
                let speaks = ConditionExpression.condition(.clientHello, [.anything])
                return entry.document.text == "tls" ? speaks : .not(speaks)
            case "source_prefix_ranges":
                let networks = entry.document.elements.compactMap { range in
                    range["address_prefix"]?.text.map { "\($0)/\(range["prefix_len"]?.text ?? "32")" }
                }
                return .condition(.client, networks.map { .exact(CIDRNotation.clearingHostBits($0)) })
            default:
                diagnostics.add(
                    .returns501,
                    entry.key,
                    at: filePosition(ofLine: entry.line),
                    "unsupported filter chain match: add a separate listener"
                )
                return .unknown(entry.key)
            }
        }
        return .all(parts)
    }

    private static func hostnameCondition(_ names: [String], _ subject: RequestCondition.Subject) -> ConditionExpression
    {
        names.isEmpty ? .constant(true) : .condition(subject, names.map(domainPattern))
    }

    /// Converts an Envoy domain, which may start or end with `*`, to a suffix, prefix or exact pattern.
    static func domainPattern(_ text: String) -> StringMatchPattern {
        if text.hasPrefix("*") { return StringMatchPattern(kind: .suffix, text: String(text.dropFirst())) }
        return text.hasSuffix("*") ? StringMatchPattern(kind: .prefix, text: String(text.dropLast())) : .exact(text)
    }

    /// Imports the certificates of a filter chain.
    ///
    /// Returns whether the chain uses TLS.
    private func readDownstreamTLSIfPresent(_ filterChain: EnvoyValue, into listener: inout ImportedConfig.Listener)
        -> Bool
    {
        guard let context = filterChain.tlsContext else { return false }
        let common = context["common_tls_context"]
        listener.settings["tls.certificates"] = listener.settings["tls.certificates"] ?? []
        let named = (common?["tls_certificate_sds_secret_configs"]?.elements ?? []).map { secret in
            secretsByName[secret["name"]?.text ?? ""]?["tls_certificate"] ?? secret
        }
        for pair in (common?["tls_certificates"]?.elements ?? []) + named {
            guard let certificate = pair["certificate_chain", "filename"]?.text,
                let key = pair["private_key", "filename"]?.text
            else {
                let advice = "save the certificate and key to files and list them in tls.certificates"
                listener.comments.append(
                    diagnostics.add(.notImported, "tls_certificates", at: filePosition(ofLine: pair.line), advice)
                )
                listener.settings.append(
                    [["certificate": "/etc/apus/\(listener.name).pem"]],
                    to: ["tls", "certificates"]
                )
                continue
            }
            listener.settings.append(
                [["certificate": .text(certificate), "key": .text(key)]],
                to: ["tls", "certificates"]
            )
        }
        let validation = common.flatMap(validationContext)
        let isRequired = context["require_client_certificate"]?.isTrue ?? false
        if let trustedCA = validation?["trusted_ca", "filename"]?.text {
            listener.settings["tls.client_certificates.ca"] = .text(trustedCA)
            if let lists = validation?["crl", "filename"]?.text {
                listener.settings["tls.client_certificates.crl"] = .text(lists)
            }
            if let depth = validation?["max_verify_depth"]?.text {
                listener.settings["tls.client_certificates.verify_depth"] = .text(depth)
            }
            if !isRequired { listener.settings["tls.client_certificates.mode"] = "optional" }
        } else if isRequired {
            // The placeholder CA path denies all clients until the operator creates that file.
            listener.settings["tls.client_certificates.ca"] = .text("/etc/apus/\(listener.name)-clients.pem")
        }
        if common?["tls_params", "tls_minimum_protocol_version"]?.text == "TLSv1_3" {
            listener.settings["tls.minimum_version"] = "1.3"
        }
        return true
    }

    /// The certificate validation context, inline or from a named SDS secret.
    func validationContext(in commonTLSContext: EnvoyValue) -> EnvoyValue? {
        let combined = commonTLSContext["combined_validation_context"]
        let secret =
            commonTLSContext["validation_context_sds_secret_config"]
            ?? combined?["validation_context_sds_secret_config"]
        return commonTLSContext["validation_context"] ?? secret?["name"]?.text.flatMap {
            secretsByName[$0]?["validation_context"]
        }
            ?? combined?["default_validation_context"]
    }

    // MARK: Requests

    private func readConnectionManager(_ manager: EnvoyValue, _ listener: inout ImportedConfig.Listener)
        -> [RoutingTreeNode]
    {
        listener.comments += reportUnsupportedFields(in: manager, messageType: "http_connection_manager")
        let options = manager["common_http_protocol_options"]
        listener.settings["timeouts.idle"] = (options?["idle_timeout"] ?? manager["idle_timeout"])?.timeoutSetting
        listener.settings["limits.connection_age"] = options?["max_connection_duration"]?.durationSetting
        // In Envoy, a `max_requests_per_connection` of 0 means unlimited.
        if let count = options?["max_requests_per_connection"]?.text, count != "0" {
            listener.settings["limits.requests_per_connection"] = DirectiveValueConverter.integer.convert([count])
        }
        listener.settings["timeouts.head"] = manager["request_headers_timeout"]?.timeoutSetting
        let size = manager["max_request_headers_kb"]?.text.flatMap(Int.init)
        listener.settings["limits.header_size"] = size.map { .text("\($0)KiB") }
        importedConfig.addSourceProxyDefaults(["limits.header_size": "60KiB"], to: &listener.settings)
        listener.settings["upgrades"] = Self.allowedUpgrades(in: manager)
        importedConfig.addSourceProxyDefaults(["upgrades": "off"], to: &listener.settings)
        if manager["generate_request_id"]?.text != "false" {
            importedConfig.addSourceProxyDefaults(["request_id": "true"], to: &listener.settings)
        }
        // By default Envoy passes the client's forwarding headers through.
        if !(manager["use_remote_address"]?.isTrue ?? false) { importedConfig.passesForwardedHeaders = true }
        for log in manager["access_log"]?.elements ?? [] {
            let config = log["typed_config"] ?? log["config"]
            let path = config?["path"]?.text
            if let format = ["log_format", "format", "json_format"].lazy.compactMap({ config?[$0] }).first {
                format.consumeAll()
                diagnostics.add(
                    .notImported,
                    "log_format",
                    at: filePosition(ofLine: format.line),
                    "set log.access.format; the json format includes every log field"
                )
            }
            let isOut = path == nil || path == "/dev/stdout"
            importedConfig.settings["log.access"] =
                isOut ? "stdout" : .text("/var/log/apus/\(path?.split(separator: "/").last ?? "access.log")")
        }
        if let hops = manager["xff_num_trusted_hops"], hops.text != "0" {
            diagnostics.add(
                .notImported,
                "xff_num_trusted_hops",
                at: filePosition(ofLine: hops.line),
                "list the proxies that connect to Apus in trusted_proxies, and set trusted_hops"
            )
        }
        if manager["server_header_transformation"]?.text ?? "OVERWRITE" == "OVERWRITE" {
            listener.settings["response_rules"] = [["headers": ["remove": "server"]]]
        }
        var steps: [RoutingTreeNode] = unknownAccessDenials(in: manager, messageType: "http_connection_manager")
        (jwtConfig, hasCORSFilter) = (nil, false)
        for filter in manager["http_filters"]?.elements ?? [] { steps += self.readHTTPFilter(filter, &listener) }
        guard let routes = manager["route_config"] else { return steps }
        listener.comments += reportUnsupportedFields(in: routes, messageType: "route_config")
        streamIdleTimeout = manager["stream_idle_timeout"]?.timeoutSetting
        return steps + virtualHostSteps(routes, listener)
    }

    /// The allowed upgrade protocols, or nil if none are configured.
    static func allowedUpgrades(in document: EnvoyValue) -> Setting? {
        guard let all = document["upgrade_configs"]?.elements else { return nil }
        let names = all.filter { $0["enabled"]?.text != "false" }.compactMap { $0["upgrade_type"]?.text?.lowercased() }
        return names.isEmpty ? "off" : .list(names.map { .text($0) })
    }

    private func readHTTPFilter(_ filter: EnvoyValue, _ listener: inout ImportedConfig.Listener) -> [RoutingTreeNode] {
        let text = filter["name"]?.text ?? "filter"
        let name = text.split(separator: ".").last.map(String.init) ?? text
        let config = filter["typed_config"] ?? filter["config"]
        let rule: DirectiveImportRule? = EnvoyFieldTable.rule(forHTTPFilter: filter, named: name)
        if case .handled? = rule { config?["compressor_library"]?.consumeAll() } else { filter.consumeAll() }
        switch rule {
        case .handled, .mappedKey:
            if let config, EnvoyFieldTable.supportedFieldsByParentField[name] != nil {
                listener.comments += reportUnsupportedFields(in: config, messageType: name)
            }
            if let passes = config?["pass_through_mode"], passes.isTrue {
                diagnostics.add(
                    .changed,
                    "pass_through_mode",
                    at: filePosition(ofLine: passes.line),
                    "Apus responds with 200 itself"
                )
            }
            if name == "buffer", let size = config?["max_request_bytes"]?.text.flatMap(Int.init) {
                listener.settings["limits.body_size"] = .text(UnitConverter.formatted(bytes: size))
            }
            if let bucket = config?["token_bucket"] {
                for key in ["filter_enabled", "filter_enforced"] { config?[key]?.consumeAll() }
                let perFill: EnvoyValue? = bucket["tokens_per_fill"]
                let tokens: String = (perFill?["value"] ?? perFill)?.text ?? "1"
                let advice = "the limit applies to all requests, regardless of filter_enabled and filter_enforced"
                diagnostics.add(.changed, "token_bucket", at: filePosition(ofLine: bucket.line), advice)
                var limit: Settings = Settings()
                limit["requests"] = .text(tokens)
                limit["per"] = bucket["fill_interval"]?.durationSetting
                limit["burst"] = bucket["max_tokens"]?.text.map { .text($0) }
                listener.settings.addRateLimit(.mapping(limit))
            }
            if ["jwt_authn", "basic_auth", "ext_authz"].contains(name) {
                return readAuthFilter(name, filter, config, &listener)
            }
            if name == "cors" { hasCORSFilter = true }
            if ["compressor", "gzip"].contains(name) { listener.settings["compression"] = "true" }
            if name == "health_check",
                let path = config?["headers"]?.elements.first.flatMap(Self.matcherPatterns)?.first,
                path.kind == .exact
            {
                return [.route(.condition(.path, [path]), .responding(withStatus: 200))]
            }
            return []
        case .unneeded(let why):
            diagnostics.add(.unneeded, text, at: filePosition(ofLine: filter.line), why)
            return []
        case .byArguments, .changed, .returns501, .broken: return []
        case .denied(let advice):
            return denyAllSteps(replacing: filter, advice: advice)
        case .unprotected(let advice):
            diagnostics.add(.unprotected, text, at: filePosition(ofLine: filter.line), advice)
        case .notImported(let advice):
            listener.comments.append(diagnostics.add(.notImported, text, at: filePosition(ofLine: filter.line), advice))
        case nil:
            listener.comments.append(
                diagnostics.add(
                    .notImported,
                    text,
                    at: filePosition(ofLine: filter.line),
                    ImportDiagnostic.unknownAdvice
                )
            )
        }
        return []
    }
}
