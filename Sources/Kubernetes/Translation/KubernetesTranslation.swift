import ApusConfiguration

/// The Apus configuration translated from one Ingress, from all Gateway API objects, or from the ConfigMap and default
/// certificate.
struct TranslatedConfig: Sendable {
    var fragments: [ConfigurationFragment] = []
    var diagnostics: [FragmentError] = []
    /// The Service ports whose endpoints the pools need.
    var ports: [ServicePort] = []
}

/// The Apus configuration translated from all Kubernetes objects.
///
/// Copies are cheap and share unchanged data.
struct KubernetesTranslation: Sendable {
    /// A Service port and its reference count.
    struct RefCountedServicePort: Equatable, Sendable {
        let port: ServicePort
        var count = 0
    }

    /// The fragments and ports that one ``TranslatedConfig`` contributed, so that they can be removed later.
    struct ContributionRecord: Sendable {
        fileprivate var origins: [String] = []
        fileprivate var ports: [ServicePort] = []

        /// Creates an empty record.
        init() {}
    }

    /// The order of diagnostics: global configuration first, then Ingresses by age, then Gateways.
    enum DiagnosticOrder: Comparable, Sendable {
        case operators
        case ingress(FragmentAge)
        case gateways
    }

    private struct RankedDiagnostics: Equatable, Sendable {
        let rank: DiagnosticOrder
        let diagnostics: [FragmentError]
    }

    /// The ports in use, by backend list name.
    private(set) var ports = ShardedTable<RefCountedServicePort>()
    /// The `namespace/name` of each served Ingress, stored as both key and value.
    var servedIngressKeys = ShardedTable<String>()
    /// Pending writes of Gateway API statuses and Gateway Services.
    var writes: [any PendingWrite] = []
    private var fragments = FragmentTable()
    /// The diagnostics of each ``TranslatedConfig``, by the name under which it was added.
    private var diagnostics = ShardedTable<RankedDiagnostics>()
    /// The cached, sorted errors.
    ///
    /// Nil after a change.
    private var sortedDiagnostics: [FragmentError]?

    /// Replaces the contribution with this name.
    ///
    /// An empty one removes it.
    ///
    /// `old`: The record of the previous contribution, which is updated in place.
    mutating func replace(
        _ old: inout ContributionRecord,
        by new: TranslatedConfig,
        named name: String,
        rank: DiagnosticOrder
    ) {
        let kept = Set(new.fragments.map(\.origin))
        for origin in old.origins where !kept.contains(origin) { fragments[origin] = nil }
        for fragment in new.fragments { fragments[fragment.origin] = fragment }
        var differences: [ServicePort: Int] = [:]
        for port in old.ports { differences[port, default: 0] -= 1 }
        for port in new.ports { differences[port, default: 0] += 1 }
        for (port, difference) in differences where difference != 0 {
            var use = ports[port.backendListName] ?? RefCountedServicePort(port: port)
            use.count += difference
            ports[port.backendListName] = use.count > 0 ? use : nil
        }
        let ranked = new.diagnostics.isEmpty ? nil : RankedDiagnostics(rank: rank, diagnostics: new.diagnostics)
        if ranked != diagnostics[name] { (diagnostics[name], sortedDiagnostics) = (ranked, nil) }
        (old.origins, old.ports) = (new.fragments.map(\.origin), new.ports)
    }

    /// Sorts the errors.
    ///
    /// Call this after a batch of changes.
    mutating func sortDiagnostics() {
        sortedDiagnostics = sortedDiagnostics ?? diagnostics.sorted { $0.rank < $1.rank }.flatMap(\.diagnostics)
    }

    /// The current fragments, with the errors as of the last call to ``sortDiagnostics()``.
    var state: SourceState {
        var state = SourceState(diagnostics: sortedDiagnostics ?? [])
        state.fragments = fragments
        return state
    }
}
