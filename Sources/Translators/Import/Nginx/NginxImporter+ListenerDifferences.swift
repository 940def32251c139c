// nginx applies some directives per server or location, whereas Apus has one value per listener.

extension NginxImporter {
    private static let listenerWideDirectives: [(name: String, effect: String)] = [
        ("set_real_ip_from", "access rules may see another client IP"),
        ("real_ip_header", "access rules may see another client IP"),
        ("keepalive_timeout", "connections may close at another time"),
        ("keepalive_time", "connections may close at another time"),
        ("keepalive_requests", "connections may close at another time"),
    ]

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
        let comments: [String] = Self.listenerWideDirectives.compactMap { name, effect in
            guard block.name == "server" || directives.contains(where: { $0.name == name }),
                Set(scope.allDirectives(name).map(\.text)) != Set(defaultServer.allDirectives(name).map(\.text))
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
