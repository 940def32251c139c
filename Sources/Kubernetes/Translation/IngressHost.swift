import Base

/// The Ingresses that name one host, canaries apart, and what they say of it together.
struct IngressHost: Sendable {
    /// That an Ingress names the host.
    struct Use: Comparable {
        let served: ServedIngress
        /// Whether it does so by an annotation, and not by a rule.
        let isAlias: Bool
        let hasTLS: Bool
        let hasRoot: Bool

        init(_ host: String, by served: ServedIngress, isAlias: Bool) {
            (self.served, self.isAlias, hasTLS) = (served, isAlias, served.tls(for: host) != nil)
            hasRoot = served.paths.contains { $0.host == (isAlias ? served.hosts[0] : host) && $0.isRoot }
        }

        /// A rule goes before an alias, however old that is.
        static func < (one: Self, other: Self) -> Bool {
            one.isAlias == other.isAlias ? one.served.isOlder(than: other.served) : other.isAlias
        }
    }

    /// What holds for the whole host.
    struct Summary: Equatable {
        /// The first use that is allowed; nil where none is.
        var first: Use?
        /// The namespace that alone may say what holds for the whole host: that of the first use, or of a wildcard that keeps it.
        var owner: String?
        /// The oldest Ingresses there with `tls` for it, with a restriction of it that cannot be applied, and with a `defaultBackend`.
        var secured: ServedIngress?
        var closed: ServedIngress?
        var fallback: ServedIngress?
        /// The namespaces of the Ingresses that make its paths expressions.
        var expressionUsers: Set<String> = []
        var hasRoot = false

        /// As much of it as matters to one Ingress, so that few are translated again when it changes.
        func facts(for served: ServedIngress, hasTLS: Bool) -> HostFacts {
            HostFacts(
                isFirst: first?.served.key == served.key,
                ownerOfTLS: hasTLS && owner != served.namespace ? owner : nil,
                isSecured: secured != nil,
                hasCertificate: secured?.key == served.key,
                closer: closed?.key,
                hasFallback: fallback != nil,
                isFallback: fallback?.key == served.key,
                hasExpressions: !expressionUsers.isEmpty,
                hasOwnExpressions: expressionUsers.contains(served.namespace),
                hasRoot: hasRoot
            )
        }
    }

    /// In their order.
    private(set) var uses: [Use] = []
    /// As of the last ``summarize(isExclusive:wildcard:)``.
    private(set) var summary = Summary()

    mutating func insert(_ use: Use) { uses.insert(use, at: uses.partitionPoint { use < $0 }) }

    /// Removes a use that is there.
    mutating func remove(_ use: Use) { uses.remove(at: uses.partitionPoint { use <= $0 }) }

    /// Brings the summary up to date.
    ///
    /// `isExclusive`: Whether one namespace keeps the host to itself. `wildcard`: The first use of the wildcard above it.
    mutating func summarize(isExclusive: Bool, wildcard: Use?) {
        var summary = Summary()
        if isExclusive, let wildcard, let first = uses.first, wildcard < first {
            summary.owner = wildcard.served.namespace
        }
        for use in uses {
            guard !use.isAlias || summary.first == nil else { break }
            let served = use.served
            summary.owner = summary.owner ?? served.namespace
            if summary.owner == served.namespace {
                summary.first = summary.first ?? use
                if use.hasTLS { summary.secured = summary.secured ?? served }
                if served.closesHosts { summary.closed = summary.closed ?? served }
                if served.hasDefaultBackend { summary.fallback = summary.fallback ?? served }
            } else if isExclusive {
                continue
            }
            if served.usesExpressions { summary.expressionUsers.insert(served.namespace) }
            summary.hasRoot = summary.hasRoot || use.hasRoot
        }
        self.summary = summary
    }
}

/// What one Ingress has to know of a host that it shares with others.
struct HostFacts: Equatable, Sendable {
    /// Whether it is the oldest of them.
    var isFirst: Bool
    /// The other namespace that had the host first, so that its own `tls` does not count; nil for none.
    var ownerOfTLS: String?
    /// Whether any has `tls` for it, and whether that of this one counts.
    var isSecured: Bool
    var hasCertificate: Bool
    /// The key of an Ingress whose restriction of the whole host cannot be applied.
    var closer: String?
    /// Whether any has a `defaultBackend`, and whether that of this one counts.
    var hasFallback: Bool
    var isFallback: Bool
    /// Whether any makes its paths expressions, and whether one of its own namespace does.
    var hasExpressions: Bool
    var hasOwnExpressions: Bool
    /// Whether a path takes all its requests.
    var hasRoot: Bool
}
