// Finds the lines that have an effect in HAProxy but that no translation consumed.

extension HAProxySection {
    /// The prefixes of keywords that apply to the whole file, are built into Apus, or have no effect until another line uses them.
    private static let dependentPrefixes: [String] = [
        "acl", "mode", "no", "log", "option httplog", "option tcplog", "option forwardfor", "ca-base", "crt-base",
        "hash-", "compression type", "stick store-request", "tcp-request inspect-delay", "stats ", "default-server",
        "redispatch", "option http-use-htx", "prealloc-fd", "ssl-load-", "http-reuse",
    ]
    /// The prefixes of actions that only store values for other rules.
    private static let storingActions: [String] = ["set-var", "unset-var", "track-sc", "sc-"]

    /// The lines and arguments to report, for the kinds of section that use the keyword table.
    var unread: [UnreadInput] {
        guard ["global", "frontend", "backend", "listen", ""].contains(kind) else { return [] }
        return lines.map { line in
            // The payload of a check may contain a password.
            let source: ImportedRoute.SourceDirective = ImportedRoute.SourceDirective(
                directive: line.keyword.contains("-check send") ? line.keyword : line.text,
                position: line.position
            )
            if !line.receipt.isConsumed, needsConsumer(line) { return UnreadInput(source: source) }
            let isRule: Bool = ["http-request", "http-response", "http-after-response"].contains(line.words[0])
            let name: String = isRule ? "http-*" + line.keyword.dropFirst(line.words[0].count) : line.keyword
            // These algorithms take their key as a second argument.
            let hasKey: Bool = name == "balance" && ["hash", "url_param"].contains(line.arguments.first)
            let arguments: [String] = ArgumentSyntax.haproxy[name, default: ArgumentSyntax()]
                .unread(
                    of: Array(line.arguments.dropFirst(hasKey ? 1 : 0)),
                    under: HAProxyKeywordTable.rule(for: line.keyword)
                )
            return UnreadInput(source: source, arguments: arguments)
        }
    }

    /// Whether ignoring a line may change the behavior of this section.
    private func needsConsumer(_ line: HAProxyLine) -> Bool {
        let keyword: String = line.keyword
        let storesValue: Bool = line.words.prefix(3).contains { Self.storingActions.contains(where: $0.hasPrefix) }
        if storesValue || Self.dependentPrefixes.contains(where: keyword.hasPrefix) { return false }
        let isOwn: Bool = nonInheritedLines?.contains(line) ?? true
        if keyword.contains("check") || keyword.hasSuffix("chk") {
            return isOwn && lines.contains { $0.keyword.contains("server") && $0.words.contains("check") }
        }
        if keyword.hasPrefix("error") || keyword == "http-error" {
            return listenerKind == .http && (isOwn || kind != "backend")
        }
        if ["compression", "timeout http-"].contains(where: keyword.hasPrefix) {
            return listenerKind == .http && (isOwn || keyword == "compression algo" && !line.words.contains("gzip"))
        }
        if case .mappedKey(.pool, _, _)? = HAProxyKeywordTable.rule(for: keyword) { return hasServers }
        // HAProxy applies a default only to the sections that can use it.
        return isOwn && (hasServers || !["balance", "cookie"].contains(keyword))
    }
}
