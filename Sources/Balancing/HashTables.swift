/// The precomputed lookup tables of a hash algorithm.
///
/// Empty for other algorithms.
struct HashTables: Sendable {
    /// Maps a key's hash to a position in the ``HashBackendList``.
    let mapping: Mapping
    private let backendList: HashBackendList?
    /// The configured index of each backend in the ``HashBackendList``.
    let configuredIndices: [UInt32]
    /// The name hash of each backend in the ``HashBackendList``, for rendezvous hashing.
    let nameHashes: [UInt64]

    enum Mapping: Sendable {
        case empty
        case alias(AliasTable)
        case rendezvous(RendezvousTable)
        case maglev(MaglevTable)
    }

    /// Builds the tables for `algorithm`, reusing `previous` if names and weights are unchanged.
    init(_ algorithm: BalancingAlgorithm, _ backends: [PickTable.Backend], previous: HashTables?) {
        guard algorithm.isHashBased else {
            (mapping, backendList, configuredIndices, nameHashes) = (.empty, nil, [], [])
            return
        }
        let (backendList, indices) = HashBackendList.make(backends)
        self.backendList = backendList
        configuredIndices = indices
        nameHashes = backendList.entries.map { XXH64.hash($0.name) }
        let kept = previous?.backendList == backendList ? previous?.mapping : nil
        mapping =
            switch (algorithm, kept) {
            case (.ipHash, .alias(let table)): .alias(table)
            case (.ipHash, _): .alias(AliasTable(weights: backendList.weights))
            case (.consistentHash, .rendezvous(let table)): .rendezvous(table)
            case (.consistentHash, _): .rendezvous(RendezvousTable(backendList, names: nameHashes))
            case (.maglev, .maglev(let table)): .maglev(table)
            default: .maglev(MaglevTable(backendList))
            }
    }
}
