import ConfigurationReader

// Merges servers that share an address into one listener with routes by host.

extension NginxImporter {
    /// An nginx `server` block paired with one of its `listen` addresses.
    private struct ServerListenPair {
        var server: NginxDirective
        var listen: NginxListen
        var steps: [RoutingTreeNode]
    }

    /// Imports the `server` blocks as listeners, one per listen address.
    func readServers(_ servers: [NginxDirective], _ scope: NginxScope) -> [ListenerServers] {
        var addresses: [String] = []
        var entries: [String: [ServerListenPair]] = [:]
        recordIsolatedGroups(of: servers, in: scope)
        for server in servers {
            let steps = steps(ofServer: server, in: scope)
            for listen in Self.listenDirectives(server) {
                if entries[listen.address] == nil { addresses.append(listen.address) }
                entries[listen.address, default: []].append(
                    ServerListenPair(server: server, listen: listen, steps: steps)
                )
            }
        }
        for address in addresses {
            // In Apus, a listener on [::] also accepts IPv4 clients.
            let both = "[::]:" + address.dropFirst("0.0.0.0:".count)
            if address.hasPrefix("0.0.0.0:"), let others = entries[both] {
                let own = entries.removeValue(forKey: address) ?? []
                let positions = Set(own.map(\.server.position))
                if positions != Set(others.map(\.server.position)), let first = others.first?.server {
                    let advice = "servers on \(address) and \(both) share one listener: separate them with match.client"
                    diagnostics.add(.changed, "listen", at: first.position, advice)
                }
                entries[both] = own + others.filter { !positions.contains($0.server.position) }
            }
        }
        var groups: [ListenerServers] = []
        for address in addresses {
            guard let entries = entries[address] else { continue }
            let main: Int = entries.firstIndex { $0.listen.isDefaultServer } ?? 0
            let listener: ImportedConfig.Listener = makeListener(at: address, entries, main: main, scope)
            importedConfig.listeners.append(listener)
            groups.append(ListenerServers(listener: listener.name, servers: entries.map(\.server), defaultIndex: main))
        }
        return groups
    }

    static func listenDirectives(_ server: NginxDirective) -> [NginxListen] {
        let block = server.block ?? []
        let listens = block.filter { $0.name == "listen" }.map { directive in
            var listen = NginxListen(directive)
            if block.contains(where: { $0.name == "ssl" && $0.firstArgument == "on" }) { listen.usesTLS = true }
            return listen
        }
        return listens.isEmpty ? [NginxListen()] : listens
    }

