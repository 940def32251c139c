import Base
import TestTraits
import Testing

@testable import Balancing

@Suite struct HashAlgorithmTests {
    @Test(arguments: hashAlgorithms) func nodes_with_shuffled_listings_map_alike(algorithm: BalancingAlgorithm) {
        let weights = randomWeights(count: 15, max: 5, seed: 4)
        let listing = weights.enumerated().map { backend("10.0.0.\($0):80", weight: $1) }
        var random = FastRandomGenerator(seed: 9)
        let one = TestPool(algorithm, listing)
        let other = TestPool(algorithm, listing.shuffled(using: &random), seed: 77)
        #expect(one.mapping(keys: 2000) == other.mapping(keys: 2000))
        // The mappings still agree after both lose the same backends.
        for name in ["10.0.0.3:80", "10.0.0.9:80"] {
            for pool in [one, other] { pool.update { $0.lose(name) } }
        }
        let mapping = one.mapping(keys: 2000)
        #expect(mapping == other.mapping(keys: 2000))
        #expect(!mapping.contains("10.0.0.3:80"))
    }

    @Test(arguments: hashAlgorithms) func the_mapping_never_changes_between_versions(algorithm: BalancingAlgorithm) {
        // A change here moves keys while a cluster is upgraded node by node.
        let pool = TestPool(algorithm, (0..<5).map { backend("10.0.0.\($0):80", weight: 1 + $0 % 2) })
        let indices = (0..<20).map { pool.pick(key: XXH64.hash("key-\($0)")) ?? -1 }
        #expect(indices == Self.golden[algorithm])
    }

    /// The expected mapping, computed independently by `Fixtures/mapping.py`.
    static let golden: [BalancingAlgorithm: [Int]] = [
        .ipHash: [2, 1, 4, 4, 3, 3, 0, 1, 0, 0, 3, 3, 3, 3, 0, 0, 2, 3, 2, 2],
        .consistentHash: [0, 1, 1, 3, 0, 0, 1, 4, 1, 0, 4, 0, 2, 2, 3, 3, 4, 1, 0, 1],
        .maglev: [2, 4, 4, 2, 2, 3, 4, 4, 1, 3, 0, 3, 3, 0, 3, 3, 0, 1, 3, 3],
    ]

