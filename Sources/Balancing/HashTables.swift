/// The precomputed lookup tables of a hash algorithm.
///
/// Empty for other algorithms.
struct HashTables: Sendable {
    /// Maps a key's hash to a position in the ``HashBackendList``.
    let mapping: Mapping
    private let roster: HashBackendList?
    /// The configured index of each backend in the ``HashBackendList``.
    let rankIndices: [UInt32]
    /// The name hash of each backend in the ``HashBackendList``, for rendezvous hashing.
    let rankHashes: [UInt64]

    enum Mapping: Sendable {
        case nothing
        case alias(AliasTable)
        case rendezvous(RendezvousTable)
        case maglev(MaglevTable)
    }

    /// Builds the tables for `algorithm`, reusing `previous` if names and weights are unchanged.
    init(_ algorithm: BalancingAlgorithm, _ backends: [PickTable.Backend], previous: HashTables?) {
        guard algorithm.isHashBased else {
            (mapping, roster, rankIndices, rankHashes) = (.nothing, nil, [], [])
            return
        }
        let (roster, indices) = HashBackendList.make(backends)
        self.roster = roster
        rankIndices = indices
        rankHashes = roster.entries.map { XXH64.hash($0.name) }
        let kept = previous?.roster == roster ? previous?.mapping : nil
        mapping =
            switch (algorithm, kept) {
            case (.ipHash, .alias(let table)): .alias(table)
            case (.ipHash, _): .alias(AliasTable(weights: roster.weights))
            case (.consistentHash, .rendezvous(let table)): .rendezvous(table)
            case (.consistentHash, _): .rendezvous(RendezvousTable(roster, names: rankHashes))
            case (.maglev, .maglev(let table)): .maglev(table)
            default: .maglev(MaglevTable(roster))
            }
    }
}
