import ApusConfiguration
import ConfigurationReader

// `frontend` and `listen` sections become listeners: one for each address.

extension HAProxyImporter {
    /// Imports a frontend's bind addresses and routing rules.
    func readFrontend(_ section: HAProxySection) {
        var binds = section.allLines(withKeyword: "bind").flatMap { HAProxyBind.parseAll($0.arguments) }
        // Legacy HAProxy syntax puts the bind address after the section name.
        if binds.isEmpty {
            binds = HAProxyBind.parseAll(Array(section.arguments.dropFirst().filter { $0.contains(":") }))
        }
        var comments = reportUnsupportedDirectives(section)
        if let stats = section.soleStatusPageLine {
            let advice = "no listener is created; use apus top, apus pools or the admin API"
            importedConfig.comments.append(
                diagnostics.add(
                    .notImported,
                    "\(section.kind) \(section.name): \(stats.text)",
                    at: stats.position,
                    advice
                )
            )
            for line in section.nonInheritedLines ?? [] { line.receipt.consume() }
            importedConfig.sourceConfigDefinesListeners = true
            return
        }
        importedConfig.sourceConfigDefinesListeners = true
        reportUnsupportedBinds(of: section, beside: binds)
        let kind = section.listenerKind
        let reported: Int = diagnostics.recordedDiagnostics.count
        let steps = closingAddressRules(in: routingSteps(of: section), of: section)
        if kind == .tcp { comments += diagnostics.closureComments(after: reported) }
        reportOrderDependentRules(of: section)
        for (index, bind) in binds.enumerated() {
            let port = bind.port.map { "\($0)" } ?? "unix"
            let name = NameSanitizer.uniqueName(
                index == 0 ? section.name : "\(section.name)-\(port)",
                taken: importedConfig.listeners.map(\.name)
            )
            var listener = ImportedConfig.Listener(
                name: name,
                kind: kind,
                address: bind.address,
                comments: index == 0 ? comments : []
            )
            if kind == .http, !bind.usesTLS, ["0.0.0.0:80", "[::]:80"].contains(bind.address) {
                listener.settings["socket"] = "http"
            }
            listener.acceptsIPv4 = !bind.valuelessOptions.contains("v6only")
            readListenerSettings(of: &listener, section, bind)
            let info = ConditionExpression.ListenerInfo(usesTLS: bind.usesTLS, port: bind.port)
            listener.routes = RoutingTreeFlattener(listenerInfo: info, listenerProtocol: kind, diagnostics: diagnostics)
                .routesGuardingBarePaths(of: steps)
            if kind == .tcp { listener.hoistConnectionLimits(of: steps, diagnostics) }
            listener.substituteListenPort(bind.port)
            for (option, rule) in unsupportedOptions(of: bind) { reportBindOption(option, rule, section, &listener) }
            importedConfig.listeners.append(listener)
        }
        if binds.isEmpty {
            diagnostics.add(
                .broken,
                "\(section.kind) \(section.name)",
                at: section.position,
                "no supported listen address"
            )
        }
    }

    private func reportUnsupportedBinds(of section: HAProxySection, beside binds: [HAProxyBind]) {
        for line in section.allLines(withKeyword: "bind") where HAProxyBind.parseAll(line.arguments).isEmpty {
            if binds.contains(where: { $0.isRepeatedForQUIC(by: line) }) {
                diagnostics.add(
                    .mayBreak,
                    line.origin,
                    "HTTP/3 uses the options of the TCP bind"
                )
                continue
            }
            let isQUIC = line.arguments.first?.hasPrefix("quic") ?? false
            let advice =
                isQUIC ? DirectiveValueConverter.http3Advice : "the address must have a port or be a Unix socket"
            diagnostics.add(isQUIC ? .changed : .broken, line.text, at: line.position, advice)
        }
    }

