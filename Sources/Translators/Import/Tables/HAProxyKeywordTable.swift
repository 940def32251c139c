import ConfigurationReader

/// Specifies how each HAProxy configuration keyword is imported.
enum HAProxyKeywordTable {
    /// The first words of two-word keywords.
    static let twoWordKeywordPrefixes: Set<String> = [
        "option", "timeout", "http-request", "http-response", "http-after-response", "tcp-request", "tcp-response",
        "stats",
        "http-check", "tcp-check", "compression", "stick",
    ]

    /// The import rule for a keyword such as `timeout server`, or nil if the keyword is unknown.
    static func rule(for name: String) -> DirectiveImportRule? {
        if let rule = rulesByKeyword[name] { return rule }
        return rulesByKeywordPrefix.first { name.hasPrefix($0.0) }?.1
    }

    /// The import rule for a line of a proxy section, where unknown keywords, actions and filters may control access.
    static func proxyRule(for line: HAProxyLine) -> DirectiveImportRule? {
        guard let rule = rule(for: line.keyword)?.resolved(forArguments: line.arguments) else {
            return AccessControlNames.rule(for: line.keyword)
        }
        if case .denied = rule { return rule }
        let action: String = String(line.arguments.first?.prefix { $0 != "(" } ?? "")
        return switch (line.words[0], action) {
        case ("tcp-request", "reject"): rule
        case ("tcp-request", "use-service"), ("tcp-response", "close"), ("tcp-response", "silent-drop"):
            .denied(AccessControlNames.advice)
        case ("tcp-request", _), ("tcp-response", _), ("filter", _): AccessControlNames.rule(for: action) ?? rule
        default: rule
        }
    }

    /// The import rule for each HAProxy keyword that is matched in full rather than by prefix.
    static let rulesByKeyword: [String: DirectiveImportRule] = Dictionary(
        uniqueKeysWithValues: handledKeywords.map { ($0, .handled) }
    )
    .merging(directlyMappedKeywordRules) { $1 }
    .merging(unneededKeywordRules) { $1 }
    .merging(unsupportedKeywordRules) { $1 }

    /// Keywords that have dedicated import code.
    private static let handledKeywords = [
        "acl", "bind", "server", "default-server", "server-template", "use_backend", "default_backend", "mode",
        "use-server", "disabled",
        "balance", "hash-type", "hash-balance-factor",
        "cookie", "redirect", "block", "monitor", "monitor-uri", "monitor-net", "stick-table", "log",
        "log-format", "hard-stop-after", "retry-on", "from", "errorfile", "compression algo", "compression type",
        "ca-base",
        "crt-base",
        "http-request", "http-request deny", "http-request reject", "http-request silent-drop", "http-request tarpit",
        "http-request allow", "http-request cache-use", "http-response cache-store", "http-request auth",
        "http-request redirect", "http-request return",
        "http-request set-header",
        "http-request add-header", "http-request del-header", "http-request replace-header",
        "http-request replace-value",
        "http-request set-path", "http-request replace-path", "http-request set-uri", "http-request replace-uri",
        "http-request set-pathq", "http-request replace-pathq", "http-request set-query", "http-request del-query",
        "http-request use-service", "http-request set-var", "http-request set-src", "http-request track-sc",
        "http-request track-sc0", "http-request track-sc1", "http-request track-sc2",
        "http-response set-header", "http-response add-header", "http-response del-header",
        "http-response replace-header",
        "http-response replace-value", "http-response set-status",
        "http-after-response set-header", "http-after-response add-header", "http-after-response del-header",
        "http-after-response replace-header", "http-after-response replace-value", "http-after-response set-status",
        "tcp-request inspect-delay", "no", "tcp-request connection", "tcp-request content", "tcp-request session",
        "option httpchk", "option tcp-check", "option redis-check", "option forwardfor", "option httplog",
        "option tcplog",
        "option allbackups", "http-check send", "http-check expect", "tcp-check send", "tcp-check expect",
        "tcp-check send-binary", "timeout check", "timeout client", "clitimeout", "timeout http-request",
        "timeout http-keep-alive",
        "option mysql-check", "option pgsql-check", "option smtpchk", "option ldap-check", "option external-check",
        "http-check connect", "tcp-check connect", "tcp-check send-lf", "tcp-check send-binary-lf", "source",
        "stick on", "stick match", "stick store-request", "stick store-response",
        "rspadd", "reqadd", "rspdel", "rspidel", "reqdel", "reqidel", "reqrep", "reqirep",
        "stats enable", "stats uri", "redispatch", "option http-use-htx", "prealloc-fd", "http-check disable-on-404",
    ]

    /// Keywords that map directly to an Apus key.
    private static let directlyMappedKeywordRules: [String: DirectiveImportRule] = [
        "maxconn": .mappedKey(.listener, "max_connections", .integer),
        "timeout connect": .mappedKey(.pool, "timeouts.connect", .haproxyDuration),
        "contimeout": .mappedKey(.pool, "timeouts.connect", .haproxyDuration),
        "srvtimeout": .mappedKey(.pool, "timeouts", durationConverter(forKey: "response", andKey: "idle")),
        "timeout server": .mappedKey(.pool, "timeouts", durationConverter(forKey: "response", andKey: "idle")),
        "timeout tunnel": .mappedKey(.pool, "timeouts.tunnel", .haproxyDuration),
        "option http-buffer-request": .mappedKey(.pool, "request_buffering", .constant("true")),
        "option abortonclose": .mappedKey(.pool, "abort_on_close", .constant("true")),
        "timeout queue": .mappedKey(.pool, "queue.timeout", .haproxyDuration),
        "http-reuse": .handled,
        "retries": .mappedKey(
            .pool,
            "retries",
            DirectiveValueConverter { words in
                // HAProxy's `retries` excludes the first attempt, whereas `attempts` in Apus includes it. Omit three
                // retries, the default in both.
                guard let count = words.first.flatMap(Int.init), count != 3 else { return nil }
                return count == 0
                    ? "off"
                    : ["attempts": .text("\(min(count, DirectiveValueConverter.maxAttemptsPerRequest - 1) + 1)")]
            }
        ),
    ]

    private static func durationConverter(forKey firstKey: String, andKey secondKey: String) -> DirectiveValueConverter
    {
        DirectiveValueConverter { words in
            let timeout: Setting = DirectiveValueConverter.haproxyDuration.convert(words) ?? UnitConverter.maxTimeout
            return [firstKey: timeout, secondKey: timeout]
        }
    }
}
