/// The precomputed lookup tables of a hash algorithm.
///
/// Empty for other algorithms.
struct ConsistentHashTables: Sendable {
    /// Maps a key's hash to a position in the ``ConsistentHashBackendList``.
    let mapping: Mapping
    private let backendList: ConsistentHashBackendList?
    /// The configured index of each backend in the ``ConsistentHashBackendList``.
    let configuredBackendIndices: [UInt32]
    /// The name hash of each backend in the ``ConsistentHashBackendList``, for rendezvous hashing.
    let backendNameHashes: [UInt64]

    enum Mapping: Sendable {
        case empty
        case alias(WeightedSamplingAliasTable)
        case rendezvous(RendezvousTable)
        case maglev(MaglevTable)
    }

    /// Builds the tables for `algorithm`, reusing `previous` if names and weights are unchanged.
    init(_ algorithm: BalancingAlgorithm, _ backends: [BackendSelectionTable.Backend], previous: ConsistentHashTables?)
    {
        guard algorithm.isHashBased else {
            (mapping, backendList, configuredBackendIndices, backendNameHashes) = (.empty, nil, [], [])
            return
        }
        let (backendList, indices) = ConsistentHashBackendList.make(backends)
        self.backendList = backendList
        configuredBackendIndices = indices
        backendNameHashes = backendList.entries.map { XXH64.hash($0.name) }
        let kept = previous?.backendList == backendList ? previous?.mapping : nil
        mapping =
            switch (algorithm, kept) {
            case (.ipHash, .alias(let table)): .alias(table)
            case (.ipHash, _): .alias(WeightedSamplingAliasTable(weights: backendList.weights))
            case (.consistentHash, .rendezvous(let table)): .rendezvous(table)
            case (.consistentHash, _): .rendezvous(RendezvousTable(backendList, nameHashes: backendNameHashes))
            case (.maglev, .maglev(let table)): .maglev(table)
            case (.maglev, _): .maglev(MaglevTable(backendList))
            case (.roundRobin, _), (.leastConnections, _), (.random, _): .empty
            }
    }
}
