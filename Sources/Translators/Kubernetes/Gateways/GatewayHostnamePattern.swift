/// The hostname of a Gateway listener or route: exact, wildcard, or empty to match all hosts.
struct GatewayHostnamePattern: Hashable, Comparable, Sendable {
    /// The hostname, such as `*.example.com`, or an empty string to match all hosts.
    let hostname: String

    init(_ text: String?) { self.hostname = text ?? "" }

    var matchesAllHosts: Bool { hostname.isEmpty }

    /// Whether this hostname matches every host that `other` matches.
    func covers(_ other: Self) -> Bool {
        matchesAllHosts || self == other || hostname.hasPrefix("*.") && other.hostname.hasSuffix(hostname.dropFirst())
    }

    /// The hostname pattern that matches only hosts common to both patterns, or nil if they do not overlap.
    func intersection(with other: Self) -> Self? { covers(other) ? other : other.covers(self) ? self : nil }

    static func < (one: Self, other: Self) -> Bool { one.hostname < other.hostname }
}
