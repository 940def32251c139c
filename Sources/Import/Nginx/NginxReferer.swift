import ApusConfiguration

/// Translates `valid_referers`.
enum NginxReferer {
    /// The condition that the Referer header is valid.
    static func validRefererCondition(in scope: NginxScope) -> ConditionExpression {
        let header = Condition.Subject.header("referer")
        let words = scope.allDirectives("valid_referers").flatMap(\.arguments)
        let servers = scope.allDirectives("server_name").flatMap(\.arguments)
        return .any(
            words.flatMap { word -> [ConditionExpression] in
                switch word {
                case "none": [.not(.condition(header, [.anything]))]
                // A proxy or firewall has replaced the URL with other text.
                case "blocked": [.condition(header, [Pattern(kind: .whole, text: "(?!(?i)https?://).*")])]
                case "server_names": servers.map { .condition(header, [urlPattern(on: $0)]) }
                default: [.condition(header, [urlPattern(on: word)])]
                }
            }
        )
    }

    /// The URL pattern for a server name, which may have a wildcard or a path, or be a regex.
    private static func urlPattern(on name: String) -> Pattern {
        let start = "(?i)https?://"
        if name.hasPrefix("~") {
            return Pattern(kind: .whole, text: "\(start).*(?:\(name.drop { "~*".contains($0) })).*")
        }
        let parts = name.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        var host = Pattern.escaped(parts[0].hasPrefix(".") ? String(parts[0].dropFirst()) : parts[0])
        host = host.replacing("\\*", with: "[^/:]+")
        if parts[0].hasPrefix(".") { host = "(?:[^/:]+\\.)?" + host }
        let path = parts.count == 2 ? "/" + Pattern.escaped(parts[1]) + ".*" : "(?:/.*)?"
        return Pattern(kind: .whole, text: "\(start)\(host)(?::[0-9]+)?\(path)")
    }
}
