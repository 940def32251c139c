import Base
import ConfigurationReader

// nginx applies some directives per server or location, whereas Apus has one value per listener.

extension NginxImporter {
    private static let listenerWideDirectives: [(name: String, effect: String)] = [
        ("set_real_ip_from", "logs, limits and backends may see another client IP"),
        ("real_ip_header", "logs, limits and backends may see another client IP"),
        ("real_ip_recursive", "logs, limits and backends may see another client IP"),
        ("keepalive_timeout", "connections may close at another time"),
        ("keepalive_time", "connections may close at another time"),
        ("keepalive_requests", "connections may close at another time"),
    ]

    /// Whether the listener takes the client IP from the same source as nginx did in a server and all its locations.
    func keepsClientIP(
        in block: NginxDirective,
        enclosedBy outer: NginxScope,
        defaultServer: NginxScope,
        usesProxyProtocol: Bool
    ) -> Bool {
        guard !outer.occurrences("set_real_ip_from").isEmpty else { return !usesProxyProtocol }
        let scope: NginxScope = outer.entering(block.block ?? [])
        guard let networks = scope.realIPNetworks, networks == defaultServer.realIPNetworks else { return false }
        let header: String =
            usesProxyProtocol ? "proxy_protocol" : scope.hasCustomRealIPHeader ? scope.realIPHeader : "x-forwarded-for"
        let hasSameHeader: Bool =
            scope.realIPHeader == header && defaultServer.realIPHeader == header
            && (header != "x-forwarded-for"
                || scope.isOn("real_ip_recursive") == defaultServer.isOn("real_ip_recursive"))
        return (networks.isEmpty ? !usesProxyProtocol : hasSameHeader)
            && (block.block ?? []).filter { $0.name == "location" }.allSatisfy {
                keepsClientIP(
                    in: $0,
                    enclosedBy: scope,
                    defaultServer: defaultServer,
                    usesProxyProtocol: usesProxyProtocol
                )
            }
    }

    /// Closes the routes of a server that test the client IP.
    func closingAddressRules(in steps: [RoutingTreeNode], of server: NginxDirective, _ scope: NginxScope)
        -> [RoutingTreeNode]
    {
        var maps: [String: Settings] = generatedMaps.mapsByName
        for (variable, map) in scope.mapsByVariable { maps[NginxMapTranslator.mapName(of: variable)] = map }
        let advice: String =
            "address rules would see another client IP: give all servers on this address the same set_real_ip_from networks, "
            + "real_ip_recursive and real_ip_header (proxy_protocol if 'listen' has it), and import again"
        return steps.map {
            $0.closingAddressRules(maps: maps) { diagnostics.add(.denied, server.text, at: server.position, advice) }
        }
    }

    /// Reports the listener-wide values of a server and its locations that differ from the default server's.
    ///
    /// Returns comments for the listener.
    func reportListenerSettingDifferences(
        in block: NginxDirective,
        enclosedBy outer: NginxScope,
        defaultServer: NginxScope
    ) -> [String] {
        let directives: [NginxDirective] = block.block ?? []
        let scope: NginxScope = outer.entering(directives)
        // A repetition of a value that the listener already has takes effect too.
        for directive in directives where directive.isListenerOrNodeSetting {
            guard let used = defaultServer.peek(directive.name).last, used.receipt.isConsumed else { continue }
            if used.arguments == directive.arguments { directive.receipt.consume() }
        }
        let comments: [String] = Self.listenerWideDirectives.compactMap { name, effect in
            guard !outer.occurrences(name).isEmpty,
                block.name == "server" || directives.contains(where: { $0.name == name }),
                case let (own, used) = (scope.allDirectives(name), defaultServer.allDirectives(name)), own != used,
                Set(own.map(\.text)) != Set(used.map(\.text))
            else { return nil }
            let advice: String =
                "Apus applies the default server's value to this \(block.name) too, so \(effect): use a separate listener"
            return diagnostics.add(.changed, name, at: block.position, advice)
        }
        return comments
            + directives.filter { $0.name == "location" }.flatMap {
                reportListenerSettingDifferences(in: $0, enclosedBy: scope, defaultServer: defaultServer)
            }
    }
}

extension NginxScope {
    var realIPHeader: String { lastDirective("real_ip_header")?.firstArgument.lowercased() ?? "x-real-ip" }

    /// Whether the client IP comes from a header that needs `client_ip_header`.
    var hasCustomRealIPHeader: Bool { !["x-forwarded-for", "proxy_protocol"].contains(realIPHeader) }

    /// The networks in `set_real_ip_from`, or nil if one is a hostname, which Apus does not accept.
    var realIPNetworks: Set<String>? {
        let all: [String] = allDirectives("set_real_ip_from").map(\.firstArgument)
        return all.allSatisfy { $0 == "unix:" || IPAddress(String($0.prefix { $0 != "/" })) != nil } ? Set(all) : nil
    }
}
