import ApusConfiguration

// Imports the `stream` block (TCP and UDP proxying).

extension NginxImporter {
    /// Imports the servers of an nginx `stream` block as TCP and UDP listeners.
    func readStreams(_ block: [NginxDirective]) {
        importedConfig.comments += reportUnsupportedDirectives(block)
        var scope = NginxScope(enclosingBlocks: [block], generatedMaps: generatedMaps)
        scope.defineVariables(block)
        let upstreams = poolNamesByUpstream
        for upstream in block where upstream.name == "upstream" { readUpstream(upstream, scope) }
        for server in block where server.name == "server" {
            let comments = reportUnsupportedDirectives(server.block ?? [])
            let inner = scope.entering(server.block ?? [])
            for listen in Self.listenDirectives(server) { readStream(listen, in: inner, comments) }
        }
        self.poolNamesByUpstream = upstreams
    }

    private func readStream(_ listen: NginxListen, in scope: NginxScope, _ comments: [String]) {
        let kind = listen.isUDP ? ImportedConfig.Kind.udp : .tcp
        let name = listen.port.map { "\(kind.rawValue)-\($0)" } ?? "unix"
        var listener = ImportedConfig.Listener(
            name: NameSanitizer.uniqueName(name, taken: importedConfig.listeners.map(\.name)),
            kind: kind,
            address: listen.address,
            comments: comments
        )
        listener.acceptsIPv4 = listen.acceptsIPv4
        listener.settings["timeouts.idle"] = scope.lastDirective("proxy_timeout").flatMap {
            ValueConversion.seconds.convert($0.arguments)
        }
        if kind == .udp, let responses = scope.lastDirective("proxy_responses") {
            listener.settings["sessions.responses"] = .text(responses.firstArgument)
        }
        listener.settings["client_limit"] = clientLimit(in: scope, of: kind == .udp ? "sessions" : "connections")
        if listen.usesTLS { listener.settings["tls.certificates"] = .list(certificates(in: scope)) }
        if listen.usesProxyProtocol {
            let networks = scope.allDirectives("set_real_ip_from").map {
                Setting.text(CIDRNotation.normalized($0.firstArgument))
            }
            listener.settings["accept_proxy"] = .list(
                networks.isEmpty ? ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"] : networks
            )
        }
        var steps = denySteps(in: scope)
        for directive in scope.enclosingBlocks.last ?? [] where directive.name == "proxy_pass" {
            steps += scope.possibleValues(directive.firstArgument).map { possible in
                var target = NginxTarget("tcp://" + possible.text, isGRPC: false)
                target?.usesTLS = scope.isOn("proxy_ssl")
                guard let target, let pool = pool(for: target, in: scope) else {
                    remarks.add(
                        .notImported,
                        directive.text,
                        at: directive.position,
                        "list the backends in pools and add a route for each pool"
                    )
                    return .route(.constant(false), .status(403))
                }
                // These settings apply only to HTTP.
                for key in ["request_buffering", "abort_on_close"] {
                    importedConfig.pools[importedConfig.findOrAddPool(named: pool)].settings[key] = nil
                }
                if scope.isOn("proxy_protocol"), kind == .tcp {
                    importedConfig.pools[importedConfig.findOrAddPool(named: pool)].settings["send_proxy"] = "v1"
                }
                return .route(possible.when, .pool(pool))
            }
        }
        let info = ConditionExpression.ListenerInfo(isSecure: listen.usesTLS, port: listen.port)
        listener.routes = RouteAssembler(listenerInfo: info, listenerProtocol: kind, remarks: remarks).routes(of: steps)
        importedConfig.listeners.append(listener)
    }
}
