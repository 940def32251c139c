// Finds the directives that have an effect in nginx but that no translation consumed.

extension [NginxDirective] {
    /// The directives and arguments to report in this block and its nested blocks.
    ///
    /// `owner` is the directive that has the block.
    func unread(in owner: NginxDirective? = nil) -> [UnreadInput] {
        lazy var used: Set<String> = Set(
            (withDescendants + [owner].compactMap(\.self)).filter(\.receipt.isConsumed).map(\.name)
        )
        var inputs: [UnreadInput] = []
        for directive in self {
            let arguments: [String] = directive.unreadArguments
            if !arguments.isEmpty {
                let isConditionalLog: Bool = directive.name == "access_log" && directive.option("if") != nil
                let remedy: String? = isConditionalLog ? "select the lines with match in log.access.outputs" : nil
                inputs.append(UnreadInput(source: directive.origin, arguments: arguments, remedy: remedy))
            }
            if NginxDirective.blockNames.contains(directive.name) {
                inputs += directive.block?.unread(in: directive) ?? []
            } else if !directive.receipt.isConsumed, directive.needsConsumer(inBlockThatUses: used) {
                inputs.append(UnreadInput(source: directive.origin))
            }
        }
        return inputs
    }
}

extension NginxDirective {
    fileprivate static let blockNames: Set<String> = ["server", "location", "if", "limit_except", "upstream"]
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
        let name: String = ArgumentSyntax.nginx[name] == nil ? NginxDirectiveTable.proxyTwin(of: name) ?? name : name
        return ArgumentSyntax.nginx[name, default: .oneArgument].unread(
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
    fileprivate func needsConsumer(inBlockThatUses names: @autoclosure () -> Set<String>) -> Bool {
        var used: Set<String> { names() }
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
