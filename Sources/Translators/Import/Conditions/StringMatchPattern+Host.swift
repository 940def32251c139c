import Base
import ConfigurationReader

extension StringMatchPattern {
    /// Adapts patterns that match the full `Host` header to `match.host`, which excludes the port.
    ///
    /// Exact names and suffixes that start with a dot match any port, unless they name one.
    static func hostMatchPatterns(fromHostHeaderPatterns patterns: [Self]) -> [Self] {
        func matchesAnyPort(_ pattern: Self) -> Bool {
            !pattern.hasPort && (pattern.kind == .exact || pattern.kind == .suffix && pattern.text.hasPrefix("."))
        }
        let names: Set<String> = Set(patterns.filter(matchesAnyPort).map { $0.text.lowercased() })
        return patterns.compactMap { pattern in
            if matchesAnyPort(pattern) { return pattern }
            // Drop a `host:port` pattern if the bare name is also listed, because that matches any port.
            let name: String = pattern.text.prefix { $0 != ":" }.lowercased()
            let isWholeName: Bool =
                [.exact, .prefix].contains(pattern.kind) || pattern.kind == .suffix && name.hasPrefix(".")
            if isWholeName, pattern.hasPort, names.contains(name) { return nil }
            return Self(kind: .whole, text: Self(kind: pattern.kind, text: pattern.text).regex)
        }
    }

    /// Whether the pattern includes a port.
    ///
    /// Colons in an IPv6 address do not count.
    private var hasPort: Bool { text.hasPrefix("[") ? text.contains("]:") : text.contains(":") }

    /// Converts a regex such as `^(.+\.)?example\.com$` to exact and suffix patterns.
    ///
    /// Other patterns are unchanged.
    var hostnamePatterns: [Self] {
        let form = compiledOnce(#/(?:\^?(\(\.[*+]\\\.\)\??|\.[*+]\\\.)|\^)((?:[A-Za-z0-9_-]|\\\.)+)\$/#)
        guard kind == .regexSearch, let parts = text.wholeMatch(of: form)?.output else { return [self] }
        let name = String(parts.2.replacing("\\", with: ""))
        let below = Self(kind: .suffix, text: "." + name)
        guard let start = parts.1 else { return [.exact(name)] }
        return start.hasSuffix("?") ? [.exact(name), below] : [below]
    }
}
