import ApusConfiguration

extension StringMatchPattern {
    /// Adapts patterns that match the full `Host` header to `match.host`, which excludes the port.
    ///
    /// Exact names and suffixes that start with a dot are kept, and are compared without the port.
    static func hostMatchPatterns(fromHostHeaderPatterns patterns: [Self]) -> [Self] {
        let names = Set(patterns.filter { $0.kind == .exact && !$0.hasPort }.map { $0.text.lowercased() })
        return patterns.compactMap { pattern in
            switch pattern.kind {
            case .exact where !pattern.hasPort: return pattern
            case .suffix where pattern.text.hasPrefix("."): return pattern
            // Drop a `host:port` pattern if the bare hostname is also listed, because that matches any port.
            case .exact, .prefix:
                let name = pattern.text.prefix { $0 != ":" }
                if pattern.hasPort, names.contains(name.lowercased()) { return nil }
            default: break
            }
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
        let form = #/(?:\^?(\(\.[*+]\\\.\)\??|\.[*+]\\\.)|\^)((?:[A-Za-z0-9_-]|\\\.)+)\$/#
        guard kind == .regexSearch, let parts = text.wholeMatch(of: form)?.output else { return [self] }
        let name = String(parts.2.replacing("\\", with: ""))
        let below = Self(kind: .suffix, text: "." + name)
        guard let start = parts.1 else { return [.exact(name)] }
        return start.hasSuffix("?") ? [.exact(name), below] : [below]
    }
}
