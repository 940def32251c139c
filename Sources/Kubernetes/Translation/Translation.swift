import ApusConfiguration

/// The translated output of one Ingress, of all Gateway API objects, or of the operator's objects.
struct TranslatedConfig: Sendable {
    var parts: [ConfigurationFragment] = []
    var faults: [FragmentError] = []
    /// The Service ports whose endpoints the pools need.
    var ports: [ServicePort] = []
}

/// The combined output of all objects.
///
/// Copies are cheap and share unchanged data.
struct KubernetesTranslation: Sendable {
    /// A Service port and its reference count.
    struct PortUse: Equatable, Sendable {
        let port: ServicePort
        var count = 0
    }

    /// Records a contribution's entries, so that they can be removed later.
    struct Receipt: Sendable {
        fileprivate var origins: [String] = []
        fileprivate var ports: [ServicePort] = []

        /// Creates an empty receipt.
        init() {}
    }

    /// The sort order of a contribution's errors.
    enum Rank: Comparable, Sendable {
        case operators
        case ingress(FragmentAge)
        case gateways
    }

    private struct RankedDiagnostics: Equatable, Sendable {
        let rank: Rank
        let faults: [FragmentError]
    }

    /// The ports in use, by backend list name.
    private(set) var ports = ShardedTable<PortUse>()
    /// The keys of the served Ingresses, each mapped to itself.
    var served = ShardedTable<String>()
    /// Pending writes of Gateway API statuses and Gateway Services.
    var writes: [any PendingWrite] = []
    private var parts = FragmentTable()
    /// The errors by contribution name.
    private var faults = ShardedTable<RankedDiagnostics>()
    /// The cached, sorted errors.
    ///
    /// Nil after a change.
    private var listedFaults: [FragmentError]?

    /// Replaces the contribution with this name.
    ///
    /// An empty one removes it.
    ///
    /// `old`: The previous receipt, which is updated in place.
    mutating func replace(_ old: inout Receipt, by new: TranslatedConfig, named name: String, rank: Rank) {
        let kept = Set(new.parts.map(\.origin))
        for origin in old.origins where !kept.contains(origin) { parts[origin] = nil }
        for part in new.parts { parts[part.origin] = part }
        var differences: [ServicePort: Int] = [:]
        for port in old.ports { differences[port, default: 0] -= 1 }
        for port in new.ports { differences[port, default: 0] += 1 }
        for (port, difference) in differences where difference != 0 {
            var use = ports[port.name] ?? PortUse(port: port)
            use.count += difference
            ports[port.name] = use.count > 0 ? use : nil
        }
        let ranked = new.faults.isEmpty ? nil : RankedDiagnostics(rank: rank, faults: new.faults)
        if ranked != faults[name] { (faults[name], listedFaults) = (ranked, nil) }
        (old.origins, old.ports) = (new.parts.map(\.origin), new.ports)
    }

    /// Sorts the errors.
    ///
    /// Call this after a batch of changes.
    mutating func finish() { listedFaults = listedFaults ?? faults.sorted { $0.rank < $1.rank }.flatMap(\.faults) }

    /// As of the last ``finish()``.
    var state: SourceState {
        var state = SourceState(faults: listedFaults ?? [])
        state.parts = parts
        return state
    }
}