    private func makeListener(at address: String, _ entries: [ServerListenPair], main: Int, _ scope: NginxScope)
        -> ImportedConfig.Listener
    {
        var entries =
            entries.contains(where: \.listen.usesTLS)
            ? withClientCertificateChecks(entries, defaultServerIndex: main, in: scope) : entries
        let listen = entries[main].listen
        let name = NameSanitizer.uniqueName(listen.listenerName, taken: importedConfig.listeners.map(\.name))
        var listener = ImportedConfig.Listener(name: name, address: address)
        listener.acceptsIPv4 = entries.contains(where: \.listen.acceptsIPv4)
        let isSecure = entries.contains(where: \.listen.usesTLS)
        if address == "0.0.0.0:80" || address == "[::]:80" { listener.settings["socket"] = "http" }
        let inner = scope.entering(entries[main].server.block ?? [])
        listener.settings.addMissingEntries(from: directlyMappedSettings(for: .listener, in: inner))
        readTrustedProxies(
            of: &listener,
            in: inner,
            usesProxyProtocol: entries.contains(where: \.listen.usesProxyProtocol)
        )
        let usesProxyProtocol: Bool = listener.settings["accept_proxy"] != nil
        for (index, entry) in entries.enumerated() {
            if !keepsClientIP(
                in: entry.server,
                enclosedBy: scope,
                defaultServer: inner,
                usesProxyProtocol: usesProxyProtocol
            ) {
                entries[index].steps = closingAddressRules(in: entry.steps, of: entry.server, scope)
            }
            listener.comments += reportListenerSettingDifferences(
                in: entry.server,
                enclosedBy: scope,
                defaultServer: inner
            )
        }
        if isSecure { listener.settings["tls"] = .mapping(listenerTLSSettings([entries[main]] + entries, scope)) }
        let directives = entries.flatMap { $0.server.descendants } + scope.definitions("proxy_set_header")
        if let port = listen.port, ![80, 443].contains(port),
            directives.contains(where: { $0.arguments == ["Host", "$host"] })
        {
            diagnostics.addGeneral("Apus forwards the Host header with its port; nginx's $host omits it.")
        }
        let others = entries.enumerated().filter { $0.offset != main }.map(\.element)
        let ranks: [Int] = others.map { Self.serverNamePrecedence(of: $0.server) }
        let ordered = others.enumerated().sorted { (ranks[$0.offset], $0.offset) < (ranks[$1.offset], $1.offset) }
        var steps = ordered.compactMap { _, entry in
            Self.hostCondition(of: entry.server).map { RoutingTreeNode.group($0, entry.steps) }
        }
        steps.append(.group(.constant(true), entries[main].steps))
        steps.insert(contentsOf: Self.exactNameSteps(of: ordered.map(\.element) + [entries[main]]), at: 0)
        let assembly = RoutingTreeFlattener(
            listenerInfo: .init(usesTLS: isSecure, port: listen.port),
            diagnostics: diagnostics
        )
        listener.routes = assembly.routes(of: steps)
        return listener
    }

    // MARK: Hosts

    /// The host condition from `server_name`, or nil if the server has no name.
    static func hostCondition(of server: NginxDirective) -> ConditionExpression? {
        let names = (server.block ?? []).filter { $0.name == "server_name" }.flatMap(\.arguments)
        let patterns = names.flatMap { name -> [StringMatchPattern] in
            if name.isEmpty || name == "_" || name.hasPrefix("$") { return [] }
            if name.hasPrefix("~") {
                return [StringMatchPattern(kind: .regexSearch, text: String(name.dropFirst()), ignoresCase: true)]
            }
            if name.hasPrefix("*.") { return [StringMatchPattern(kind: .suffix, text: String(name.dropFirst()))] }
            if name.hasPrefix(".") {
                return [.exact(String(name.dropFirst())), StringMatchPattern(kind: .suffix, text: name)]
            }
            if name.hasSuffix(".*") { return [StringMatchPattern(kind: .prefix, text: String(name.dropLast()))] }
            return [.exact(name)]
        }
        return patterns.isEmpty ? nil : .condition(.host, patterns)
    }

    /// Steps for the exact names that a wildcard or regex of an earlier server would otherwise take.
    private static func exactNameSteps(of entries: [ServerListenPair]) -> [RoutingTreeNode] {
        var (suffixes, others): (Set<String>, [StringMatchPattern]) = ([], [])
        return entries.compactMap { entry in
            guard case .condition(let host)? = hostCondition(of: entry.server) else { return nil }
            let taken: [StringMatchPattern] = host.patterns.filter { name in
                name.kind == .exact
                    && (!suffixes.isEmpty && name.text.domainSuffixes.contains(where: suffixes.contains)
                        || others.contains { $0.matches(name.text) == true })
            }
            for pattern in host.patterns where pattern.kind != .exact {
                if pattern.kind == .suffix { suffixes.insert(pattern.text) } else { others.append(pattern) }
            }
            return taken.isEmpty ? nil : .group(.condition(.host, taken), entry.steps)
        }
    }

    /// The sort key of a `server` block: exact names come first, then wildcards from longest to shortest, then regexes.
    private static func serverNamePrecedence(of server: NginxDirective) -> Int {
        let names = (server.block ?? []).filter { $0.name == "server_name" }.flatMap(\.arguments)
        if names.contains(where: { $0.hasPrefix("~") }) { return 2_000 }
        return names.filter { $0.hasPrefix("*") || $0.hasPrefix(".") || $0.hasSuffix("*") }.map { 1_000 - $0.count }
            .max() ?? 0
    }

