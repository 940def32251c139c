import ApusConfiguration

/// What some objects add: one Ingress, all of Gateway API, or those that the node's own configuration names.
struct Contribution: Sendable {
    var parts: [ConfigurationPart] = []
    var faults: [PartFault] = []
    /// What the pools need the backends of.
    var ports: [ServicePort] = []
}

/// What all objects add; a copy costs little, and shares all that later changes do not concern.
struct Translation: Sendable {
    /// A port, and how often pools need it.
    struct PortUse: Equatable, Sendable {
        let port: ServicePort
        var count = 0
    }

    /// What has to be kept of a contribution, to take it back.
    struct Receipt: Sendable {
        fileprivate var origins: [String] = []
        fileprivate var ports: [ServicePort] = []

        /// That of none.
        init() {}
    }

    /// Where the faults of a contribution stand among all.
    enum Rank: Comparable, Sendable {
        case operators
        case ingress(PartAge)
        case gateways
    }

    private struct RankedFaults: Equatable, Sendable {
        let rank: Rank
        let faults: [PartFault]
    }

    /// By the names of their lists.
    private(set) var ports = ShardedTable<PortUse>()
    /// Keys of the Ingresses that are served, each by itself.
    var served = ShardedTable<String>()
    /// The statuses of the objects of Gateway API, and the changes of the Gateways' Services.
    var writes: [any PendingWrite] = []
    private var parts = PartTable()
    /// By the name of the contribution.
    private var faults = ShardedTable<RankedFaults>()
    /// Nil after a change of these.
    private var listedFaults: [PartFault]?

    /// Puts a contribution in the place of the one that had this name; an empty one stands for none.
    ///
    /// `old`: The receipt of that one, which becomes that of the new one.
    mutating func replace(_ old: inout Receipt, by new: Contribution, named name: String, rank: Rank) {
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
        let ranked = new.faults.isEmpty ? nil : RankedFaults(rank: rank, faults: new.faults)
        if ranked != faults[name] { (faults[name], listedFaults) = (ranked, nil) }
        (old.origins, old.ports) = (new.parts.map(\.origin), new.ports)
    }

    /// Lists the faults, after the last of some changes.
    mutating func finish() { listedFaults = listedFaults ?? faults.sorted { $0.rank < $1.rank }.flatMap(\.faults) }

    /// As of the last ``finish()``.
    var state: SourceState {
        var state = SourceState(faults: listedFaults ?? [])
        state.parts = parts
        return state
    }
}
