/// The result of choosing a backend for a request.
package enum BalancingAlgorithmResult: Sendable, Equatable {
    /// The backend with this index, whose in-flight counter already counts the request.
    ///
    /// The caller must call ``BackendSelectionTable/release(_:)`` once, on this table or a later one with the same ``BackendLoad``.
    case backend(Int)
    /// Backends could serve the request but all of them are at their `max_connections`: waiting may help.
    case full
    /// A backend has room, but this node has used its share of the limit, which grows with the next load reports.
    case awaitingShare
    /// No usable, untried backend is left, so waiting does not help.
    case none
}

/// How a pool chooses a backend for each request.
///
/// Distinguish the cases only in exhaustive switches, so that the compiler finds each place that a new one needs.
package enum BalancingAlgorithm: Sendable, Hashable, CaseIterable {
    /// Round robin in exact proportion to the weights.
    case roundRobin
    /// The backend with the lowest in-flight count relative to its weight.
    case leastConnections
    /// The less loaded of two weighted random choices.
    case random
    /// Hashes the key into a weighted table.
    ///
    /// This is cheap, but changing the backends remaps most keys.
    case ipHash
    /// Weighted rendezvous hashing.
    ///
    /// Adding, removing or reweighting a backend remaps only its share of the keys.
    case consistentHash
    /// Maglev hashing, which is equally fast for any number of backends and remaps slightly more keys.
    case maglev

    /// Whether the request's hash key determines the backend.
    package var isHashBased: Bool {
        switch self {
        case .ipHash, .consistentHash, .maglev: true
        case .roundRobin, .leastConnections, .random: false
        }
    }

    /// Whether every pick compares in-flight counts, and so may differ when it is repeated.
    package var comparesLoad: Bool {
        switch self {
        case .leastConnections, .random: true
        case .roundRobin, .ipHash, .consistentHash, .maglev: false
        }
    }

    /// Whether backends take turns by a ``RoundRobinSchedule``.
    var takesTurns: Bool {
        switch self {
        case .roundRobin: true
        case .leastConnections, .random, .ipHash, .consistentHash, .maglev: false
        }
    }

    /// Whether picks in a cluster follow the ``TargetTrafficShares``.
    var followsTargetShares: Bool {
        switch self {
        case .leastConnections: true
        case .roundRobin, .random, .ipHash, .consistentHash, .maglev: false
        }
    }

    /// Whether picks draw backends at random, which takes a ``WeightedSamplingAliasTable``.
    func draws(among weights: [Int]) -> Bool {
        switch self {
        case .random: true
        case .leastConnections: weights.min() != weights.max()
        case .roundRobin, .ipHash, .consistentHash, .maglev: false
        }
    }
}