    // MARK: Clients

    /// Imports the proxies that are trusted to supply the client IP.
    private func readTrustedProxies(
        of listener: inout ImportedConfig.Listener,
        in scope: NginxScope,
        usesProxyProtocol: Bool
    ) {
        let networks = scope.allDirectives("set_real_ip_from").map { directive in
            Setting.text(
                directive.firstArgument == "unix:" ? "unix" : CIDRNotation.clearingHostBits(directive.firstArgument)
            )
        }
        let headerName = scope.realIPHeader
        if usesProxyProtocol {
            listener.settings["accept_proxy"] = networks.isEmpty ? ImportedConfig.privateNetworks : .list(networks)
            if !networks.isEmpty, headerName != "proxy_protocol", let header = scope.lastDirective("real_ip_header") {
                let advice: String =
                    "Apus takes the client IP from the PROXY header: set trusted_proxies or client_ip_header"
                listener.comments.append(diagnostics.add(.notImported, header.origin, advice))
            }
        } else if !networks.isEmpty, scope.hasCustomRealIPHeader {
            listener.settings["client_ip_header"] = ["name": .text(headerName), "from": .list(networks)]
        } else if !networks.isEmpty {
            listener.settings["trusted_proxies"] = .list(networks)
            if !scope.isOn("real_ip_recursive") { listener.settings["trusted_hops"] = "1" }
            if headerName == "proxy_protocol",
                let header = scope.lastDirective("real_ip_header")
            {
                let advice = "this listener expects no PROXY header, so Apus reads X-Forwarded-For"
                listener.comments.append(diagnostics.add(.notImported, header.text, at: header.position, advice))
            }
        }
    }

    /// A server's client certificate settings.
    private struct ClientCertificateSettings {
        var directive: NginxDirective
        var ca: String
        var crl: String?
        var depth: String
        var isRequired: Bool { directive.firstArgument == "on" }
    }

    private func clientCertificateSettings(
        of entry: ServerListenPair,
        defaultServer: ServerListenPair,
        _ scope: NginxScope
    ) -> ClientCertificateSettings? {
        var inner = scope.entering(entry.server.block ?? [])
        guard let directive = inner.lastDirective("ssl_verify_client"), directive.firstArgument != "off" else {
            return nil
        }
        // For a server without a certificate, nginx completes the handshake with the default server's settings.
        let fallback: NginxScope = scope.entering(defaultServer.server.block ?? [])
        if inner.peek("ssl_certificate").isEmpty, !fallback.peek("ssl_certificate").isEmpty { inner = fallback }
        guard inner.isOn("ssl_verify_client"),
            let caFile = inner.lastDirective("ssl_client_certificate") ?? inner.lastDirective("ssl_trusted_certificate")
        else { return nil }
        let crl = inner.lastDirective("ssl_crl").map { resolvePath($0.firstArgument) }
        let depth = inner.lastDirective("ssl_verify_depth")?.firstArgument ?? "1"
        return ClientCertificateSettings(
            directive: directive,
            ca: resolvePath(caFile.firstArgument),
            crl: crl,
            depth: depth
        )
    }

