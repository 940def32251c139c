/// A Maglev lookup table: Eisenbud and others, "Maglev: A Fast and Reliable Software Network Load Balancer", NSDI
/// 2016, 3.4; weighted as Envoy does it.
///
/// The backends take turns to claim free slots, each in the order of its own permutation of all slots, which only its
/// name decides. So slots are shared out almost exactly by weight, and a backend that comes or goes moves few slots
/// beyond its own.
struct MaglevTable: Sendable {
    /// The candidate table sizes, all prime so that each backend's permutation visits every slot.
    ///
    /// The first two are from the Maglev paper.
    private static let primeTableSizes = [65_537, 655_373, 5_000_011]
    /// The minimum average number of slots per backend.
    ///
    /// With fewer, single slots would distort the shares.
    private static let minSlotsPerBackend = 16
    private static let offsetSeed: UInt64 = 1
    private static let skipSeed: UInt64 = 2

    /// The backend that owns each slot, as a position in the ``ConsistentHashBackendList``.
    private let slotOwners: [UInt32]

    var slotCount: Int { slotOwners.count }

    /// Builds the table in O(slots * log(slots)) on average.
    init(_ backendList: ConsistentHashBackendList) {
        guard let heaviest = backendList.entries.map(\.weight).max() else {
            slotOwners = []
            return
        }
        let wanted = backendList.entries.count * Self.minSlotsPerBackend
        let size = Self.primeTableSizes.first { $0 >= wanted } ?? Self.primeTableSizes[Self.primeTableSizes.count - 1]
        // Each backend's next slot in its Maglev permutation of the table, and the stride to the slot after that.
        var offsets = backendList.entries.map { Int(XXH64.hash($0.name, seed: Self.offsetSeed) % UInt64(size)) }
        let skips = backendList.entries.map { Int(XXH64.hash($0.name, seed: Self.skipSeed) % UInt64(size - 1)) + 1 }
        // A backend claims a slot each time its accumulated weight reaches the next multiple of the largest weight.
        var credits = [Int](repeating: 0, count: backendList.entries.count)
        var owners = [UInt32](repeating: .max, count: size)
        var free = size
        while free > 0 {
            for rank in backendList.entries.indices where free > 0 {
                credits[rank] += backendList.entries[rank].weight
                guard credits[rank] >= heaviest else { continue }
                credits[rank] -= heaviest
                while owners[offsets[rank]] != .max {
                    offsets[rank] += skips[rank]
                    if offsets[rank] >= size { offsets[rank] -= size }
                }
                owners[offsets[rank]] = UInt32(rank)
                free -= 1
            }
        }
        slotOwners = owners
    }

    /// The ``ConsistentHashBackendList`` position of the backend for `hash`.
    ///
    /// The table must not be empty.
    func backendPosition(of hash: UInt64) -> Int {
        // The high 64 bits of hash times table size give a slot index without a division.
        Int(slotOwners[Int(truncatingIfNeeded: hash.multipliedFullWidth(by: UInt64(slotOwners.count)).high)])
    }
}