    /// The options that are not imported, including `crt-list` files with per-name rules for client certificates.
    private func unsupportedOptions(of bind: HAProxyBind) -> [(option: String, rule: DirectiveImportRule?)] {
        let options: [String] = ["required"] + (bind.options["verify"] == nil ? [] : ["ca-file", "crl-file"])
        let lists: [String] = bind.options["crt-list", default: []].filter { path in
            (readLines(of: path) ?? []).contains { line in
                options.contains { line.drop { $0 != "[" }.prefix { $0 != "]" }.contains($0) }
            }
        }
        let advice: String = "client certificates are set per listener: set tls.client_certificates"
        return bind.unsupportedOptions + lists.map { ("crt-list \($0)", .denied(advice)) }
    }

    /// Reports an unsupported `bind` option.
    ///
    /// If ignoring it would admit more clients, the listener denies all.
    private func reportBindOption(
        _ option: String,
        _ rule: DirectiveImportRule?,
        _ section: HAProxySection,
        _ listener: inout ImportedConfig.Listener
    ) {
        let text = "\(option) of bind \(listener.address)"
        guard
            let diagnostic = DirectiveImportRule.diagnostic(
                for: rule,
                directive: text,
                arguments: [],
                at: section.allLines(withKeyword: "bind").first?.position ?? section.position
            )
        else {
            return
        }
        listener.comments += diagnostics.recordAndMakeYAMLComments(for: [diagnostic])
        if diagnostic.severity == .denied {
            listener.routes = listener.kind == .http ? [.responding(withStatus: 403)] : []
        }
    }

    // MARK: Rules

    func ruleTranslator(_ section: HAProxySection) -> HAProxyRuleTranslator {
        let conditions = HAProxyConditionParser(section, diagnostics: diagnostics, maps: mapTranslator) {
            [unowned self] in
            readLines(of: $0)
        }
        return HAProxyRuleTranslator(
            section: section,
            conditionParser: conditions,
            diagnostics: diagnostics,
            userlistsByName: userlistsByName,
            mapTranslator: mapTranslator,
            importer: self
        )
    }

    /// The steps for requests that match no `use_backend`.
    private func defaultBackendSteps(_ section: HAProxySection) -> [RoutingTreeNode] {
        if let line = section.lastLine(withKeyword: "default_backend"), let name = line.arguments.first {
            return routingSteps(toBackend: name, line)
        }
        guard section.hasServers else {
            // Without a default backend, unmatched HTTP requests get a 503.
            return section.listenerKind == .http ? [.route(.constant(true), .responding(withStatus: 503))] : []
        }
        var route = ImportedRoute.proxying(toPool: Self.poolName(forSection: section.name))
        route.origin = ImportedRoute.SourceDirective(directive: "listen \(section.name)", position: section.position)
        return serverSteps(of: section, route: route)
    }

    private func routingSteps(of section: HAProxySection) -> [RoutingTreeNode] {
        let rules = ruleTranslator(section)
        let routing: [RoutingTreeNode] = rules.backendSteps(default: defaultBackendSteps(section))
        var steps = rules.routingSteps(followedBy: statsPageSteps(of: section) + routing)
        if let monitor = section.lastLine(withKeyword: "monitor-net"), let network = monitor.arguments.first {
            let client = ConditionExpression.condition(.client, [.exact(CIDRNotation.clearingHostBits(network))])
            steps.insert(.route(client, .responding(withStatus: 200)), at: 0)
        }
        steps = rules.monitorSteps() + steps
        return section.listenerKind == .http ? applyingErrorHeads(in: section.lines, to: steps) : steps
    }

