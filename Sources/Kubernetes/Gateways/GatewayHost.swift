/// The host of a Gateway's listener or of a route: a name, `*.` and a domain, or none, which stands for all.
struct GatewayHost: Hashable, Comparable, Sendable {
    /// Empty for all hosts.
    let text: String

    init(_ text: String?) { self.text = text ?? "" }

    var isAll: Bool { text.isEmpty }

    /// Whether all that another one stands for is among its names.
    func covers(_ other: Self) -> Bool {
        isAll || self == other || text.hasPrefix("*.") && other.text.hasSuffix(text.dropFirst())
    }

    /// The names that both stand for; nil where there are none.
    func common(with other: Self) -> Self? { covers(other) ? other : other.covers(self) ? self : nil }

    static func < (one: Self, other: Self) -> Bool { one.text < other.text }
}
