import ApusConfiguration
import ConfigurationReader

/// Translates `valid_referers`.
enum NginxRefererTranslator {
    /// The condition that the Referer header is valid.
    static func validRefererCondition(in scope: NginxScope) -> ConditionExpression {
        let header = RequestCondition.Subject.header("referer")
        let words = scope.allDirectives("valid_referers").flatMap(\.arguments)
        let servers = scope.allDirectives("server_name").flatMap(\.arguments)
        return .any(
            words.flatMap { word -> [ConditionExpression] in
                switch word {
                case "none": [.not(.condition(header, [.anything]))]
                // In `valid_referers`, `blocked` matches a Referer that a proxy or firewall has replaced with something
                // other than a URL.
                case "blocked": [.condition(header, [StringMatchPattern(kind: .whole, text: "(?!(?i)https?://).*")])]
                case "server_names": servers.map { .condition(header, [urlPattern(forServerName: $0)]) }
                default: [.condition(header, [urlPattern(forServerName: word)])]
                }
            }
        )
    }

    /// The URL pattern for a server name, which may have a wildcard or a path, or be a regex.
    private static func urlPattern(forServerName name: String) -> StringMatchPattern {
        let start = "(?i)https?://"
        if name.hasPrefix("~") {
            return StringMatchPattern(kind: .whole, text: "\(start).*(?:\(name.drop { "~*".contains($0) })).*")
        }
        let parts = name.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        var host = RegexEscaper.escaped(parts[0].hasPrefix(".") ? String(parts[0].dropFirst()) : parts[0])
        host = host.replacing("\\*", with: "[^/:]+")
        if parts[0].hasPrefix(".") { host = "(?:[^/:]+\\.)?" + host }
        let path = parts.count == 2 ? "/" + RegexEscaper.escaped(parts[1]) + ".*" : "(?:/.*)?"
        return StringMatchPattern(kind: .whole, text: "\(start)\(host)(?::[0-9]+)?\(path)")
    }
}