    @Test(arguments: hashAlgorithms) func only_the_keys_of_a_missing_backend_move(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: randomWeights(count: 20, max: 4, seed: 2))
        let before = pool.mapping(keys: 5000)
        pool.update { $0[7].isUsable = false }
        let without = pool.mapping(keys: 5000)
        for (old, new) in zip(before, without) {
            #expect(old == "backend-7" ? new != nil && new != old : new == old)
        }
        // The keys spread over all other backends, not onto one neighbour.
        let heirs = Set(zip(before, without).filter { $0.0 == "backend-7" }.map(\.1))
        #expect(heirs.count > 5)
        pool.update { $0[7].isUsable = true }
        #expect(pool.mapping(keys: 5000) == before)
    }

    @Test(arguments: [BalancingAlgorithm.consistentHash, .maglev], [4, 10, 50])
    func an_added_backend_takes_its_share_and_little_else_moves(algorithm: BalancingAlgorithm, count: Int) {
        let backends = (0...count).map { backend("10.0.0.\($0):80") }
        let small = TestPool(algorithm, Array(backends.dropLast()))
        let large = TestPool(algorithm, backends)
        let (before, after) = (small.mapping(keys: 10_000), large.mapping(keys: 10_000))
        let moved = zip(before, after).count { $0 != $1 }
        let gained = after.count { $0 == backends[count].name }
        let share = 10_000 / (count + 1)
        #expect(abs(gained - share) < share / 3)
        if algorithm == .consistentHash {
            // Keys move only to the added backend, or equivalently only from a removed one.
            #expect(moved == gained)
        } else {
            #expect(moved < gained + 10_000 / 20)
        }
    }

    @Test(arguments: [BalancingAlgorithm.consistentHash, .maglev], 0..<4)
    func mixed_weights_do_not_move_other_keys(algorithm: BalancingAlgorithm, seed: UInt64) {
        let weights = randomWeights(count: 20, max: 10, seed: seed)
        let pool = TestPool(algorithm, weights: weights)
        let before = pool.mapping(keys: 10_000)
        pool.update { $0.remove(at: 5) }
        let after = pool.mapping(keys: 10_000)
        let unmoved = zip(before, after).filter { $0.0 != "backend-5" }
        let strayed = unmoved.count { $0.0 != $0.1 }
        #expect(strayed <= (algorithm == .consistentHash ? 0 : 10_000 / 10))
    }

    @Test(arguments: hashAlgorithms, 0..<4) func shares_are_the_weights(algorithm: BalancingAlgorithm, seed: UInt64) {
        let weights = randomWeights(count: 10, max: 10, seed: seed)
        let pool = TestPool(algorithm, weights: weights)
        let picks = 40_000
        let counts = pool.counts(picks: picks)
        let total = weights.reduce(0, +)
        for (count, weight) in zip(counts, weights) {
            let expected = Double(picks * weight) / Double(total)
            // Allow five standard deviations, plus about 0.5 % for the approximate logarithm in rendezvous hashing.
            let inexact = algorithm == .consistentHash ? expected / 100 : 0
            #expect(abs(Double(count) - expected) < 5 * expected.squareRoot() + inexact)
        }
    }

    @Test(arguments: hashAlgorithms) func a_backend_without_weight_gets_no_keys(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: [1, 0, 2])
        #expect(pool.counts(picks: 500)[1] == 0)
        let empty = TestPool(algorithm, weights: [0, 0])
        #expect(empty.acquire() == .none)
        let none = TestPool(algorithm, weights: [])
        #expect(none.acquire() == .none)
    }

    @Test(arguments: hashAlgorithms) func the_last_usable_backend_of_many_is_found(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: Array(repeating: 1, count: 200))
        pool.update { backends in
            for index in backends.indices where index != 117 { backends[index].isUsable = false }
        }
        for key in 0..<200 { #expect(pool.pick(key: UInt64(key)) == 117) }
    }

    @Test(arguments: Simulations.cases(hashAlgorithms))
    func most_missing_backends_still_leave_shares_by_weight(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: (0..<200).map { 1 + $0 % 2 })
        pool.update { backends in
            for index in backends.indices where index >= 4 { backends[index].isUsable = false }
        }
        let counts = pool.counts(picks: 6000)
        for (index, expected) in [1000, 2000, 1000, 2000].enumerated() {
            #expect(abs(counts[index] - expected) < expected * 15 / 100)
        }
    }

    @Test func a_maglev_table_is_full_and_even() {
        let backendList = ConsistentHashBackendList.make((0..<100).map { backend("10.0.0.\($0)") }).backendList
        let table = MaglevTable(backendList)
        #expect(table.slotCount == 65_537)
        var counts = [Int](repeating: 0, count: 100)
        for slot in 0..<table.slotCount {
            // The middle of the slot.
            let hash = UInt64(table.slotCount).dividingFullWidth((UInt64(slot), .max / 2)).quotient
            counts[table.backendPosition(of: hash)] += 1
        }
        #expect(counts.allSatisfy { $0 == 655 || $0 == 656 })
    }

    /// Changes for which a hash ring would alter every backend's number of points.
    @Test(arguments: [
        ([2, 1, 1, 1], [2, 1, 1, 1, 1]), ([1, 1, 1, 1], [1, 2, 1, 1]),
        ([2, 1, 1, 1, 1, 1, 1, 1], [2, 2, 1, 1, 1, 1, 1, 1]),
        (Array(repeating: 100, count: 5), Array(repeating: 100, count: 6)), ([256, 256], [256, 1]),
    ])
    func consistent_hashing_moves_only_the_keys_of_what_changed(before: [Int], after: [Int]) {
        let changed = after.indices.filter { $0 >= before.count || after[$0] != before[$0] }
        let one = TestPool(.consistentHash, weights: before).mapping(keys: 10_000)
        let other = TestPool(.consistentHash, weights: after).mapping(keys: 10_000)
        let moved = zip(one, other).filter { $0.0 != $0.1 }
        let names = Set(changed.map { "backend-\($0)" })
        #expect(moved.allSatisfy { names.contains($0.0 ?? "") || names.contains($0.1 ?? "") })
        func share(_ weights: [Int]) -> Double {
            let part: Int = changed.filter { weights.indices.contains($0) }.map { weights[$0] }.reduce(0, +)
            return Double(part) / Double(weights.reduce(0, +))
        }
        let expected: Double = 10_000 * abs(share(after) - share(before))
        #expect(abs(Double(moved.count) - expected) < 200)
    }
}

extension [BackendSelectionTable.Backend] {
    mutating func lose(_ name: String) {
        for index in indices where self[index].name == name { self[index].isUsable = false }
    }
}
