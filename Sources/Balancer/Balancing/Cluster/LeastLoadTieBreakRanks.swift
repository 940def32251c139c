import Base

/// Ranks the members per backend, so that nodes break ties between equally loaded backends differently.
///
/// Each backend orders the members by hashes of the member and backend names. The node at rank `r` of `n` adds `r / n`,
/// less than one request, to the backend's load. Nodes thus start with different backends without knowing each other's
/// picks, and each is first equally often.
///
/// The ranks change with each rotation, a number that all nodes share. Otherwise, in a small and lightly loaded
/// cluster, one of two equal backends would always get most requests.
struct LeastLoadTieBreakRanks: Sendable {
    private static let seed: UInt64 = 3

    private let localNameHash: UInt64
    private let peerNameHashes: [UInt64]
    private let backendNameHashes: [UInt64]

    init(of own: String, among others: [String], backendNames: [String]) {
        self.localNameHash = XXH64.hash(own, seed: Self.seed)
        self.peerNameHashes = others.map { XXH64.hash($0, seed: Self.seed) }
        self.backendNameHashes = backendNames.map { XXH64.hash($0, seed: Self.seed) }
    }

    /// How long each node keeps preferring the same backends when loads are equal, before the preferences are reshuffled.
    ///
    /// After a reshuffle a node may prefer backends that still serve other nodes' requests, so the period should
    /// outlast a request. Short requests allow a short period, which spreads a light load sooner.
    static func reshufflePeriodMilliseconds(meanRequestSeconds: Float) -> UInt64 {
        meanRequestSeconds < 0.05 ? 100 : 2_000
    }

    /// The number of hash comparisons needed to recompute this node's tie-break rank for every backend.
    var hashComparisonsPerRanking: Int { peerNameHashes.count * backendNameHashes.count }

    /// This node's tie-break rank for each backend in the given reshuffle period, from 0 to the number of peers.
    func ranksByBackend(reshuffleNumber: UInt64) -> [Int] {
        let shift = reshuffleNumber == 0 ? 0 : HashMixer.mix(reshuffleNumber)
        return backendNameHashes.map { backend in
            let localHash = HashMixer.mix(localNameHash ^ backend ^ shift)
            return peerNameHashes.reduce(0) { $0 + (HashMixer.mix($1 ^ backend ^ shift) < localHash ? 1 : 0) }
        }
    }

    /// Returns the named node's initial tie-break rank for each backend, from 0 to the number of peers.
    static func ranks(ofNode nodeName: String, among peerNames: [String], backendNames: [String]) -> [Int] {
        LeastLoadTieBreakRanks(of: nodeName, among: peerNames, backendNames: backendNames).ranksByBackend(
            reshuffleNumber: 0
        )
    }
}
