import Testing

@testable import Balancing

@Suite("Hashing with bounded loads") struct ConsistentHashLoadBoundTests {
    private let bound = ConsistentHashLoadBound(percent: 150)

    private func pool(_ algorithm: BalancingAlgorithm = .consistentHash, weights: [Int], limit: Int? = nil) -> TestPool
    {
        let pool = TestPool(algorithm, weights: weights, maxConnections: limit)
        pool.table = BackendSelectionTable(algorithm: algorithm, backends: pool.backends, hashLoadBound: bound)
        return pool
    }

    @Test("a hot key fills backends up to the factor of their weighted share", arguments: hashAlgorithms)
    func hotKey(algorithm: BalancingAlgorithm) throws {
        let weights = [1, 2, 3, 4]
        let pool = pool(algorithm, weights: weights)
        let owner = try #require(pool.pick(key: 7))
        for _ in 0..<199 { _ = pool.acquire(key: 7) }
        #expect(zip(pool.inFlight, weights).allSatisfy { $0 <= 30 * $1 }, "\(pool.inFlight)")
        #expect(pool.inFlight[owner] == 30 * weights[owner])
        #expect(bound.divertedRequestCount == 199 - pool.inFlight[owner])
        #expect(
            ConsistentHashLoadBound(percent: 200, previous: bound).divertedRequestCount == bound.divertedRequestCount
        )
    }

    @Test("an idle pool keeps three requests at the key's backend, then uses the key's next", arguments: 0..<20)
    func overflowOrder(key: Int) throws {
        let (weights, key) = (Array(repeating: 1, count: 8), UInt64(key))
        let (plain, bounded) = (TestPool(.consistentHash, weights: weights), pool(weights: weights))
        let first = try #require(plain.pick(key: key))
        let second = try #require(plain.pick(key: key, tried: [first]))
        #expect((0..<4).map { _ in bounded.acquire(key: key) } == [first, first, first, second].map { .backend($0) })
    }

    @Test("only max_connections makes a request wait")
    func neverWaits() {
        let pool = pool(weights: [1, 1, 1], limit: 20)
        for _ in 0..<20 { #expect(pool.acquire(key: 7, tried: [0, 1]) == .backend(2)) }
        #expect(pool.acquire(key: 7, tried: [0, 1]) == .full && bound.divertedRequestCount == 0)
    }

    @Test("unusable backends have no share")
    func unusable() {
        let pool = pool(weights: [1, 1, 1, 1])
        for index in 0..<2 { pool.backends[index].isUsable = false }
        pool.table = BackendSelectionTable(algorithm: .consistentHash, backends: pool.backends, hashLoadBound: bound)
        for _ in 0..<100 { _ = pool.acquire(key: 7) }
        #expect(pool.inFlight.sorted() == [0, 0, 25, 75])
    }

    @Test("the requests of peers count while their reports are current")
    func peers() throws {
        let pool = pool(weights: [1, 1, 1])
        let owner = try #require(pool.pick(key: 7))
        let targets = TargetTrafficShares(BackendSIMDLayout(zoneRanks: [0, 0, 0]))
        pool.table = BackendSelectionTable(
            algorithm: .consistentHash,
            backends: pool.backends,
            targetTrafficShares: targets,
            hashLoadBound: bound
        )
        var counts = SIMD8<Float>(repeating: 10)
        targets.publishSelectionMode(usesClusterWideLoad: true, hasRealTimePeerCounts: false, nodeCount: 2)
        targets.block(0).writePeerInFlightCounts(counts)
        #expect(pool.pick(key: 7) == owner)
        counts[owner] = 30
        targets.block(0).writePeerInFlightCounts(counts)
        #expect(pool.pick(key: 7) != owner)
        for _ in 0..<20 { #expect(pool.pick(key: BackendSelectionTable.noHashKey) != owner) }
        targets.publishSelectionMode(usesClusterWideLoad: false, hasRealTimePeerCounts: false, nodeCount: 2)
        #expect(pool.pick(key: 7) == owner)
    }

    @Test(
        "one node leaves room for its peers in a burst for one key, but not for different keys",
        arguments: [true, false]
    )
    func burst(isOneKey: Bool) {
        let pool = pool(weights: [1, 1, 1])
        let keys = (0..<200 as Range<UInt64>).filter { pool.pick(key: $0) == 0 }
        let targets = TargetTrafficShares(BackendSIMDLayout(zoneRanks: [0, 0, 0]))
        pool.table = BackendSelectionTable(
            algorithm: .consistentHash,
            backends: pool.backends,
            targetTrafficShares: targets,
            hashLoadBound: bound
        )
        targets.publishSelectionMode(usesClusterWideLoad: true, hasRealTimePeerCounts: false, nodeCount: 8)
        targets.block(0).writePeerInFlightCounts(SIMD8(repeating: 50))
        for key in keys.prefix(19) { _ = pool.acquire(key: isOneKey ? keys[0] : key) }
        #expect(pool.inFlight[0] == (isOneKey ? 10 : 19))
    }

    @Test("requests without a key go to the least loaded backend")
    func missingKey() {
        let pool = TestPool(.maglev, weights: [1, 2, 4, 0])
        #expect(Set((0..<100).map { _ in pool.pick(key: BackendSelectionTable.noHashKey) }) == [0, 1, 2])
        for _ in 0..<70 { _ = pool.acquire(key: BackendSelectionTable.noHashKey) }
        #expect(pool.inFlight == [10, 20, 40, 0])
    }
}