    /// Adds deny steps to servers whose client certificate settings are stricter than the listener's.
    private func withClientCertificateChecks(
        _ entries: [ServerListenPair],
        defaultServerIndex: Int,
        in scope: NginxScope
    )
        -> [ServerListenPair]
    {
        let all = entries.map { clientCertificateSettings(of: $0, defaultServer: entries[defaultServerIndex], scope) }
        let first: ClientCertificateSettings? = ([all[defaultServerIndex]] + all).compactMap { $0 }.first
        return zip(entries, all).map { entry, own in
            var entry = entry
            guard let own, let first else {
                if let verify = scope.entering(entry.server.block ?? []).peek("ssl_verify_client").last,
                    verify.firstArgument == "on"
                {
                    let advice: String =
                        "no client CA applies: give this server ssl_certificate and ssl_client_certificate, and import again"
                    let comment: String = diagnostics.add(.denied, verify.origin, advice)
                    entry.steps = [.route(.constant(true), .responding(withStatus: 403, comments: [comment]))]
                } else if let first {
                    let advice: String =
                        "the other servers on this address now ask for a client certificate too, so browsers may prompt for one: "
                        + "give this server a separate address"
                    diagnostics.add(.mayBreak, first.directive.origin, advice)
                    for reader in entry.server.descendants where reader.text.contains("$ssl_client_") {
                        diagnostics.add(
                            .unprotected,
                            reader.origin,
                            "this server now accepts the client CA of another: give it a separate address"
                        )
                    }
                }
                return entry
            }
            if own.ca != first.ca || own.crl != first.crl || Int(own.depth) ?? 0 < Int(first.depth) ?? 0 {
                let advice = "an Apus listener has one client CA, CRL and depth: give this server a separate address"
                let comment = diagnostics.add(.denied, own.directive.text, at: own.directive.position, advice)
                entry.steps = [.route(.constant(true), .responding(withStatus: 403, comments: [comment]))]
            } else if own.isRequired, all.contains(where: { $0?.isRequired != true }) {
                entry.steps.insert(generatedMaps.requireClientCertificateStep(status: 400), at: 0)
            }
            return entry
        }
    }

    private func listenerTLSSettings(_ entries: [ServerListenPair], _ scope: NginxScope) -> Settings {
        var tls = Settings()
        var (certificates, seen): ([Setting], Set<Setting>) = ([], [])
        let clients = entries.map { clientCertificateSettings(of: $0, defaultServer: entries[0], scope) }
        for entry in entries {
            for pair in self.certificates(in: scope.entering(entry.server.block ?? []))
            where seen.insert(pair).inserted {
                certificates.append(pair)
            }
        }
        tls["certificates"] = .list(certificates)
        let protocols = scope.entering(entries[0].server.block ?? []).lastDirective("ssl_protocols")?.arguments
        if protocols == ["TLSv1.3"] { tls["minimum_version"] = "1.3" }
        let rejects = entries.contains { entry in
            entry.server.block?.contains { $0.name == "ssl_reject_handshake" && $0.firstArgument == "on" } ?? false
        }
        if rejects { tls["strict_sni"] = "true" }
        if rejects || certificates.count > 1 {
            let advice: String = "Apus selects certificates by their own names, so a server_name that none has "
            let effect: String = rejects ? "is rejected by strict_sni" : "gets the first one"
            diagnostics.add(.mayBreak, "ssl_certificate", at: entries[0].server.position, advice + effect)
        }
        if let client = clients.lazy.compactMap({ $0 }).first {
            tls["client_certificates.ca"] = .text(client.ca)
            tls["client_certificates.crl"] = client.crl.map { .text($0) }
            tls["client_certificates.verify_depth"] = .text(client.depth)
            // The listener can require a client certificate only if every `server` on its address does.
            if clients.contains(where: { $0?.isRequired != true }) {
                tls["client_certificates.mode"] = "optional"
            }
        }
        return tls
    }

    /// The certificates of a server, each with its key.
    func certificates(in scope: NginxScope) -> [Setting] {
        let keys = scope.allDirectives("ssl_certificate_key")
        return scope.allDirectives("ssl_certificate").enumerated().map { index, certificate in
            let key = keys.indices.contains(index) ? keys[index].firstArgument : certificate.firstArgument
            return ["certificate": .text(resolvePath(certificate.firstArgument)), "key": .text(resolvePath(key))]
        }
    }

    /// Resolves a relative path against the first input file's directory.
    func resolvePath(_ path: String) -> String {
        path.hasPrefix("/") || path.contains("$") ? path : baseDirectory + path
    }
}
