/// A proxy whose configuration can be imported.
package enum ImportSourceFormat: String, Sendable, CaseIterable {
    case nginx
    case haproxy
    case envoy

    /// The product's name as it is spelled in messages, such as `HAProxy`.
    var displayName: String {
        switch self {
        case .nginx: "nginx"
        case .haproxy: "HAProxy"
        case .envoy: "Envoy"
        }
    }

    /// Words that begin a section in HAProxy's files.
    static let haproxySectionKeywords: Set<String> = [
        "global", "defaults", "frontend", "backend", "listen", "peers", "resolvers", "userlist", "mailers", "program",
        "cache", "http-errors", "ring", "log-forward", "fcgi-app", "crt-store", "traces", "log-profile", "acme",
    ]

    /// Detects which proxy a configuration file is for, from its first distinctive line.
    ///
    /// Returns nil if there is none.
    package static func detect(_ text: String) -> Self? {
        var hasName = false
        for line in text.lazyLines {
            let line = line.prefix { $0 != "#" }
            let words = line.split(whereSeparator: \.isWhitespace)
            guard let first = words.first, let last = words.last else { continue }
            let isBlock = last.hasSuffix("{") && !first.hasSuffix(":") && first != "{"
            let startsBlock: Bool = ["events{", "http{", "stream{", "server{"].contains { first.hasPrefix($0) }
            if last.hasSuffix(";") || isBlock || startsBlock
                || words.contains("{") && last == "}" && !first.hasSuffix(":") && !words.contains("if")
            {
                return .nginx
            }
            if haproxySectionKeywords.contains(String(first)), words.dropFirst().first != "=" { return .haproxy }
            // An nginx block's opening brace may be on the line after the directive name.
            if hasName, first == "{" { return .nginx }
            hasName = true
            if first.hasSuffix(":") || first == "-" || first.hasPrefix("{") && !first.hasPrefix("{{") || first == "---"
            {
                return .envoy
            }
        }
        return nil
    }
}
