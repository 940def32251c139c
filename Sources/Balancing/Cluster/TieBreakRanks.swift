import Base

/// Ranks the members per backend, so that nodes break ties between equally loaded backends differently.
///
/// Each backend orders the members by hashes of the member and backend names. The node at rank `r` of `n` adds `r / n`,
/// less than one request, to the backend's load. Nodes thus start with different backends without knowing each other's
/// picks, and each is first equally often.
///
/// The ranks change with each rotation, a number that all nodes share. Otherwise, in a small and lightly loaded
/// cluster, one of two equal backends would always get most requests.
struct TieBreakRanks: Sendable {
    private static let seed: UInt64 = 3

    private let localNameHash: UInt64
    private let peerNameHashes: [UInt64]
    private let backendNameHashes: [UInt64]

    init(of own: String, among others: [String], backendNameHashes: [String]) {
        self.localNameHash = XXH64.hash(own, seed: Self.seed)
        self.peerNameHashes = others.map { XXH64.hash($0, seed: Self.seed) }
        self.backendNameHashes = backendNameHashes.map { XXH64.hash($0, seed: Self.seed) }
    }

    /// How long the tie-break ranks stay fixed before they are reshuffled.
    ///
    /// After a reshuffle a node prefers backends that still serve other nodes' requests, so the period should outlast a
    /// request. Short requests allow a short period, which spreads a light load sooner.
    static func rotationMilliseconds(meanHoldSeconds: Float) -> UInt64 { meanHoldSeconds < 0.05 ? 100 : 2_000 }

    /// The number of comparisons needed to recompute the ranks.
    var comparisonCount: Int { peerNameHashes.count * backendNameHashes.count }

    /// This node's tie-break rank for each backend in the given reshuffle period, from 0 to the number of peers.
    func ranks(rotation: UInt64) -> [Int] {
        let shift = rotation == 0 ? 0 : HashMixer.mix(rotation)
        return backendNameHashes.map { backend in
            let mine = HashMixer.mix(localNameHash ^ backend ^ shift)
            return peerNameHashes.reduce(0) { $0 + (HashMixer.mix($1 ^ backend ^ shift) < mine ? 1 : 0) }
        }
    }

    /// The named node's rank at each backend in rotation 0, from 0 to the number of peers.
    static func ranks(of own: String, among others: [String], backendNameHashes: [String]) -> [Int] {
        TieBreakRanks(of: own, among: others, backendNameHashes: backendNameHashes).ranks(rotation: 0)
    }
}
