import ApusConfiguration

// Imports the `stream` block (TCP and UDP proxying).

extension NginxImporter {
    /// Imports the servers of an nginx `stream` block as TCP and UDP listeners.
    func readStreamBlock(_ block: [NginxDirective]) {
        importedConfig.comments += reportUnsupportedDirectives(block)
        var scope = NginxScope(enclosingBlocks: [block], generatedMaps: generatedMaps)
        scope.defineVariables(block)
        let upstreams = poolNamesByUpstream
        for upstream in block where upstream.name == "upstream" { readUpstream(upstream, scope) }
        for server in block where server.name == "server" {
            let comments = reportUnsupportedDirectives(server.block ?? [])
            let inner = scope.entering(server.block ?? [])
            for listen in Self.listenDirectives(server) { readStreamServer(listen, in: inner, comments) }
        }
        self.poolNamesByUpstream = upstreams
    }

    private func readStreamServer(_ listen: NginxListen, in scope: NginxScope, _ comments: [String]) {
        let kind = listen.isUDP ? ImportedConfig.ListenerProtocol.udp : .tcp
        let name = listen.port.map { "\(kind.rawValue)-\($0)" } ?? "unix"
        var listener = ImportedConfig.Listener(
            name: NameSanitizer.uniqueName(name, taken: importedConfig.listeners.map(\.name)),
            kind: kind,
            address: listen.address,
            comments: comments
        )
        listener.acceptsIPv4 = listen.acceptsIPv4
        listener.settings["timeouts.idle"] = scope.lastDirective("proxy_timeout").flatMap {
            DirectiveValueConverter.nginxDuration.convert($0.arguments)
        }
        if kind == .udp, let responses = scope.lastDirective("proxy_responses") {
            listener.settings["sessions.responses"] = .text(responses.firstArgument)
        }
        listener.settings["client_limit"] = clientLimitSetting(
            in: scope,
            limitUnit: kind == .udp ? "sessions" : "connections"
        )
        if listen.usesTLS { listener.settings["tls.certificates"] = .list(certificates(in: scope)) }
        if listen.usesProxyProtocol {
            let networks = scope.allDirectives("set_real_ip_from").map {
                Setting.text(CIDRNotation.clearingHostBits($0.firstArgument))
            }
            listener.settings["accept_proxy"] = .list(
                networks.isEmpty ? ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"] : networks
            )
        }
        var steps = denySteps(in: scope)
        for directive in scope.enclosingBlocks.last ?? [] where directive.name == "proxy_pass" {
            steps += scope.possibleExpansions(of: directive.firstArgument).map { possible in
                var target = NginxProxyPassTarget("tcp://" + possible.text, isGRPC: false)
                target?.usesTLS = scope.isOn("proxy_ssl")
                guard !possible.when.hasUnknownCondition, let target,
                    let pool = findOrCreatePool(for: target, in: scope)
                else {
                    diagnostics.add(
                        .notImported,
                        directive.text,
                        at: directive.position,
                        "unsupported target: list the backends in pools and add a route for each pool"
                    )
                    return .route(.constant(false), .responding(withStatus: 403))
                }
                // Remove the HTTP-only settings from a pool that serves TCP or UDP traffic.
                for key in ["request_buffering", "abort_on_close"] {
                    importedConfig.pools[importedConfig.findOrAddPool(named: pool)].settings[key] = nil
                }
                if scope.isOn("proxy_protocol"), kind == .tcp {
                    importedConfig.pools[importedConfig.findOrAddPool(named: pool)].settings["send_proxy"] = "v1"
                }
                return .route(possible.when, .proxying(toPool: pool))
            }
        }
        let info = ConditionExpression.ListenerInfo(usesTLS: listen.usesTLS, port: listen.port)
        listener.routes = RoutingTreeFlattener(listenerInfo: info, listenerProtocol: kind, diagnostics: diagnostics)
            .routes(
                of: steps
            )
        importedConfig.listeners.append(listener)
    }
}
