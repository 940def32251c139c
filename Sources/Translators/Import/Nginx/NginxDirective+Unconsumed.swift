// Finds the directives that have an effect in nginx but that no translation consumed.

extension [NginxDirective] {
    /// The directives and arguments to report in this block and its nested blocks.
    ///
    /// `owner` is the directive that has the block.
    func unread(in owner: NginxDirective? = nil) -> [UnreadInput] {
        let all: [NginxDirective] = self + flatMap(\.descendants) + [owner].compactMap(\.self)
        let used: Set<String> = Set(all.filter(\.receipt.isConsumed).map(\.name))
        return flatMap { directive -> [UnreadInput] in
            var arguments: UnreadInput = UnreadInput(source: directive.origin, arguments: directive.unreadArguments)
            if directive.name == "access_log", directive.arguments.contains(where: { $0.hasPrefix("if=") }) {
                arguments.remedy = "select the lines with match in log.access.outputs"
            }
            if ["server", "location", "if", "limit_except", "upstream"].contains(directive.name) {
                return [arguments] + (directive.block?.unread(in: directive) ?? [])
            }
            let isUnread: Bool = !directive.receipt.isConsumed && directive.needsConsumer(inBlockThatUses: used)
            return [arguments] + (isUnread ? [UnreadInput(source: directive.origin)] : [])
        }
    }
}

extension NginxDirective {
    /// Directives that the importer reads by walking every block, rather than by looking them up in a scope.
    private static let walkedNames: Set<String> = NginxImporter.contentHandlerDirectives.union([
        "listen", "server_name", "set", "rewrite", "return", "break", "allow", "deny", "try_files", "access_log",
        "resolver",
    ])
    /// The prefixes of definitions and options that have no effect until another directive uses them.
    private static let dependentPrefixes: [String] = [
        "map", "geo", "split_clients", "match", "log_format", "valid_referers", "internal", "satisfy", "real_ip_",
        "auth_basic_", "auth_jwt_", "auth_request_", "limit_req_", "limit_conn_", "gzip_", "ssl", "proxy_ssl_",
        "grpc_ssl_",
        "root", "alias", "index", "autoindex", "types", "default_type", "etag", "zstd_static", "charset_", "http2",
        "ntlm", "proxy_cache_", "proxy_no_cache", "fastcgi_cache_", "fastcgi_no_cache", "fastcgi_index",
        "fastcgi_split_path_info",
    ]

    fileprivate var unreadArguments: [String] {
        let name: String = NginxDirectiveTable.proxyTwin(of: name) ?? name
        return ArgumentSyntax.nginx[name, default: ArgumentSyntax()].unread(
            of: arguments,
            under: NginxDirectiveTable.rulesByDirective[name] ?? NginxDirectiveTable.upstreamRules[name]
        )
    }

    /// Whether the directive sets a value that routes cannot override in Apus.
    var isListenerOrNodeSetting: Bool {
        switch NginxDirectiveTable.rulesByDirective[name] {
        case .mappedKey(.listener, _, _), .mappedKey(.topLevel, _, _): true
        default: name == "ssl_protocols" && arguments == ["TLSv1.3"]
        }
    }

    /// Whether ignoring the directive may change behavior, given the names that were consumed in its block.
    fileprivate func needsConsumer(inBlockThatUses used: Set<String>) -> Bool {
        if name == "error_log", arguments.count == 1 { return false }
        if isListenerOrNodeSetting { return name != "ssl_protocols" || used.contains("ssl_certificate") }
        if Self.walkedNames.contains(name) || Self.dependentPrefixes.contains(where: name.hasPrefix) { return false }
        if case .unneeded? = NginxDirectiveTable.rule(for: name)?.resolved(forArguments: arguments) { return false }
        guard arguments != ["off"] else { return false }
        // A block without a handler is closed, unreachable or has a fixed response. Static files consume their
        // location or root.
        return switch name.prefix(while: { $0 != "_" }) {
        case "proxy": used.contains("proxy_pass")
        case "grpc": used.contains("grpc_pass")
        case "fastcgi": used.contains("fastcgi_pass")
        case "client": !used.isDisjoint(with: ["proxy_pass", "grpc_pass", "fastcgi_pass"])
        default: !used.isDisjoint(with: ["proxy_pass", "grpc_pass", "fastcgi_pass", "location", "root"])
        }
    }
}