    /// The routing steps that replace HAProxy's stats page.
    ///
    /// They match by prefix, so that stats requests are never proxied.
    private func statsPageSteps(of section: HAProxySection) -> [RoutingTreeNode] {
        guard section.listenerKind == .http,
            let line = section.lastLine(withKeyword: "stats uri") ?? section.statsPageLine
        else { return [] }
        diagnostics.reportStatusPage(line.origin)
        let uri: String = section.lastLine(withKeyword: "stats uri")?.arguments.first ?? "/haproxy?stats"
        let path: String = String(uri.prefix { $0 != "?" && $0 != ";" })
        var when = ConditionExpression.condition(
            .path,
            [StringMatchPattern(kind: path == uri ? .prefix : .exact, text: path)]
        )
        if let mark = uri.firstIndex(of: "?") {
            let query: String = "^" + RegexEscaper.escaped(String(uri[mark...].dropFirst()))
            let map: String = mapTranslator.generatedMaps.registerMap(
                key: "${query}",
                matching: query,
                value: "1",
                preferredName: "is-stats"
            )
            when = .all([when, .condition(.map(map), [.anything])])
        }
        return [.route(when, .responding(withStatus: 501))]
    }

    func routingSteps(toBackend name: String, _ line: HAProxyLine) -> [RoutingTreeNode] {
        var route = ImportedRoute.proxying(toPool: Self.poolName(forSection: name))
        route.origin = line.origin
        guard let backend = backendSectionsByName[name] else { return [.route(.constant(true), route)] }
        let own: [HAProxyLine] = backend.nonInheritedLines ?? []
        route.settings = backend.hasServers ? responseSettings(own) : Settings()
        route.settings[["response_headers", "add", "Set-Cookie"]] = singleServerPersistenceCookie(of: backend).map {
            .text($0)
        }
        let last: [RoutingTreeNode] =
            backend.hasServers
            ? serverSteps(of: backend, route: route) : [.route(.constant(true), routeForBackendWithoutServers(backend))]
        let steps: [RoutingTreeNode] = ruleTranslator(backend).routingSteps(
            followedBy: statsPageSteps(of: backend) + last
        ).map {
            $0.changingRoutes {
                if $0.deniesRequests, let pages = route.settings["error_pages"] { $0.settings["error_pages"] = pages }
            }
        }
        return closingAddressRules(in: applyingErrorHeads(in: own, to: steps), of: backend)
    }

    /// The steps for a section's `use-server` rules, followed by the route to its pool.
    private func serverSteps(of backend: HAProxySection, route: ImportedRoute) -> [RoutingTreeNode] {
        let conditions: HAProxyConditionParser = ruleTranslator(backend).conditionParser
        let lines: [HAProxyLine] = backend.allLines(withKeyword: "use-server").filter {
            !$0.testsServerState(in: backend)
        }
        let chosen: [RoutingTreeNode] = lines.compactMap { line in
            guard let pool = makeSingleServerPool(ofServer: line, in: backend) else {
                let closes: Bool = backend.listenerKind == .tcp
                let advice: String = "unknown server: add a pool and a route for it"
                diagnostics.add(closes ? .denied : .notImported, line.text, at: line.position, advice)
                return closes ? .route(conditions.condition(of: line), .responding(withStatus: 403)) : nil
            }
            var one = route
            (one.actionSettings, one.origin) = (ImportedRoute.proxying(toPool: pool).actionSettings, line.origin)
            return .route(conditions.condition(of: line), one)
        }
        return chosen + [.route(.constant(true), route)]
    }

    /// Creates a single-server pool for `use-server` and returns its name, or nil if the server is unknown.
    private func makeSingleServerPool(ofServer line: HAProxyLine, in backend: HAProxySection) -> String? {
        guard let name = line.arguments.first,
            let server = backend.allLines(withKeyword: "server").first(where: { $0.arguments.first == name }),
            var pool = importedConfig.pool(named: Self.poolName(forSection: backend.name))
        else { return nil }
        let address = HAProxyServer(server, common: []).address
        pool.name = NameSanitizer.sanitize("\(pool.name)-\(name)")
        let original: Setting? = pool.settings["backends"]?.elements.first { $0.settings["address"]?.text == address }
        let entries: [Settings.Entry] = (original?.settings.entries ?? []).filter {
            $0.key == "address" || $0.key.hasPrefix("check_")
        }
        pool.settings["backends"] = [entries.count > 1 ? .mapping(Settings(entries: entries)) : .text(address)]
        pool.comments = []
        importedConfig.pools[importedConfig.findOrAddPool(named: pool.name)] = pool
        return pool.name
    }

