import Testing

@testable import Balancing

@Suite struct ZoneTests {
    private static let nonHashAlgorithms: [BalancingAlgorithm] = [.roundRobin, .leastConnections, .random]

    /// Near and far backends, interleaved as far as possible.
    private func backends(near: Int, far: Int, usableNear: Int? = nil, max: Int? = nil) -> [BackendSelectionTable
        .Backend]
    {
        let near = (0..<near).map { number in
            var near = backend("near-\(number)", maxConnections: max)
            near.isUsable = number < usableNear ?? .max
            return near
        }
        let far = (0..<far).map { number in
            var far = backend("far-\(number)", maxConnections: max)
            far.zoneRank = 1
            return far
        }
        let shared = min(near.count, far.count)
        return (0..<shared).flatMap { [far[$0], near[$0]] } + near.dropFirst(shared) + far.dropFirst(shared)
    }

    private func nearPart(_ pool: TestPool, picks: Int) -> Int {
        zip(pool.counts(picks: picks), pool.backends).reduce(0) { $0 + ($1.1.isInLocalZone ? $1.0 : 0) }
    }

    @Test(arguments: nonHashAlgorithms) func local_zone_is_preferred(algorithm: BalancingAlgorithm) {
        // 8 of 10 are more than 71 %.
        let pool = TestPool(algorithm, backends(near: 10, far: 5, usableNear: 8))
        #expect(nearPart(pool, picks: 1000) == 1000)
    }

    @Test(arguments: nonHashAlgorithms, [1, 3, 5, 7])
    func the_rest_spills_over_in_exact_proportion(algorithm: BalancingAlgorithm, usable: Int) {
        let pool = TestPool(algorithm, backends(near: 10, far: 5, usableNear: usable))
        // The near tier gets 1.4 times its usable share over any run of requests.
        for picks in [10, 100, 1000] {
            let expected = min(Double(picks), 1.4 * Double(usable) / 10 * Double(picks))
            #expect(abs(Double(nearPart(pool, picks: picks)) - expected) <= 1)
        }
    }

    @Test func both_tiers_are_balanced_by_weight() {
        let pool = TestPool(.roundRobin, backends(near: 4, far: 3, usableNear: 2))
        pool.update { backends in
            for index in backends.indices where backends[index].name == "far-1" { backends[index].weight = 2 }
        }
        // 70 % stay; 30 % go to weights 1, 2 and 1.
        let counts = Dictionary(uniqueKeysWithValues: zip(pool.backends.map(\.name), pool.counts(picks: 4000)))
        for (name, expected) in ["near-0": 1400, "near-1": 1400, "far-0": 300, "far-1": 600, "far-2": 300] {
            #expect(abs((counts[name] ?? 0) - expected) <= 1)
        }
    }

    @Test func reduced_weight_reduces_zone_capacity() {
        let pool = TestPool(.roundRobin, backends(near: 4, far: 4))
        pool.update { backends in
            for index in backends.indices where backends[index].isInLocalZone { backends[index].weightFactor = 0.5 }
        }
        #expect(abs(nearPart(pool, picks: 1000) - 700) <= 1)
    }

    @Test(arguments: nonHashAlgorithms)
    func full_or_unhealthy_zone_fails_over(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, backends(near: 2, far: 2, max: 3))
        for _ in 0..<6 { _ = pool.acquire() }
        #expect(zip(pool.inFlight, pool.backends).allSatisfy { $0 == ($1.isInLocalZone ? 3 : 0) })
        for _ in 0..<6 { #expect(pool.acquire() != .full) }
        #expect(pool.inFlight == [3, 3, 3, 3])
        #expect(pool.acquire() == .full)
        let dead = TestPool(algorithm, backends(near: 2, far: 2, usableNear: 0))
        #expect(nearPart(dead, picks: 100) == 0)
        dead.update { backends in
            for index in backends.indices { backends[index].isUsable = backends[index].isInLocalZone }
        }
        #expect(nearPart(dead, picks: 100) == 100)
    }

    @Test(arguments: nonHashAlgorithms)
    func a_retry_leaves_the_zone_when_all_of_it_was_tried(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, backends(near: 2, far: 2))
        let near = pool.backends.indices.filter { pool.backends[$0].isInLocalZone }
        for _ in 0..<20 {
            #expect(pool.pick(tried: [near[0]]) == near[1])
            #expect(pool.pick(tried: near).map { pool.backends[$0].isInLocalZone } == false)
            #expect(pool.acquire(tried: [0, 1, 2, 3]) == .none)
        }
    }

    @Test(arguments: hashAlgorithms) func hash_algorithms_ignore_zones(algorithm: BalancingAlgorithm) {
        let zoned = TestPool(algorithm, backends(near: 3, far: 3))
        let plain = TestPool(algorithm, backends(near: 3, far: 3).map { backend($0.name) })
        #expect(zoned.mapping(keys: 500) == plain.mapping(keys: 500))
    }

    @Test func each_tier_has_targets_of_its_own() {
        let nodes = SimulatedNode.cluster(2, .leastConnections, backends(near: 10, far: 5, usableNear: 5))
        let node = nodes[0]
        let far = node.backends.indices.filter { !node.backends[$0].isInLocalZone }
        // The peer has high load at one far backend and at all near ones.
        let counts = node.backends.indices.map { index in
            ClusterLoadEstimator.Report.BackendInFlight(
                backendIndex: index,
                inFlight: index == far[0] || node.backends[index].isInLocalZone ? 40 : 0
            )
        }
        node.receive(ClusterLoadEstimator.Report(counts: counts, picksPerSecond: 0), from: "node-1", at: 0)
        node.refresh(at: 0)
        let targets = node.coordinator.loadEstimator.targetSharesByBackend
        for isNear in [true, false] {
            let tier = node.backends.indices.filter { node.backends[$0].isInLocalZone == isNear }
            #expect(abs(tier.reduce(0) { $0 + targets[$1] } - 1) < 1e-4)
        }
        #expect(targets[far[0]] == 0)
        let picked = node.counts(picks: 1000)
        let stayed = node.backends.indices.reduce(0) { $0 + (node.backends[$1].isInLocalZone ? picked[$1] : 0) }
        #expect(abs(stayed - 700) <= 1)
        #expect(picked[far[0]] == 0)
        for index in picked.indices where !node.backends[index].isUsable { #expect(picked[index] == 0) }
    }
}

extension BackendSelectionTable.Backend {
    fileprivate var isInLocalZone: Bool { zoneRank == 0 }
}
