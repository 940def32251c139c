import Base

/// The order of the nodes at each backend, by which they break ties between equally loaded backends differently.
///
/// For each backend the members have a different order, made from hashes of the member's and the backend's name. The node at
/// position `r` of `n` adds `r / n`, less than one request, to the backend's load. So nodes that know nothing of each other's
/// picks still begin with different backends, and each of them is first as often as the others.
///
/// The orders change with each turn, a number that all nodes have alike at a time. Otherwise one of two equal backends would get most of
/// a small cluster's few requests for ever.
struct MemberRanks: Sendable {
    private static let seed: UInt64 = 3

    private let own: UInt64
    private let others: [UInt64]
    private let backends: [UInt64]

    /// The orders of these members at these backends.
    init(of own: String, among others: [String], backends: [String]) {
        self.own = XXH64.hash(own, seed: Self.seed)
        self.others = others.map { XXH64.hash($0, seed: Self.seed) }
        self.backends = backends.map { XXH64.hash($0, seed: Self.seed) }
    }

    /// The length of a turn.
    ///
    /// After each change a node prefers backends that still serve other nodes' requests, so a turn should outlast a request. Short
    /// requests allow short turns, which spread a light load sooner.
    static func turnMilliseconds(meanHoldSeconds: Float) -> UInt64 { meanHoldSeconds < 0.05 ? 100 : 2_000 }

    /// How many comparisons a new turn takes.
    var cost: Int { others.count * backends.count }

    /// The positions of the node in the orders of a turn, by backend: from 0 to the number of others.
    func ranks(turn: UInt64) -> [Int] {
        let shift = turn == 0 ? 0 : Mixing.mix(turn)
        return backends.map { backend in
            let mine = Mixing.mix(own ^ backend ^ shift)
            return others.reduce(0) { $0 + (Mixing.mix($1 ^ backend ^ shift) < mine ? 1 : 0) }
        }
    }

    /// The positions of a node in the orders of the turn 0, by backend.
    ///
    /// - Parameters:
    ///   - own: The node's name.
    ///   - others: The names of the other living members.
    ///   - backends: The backends' names.
    /// - Returns: From 0 to the number of others, for each backend.
    static func ranks(of own: String, among others: [String], backends: [String]) -> [Int] {
        MemberRanks(of: own, among: others, backends: backends).ranks(turn: 0)
    }
}