    // MARK: Listener settings

    private func readListenerSettings(
        of listener: inout ImportedConfig.Listener,
        _ section: HAProxySection,
        _ bind: HAProxyBind
    ) {
        listener.settings.addMissingEntries(from: directlyMappedSettings(for: .listener, in: section))
        readClientTimeouts(section, &listener)
        if listener.kind == .http {
            readTrustedProxies(of: &listener, section)
            listener.settings.addMissingEntries(from: responseSettings(section.lines))
        }
        if let limit = bind.options["maxconn"]?.first, Int(limit) ?? 0 > 0 {
            listener.settings["max_connections"] = .text(limit)
        }
        let header = section.lines.first { $0.words.starts(with: ["tcp-request", "connection", "expect-proxy"]) }
        header?.receipt.consume()
        if let header,
            case .condition(let condition) = ruleTranslator(section).conditionParser.condition(of: header).simplified,
            condition.subject == .client, !condition.isNegated
        {
            listener.settings["accept_proxy"] = .list(condition.patterns.map { .text($0.text) })
        } else if bind.valuelessOptions.contains("accept-proxy") || header != nil {
            listener.settings["accept_proxy"] = ImportedConfig.privateNetworks
        }
        if bind.usesTLS { readTLSSettings(of: &listener, section, bind) }
    }

    private func readTLSSettings(
        of listener: inout ImportedConfig.Listener,
        _ section: HAProxySection,
        _ bind: HAProxyBind
    ) {
        if listener.kind == .http, section.lines.contains(where: bind.isRepeatedForQUIC) {
            listener.settings["http3"] = "true"
        }
        let listed: [String] = bind.options["crt-list", default: []].flatMap { readLines(of: $0) ?? [] }
        let names: [String] =
            bind.options["default-crt", default: []] + bind.options["crt", default: []]
            + listed.map { String($0.prefix { !$0.isWhitespace }) }
        listener.settings["tls.certificates"] = .list(names.flatMap(certificates))
        if listed.contains(where: { $0.split(whereSeparator: \.isWhitespace).count > 1 }) {
            diagnostics.add(
                .changed,
                "crt-list",
                at: section.position,
                "its options and SNI filters are ignored: Apus selects a certificate by the names in it"
            )
        }
        if bind.valuelessOptions.contains("strict-sni") { listener.settings["tls.strict_sni"] = "true" }
        let words =
            (globalSection.lastLine(withKeyword: "ssl-default-bind-options")?.arguments ?? []) + bind.valuelessOptions
        let requiresTLS13 =
            (bind.options["ssl-min-ver"]?.last ?? words.drop { $0 != "ssl-min-ver" }.dropFirst().first) == "TLSv1.3"
            || !Set(words).isDisjoint(with: ["force-tlsv13", "no-tlsv12"])
        if requiresTLS13 { listener.settings["tls.minimum_version"] = "1.3" }
        if listener.kind == .tcp, let names = bind.options["alpn"]?.last {
            listener.settings["tls.alpn"] = .list(names.split(separator: ",").map { .text(String($0)) })
        }
        let caFiles = bind.options["ca-file"] ?? bind.options["ca-verify-file"]
        if let caFile = caFiles?.first, let mode = bind.options["verify"]?.first, mode != "none" {
            listener.settings["tls.client_certificates.ca"] = .text(
                resolvePath(caFile, baseDirectoryKeyword: "ca-base")
            )
            if let lists = bind.options["crl-file"]?.first {
                listener.settings["tls.client_certificates.crl"] = .text(
                    resolvePath(lists, baseDirectoryKeyword: "ca-base")
                )
            }
            if mode == "optional" { listener.settings["tls.client_certificates.mode"] = "optional" }
        }
    }
}
