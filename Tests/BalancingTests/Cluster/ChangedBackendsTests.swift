import Base
import Testing

@testable import Balancing

/// A clustered pool whose backend list changes or differs between members.
@Suite struct ChangedBackendsTests {
    private let members = ["a", "b", "c"].map { ClusterLoadEstimator.Member(name: $0) }

    private func backend(_ name: String, _ load: BackendLoad, max: Int? = nil) -> BackendSelectionTable.Backend {
        BackendSelectionTable.Backend(name: name, weight: 1, isUsable: true, load: load, maxConnections: max)
    }

    @Test func peer_counts_of_remaining_backends_are_kept() {
        let loads = (0..<3).map { _ in BackendLoad() }
        let before = [backend("x", loads[0], max: 9), backend("y", loads[1], max: 9)]
        var old = PoolLoadCoordinator(node: "a", backends: before)
        old.setMembers(members)
        let reported = [3, 5].enumerated().map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
        }
        for member in ["b", "c"] {
            old.receive(.init(counts: reported, picksPerSecond: 9), from: member, now: .seconds(1))
        }
        _ = old.makeLoadReport(now: .seconds(1))
        for _ in 0..<4 { loads[1].incrementInFlight() }
        old.refreshTargetShares(now: .seconds(1))
        // Replace the first backend and keep the second.
        let after = [backend("z", loads[2], max: 9), backend("y", loads[1], max: 9)]
        var new = PoolLoadCoordinator(node: "a", backends: after)
        new.inheritState(from: old, previousIndices: [nil, 1], members: members, now: .seconds(1))
        #expect(new.loadEstimator.usesClusterWideLoad && new.loadEstimator.nodeCount == 3)
        #expect(
            [
                new.loadEstimator.reportedPeerInFlightCount(ofBackend: 0),
                new.loadEstimator.reportedPeerInFlightCount(ofBackend: 1),
            ] == [0, 10]
        )
        #expect(new.loadEstimator.estimatedPeerInFlightCounts == [0, 10])
        // The next report counts exactly the four picks since the last one.
        let rate = new.makeLoadReport(now: .seconds(2)).report.picksPerSecond
        #expect(rate == 4)
    }

    @Test func reports_for_an_empty_list_apply_to_new_backends() {
        var old = PoolLoadCoordinator(node: "a", backends: [])
        old.setMembers(members)
        for member in ["b", "c"] { old.receive(.init(counts: [], picksPerSecond: 9), from: member, now: .seconds(1)) }
        let after = (0..<9).map { backend("\($0)", BackendLoad(), max: 9) }
        var new = PoolLoadCoordinator(node: "a", backends: after)
        new.inheritState(from: old, previousIndices: after.map { _ in nil }, members: members, now: .seconds(1))
        new.refreshTargetShares(now: .seconds(2))
        #expect(
            new.loadEstimator.usesClusterWideLoad
                && new.loadEstimator.estimatedPeerInFlightCounts == after.map { _ in 0 }
        )
        new.receive(.init(counts: [.init(backendIndex: 8, inFlight: 3)]), from: "b", now: .seconds(2))
        #expect(new.loadEstimator.reportedPeerInFlightCount(ofBackend: 8) == 3)
    }

    @Test(arguments: [1, 2, 7, 100])
    func sole_member_that_knows_a_backend_gets_its_full_limit(max: Int) {
        let load = BackendLoad()
        let backends = [backend("x", load, max: max)]
        var pool = PoolLoadCoordinator(node: "a", backends: backends)
        pool.setMembers(members)
        let table = BackendSelectionTable(
            algorithm: .leastConnections,
            backends: backends,
            targetTrafficShares: pool.targetTrafficShares
        )
        var random = FastRandomGenerator(seed: 1)
        var reports = 0
        while load.inFlight < max, reports < 100 {
            while case .backend = table.acquire(key: 0, random: &random) {}
            #expect(load.inFlight <= max)
            reports += 1
            let now = Duration.milliseconds(100 * reports)
            // The peers have the pool but report no backend that this node knows.
            for member in ["b", "c"] { pool.receive(.init(counts: []), from: member, now: now) }
            _ = pool.makeLoadReport(now: now)
            pool.refreshTargetShares(now: now)
        }
        #expect(load.inFlight == max)
        // Within three seconds at the usual interval.
        #expect(reports <= 30, "after \(reports) reports")
    }

    @Test func hashing_moves_only_keys_of_the_backend_that_one_member_does_not_know() {
        func owners(_ names: [String], _ algorithm: BalancingAlgorithm) -> [String] {
            let table = BackendSelectionTable(algorithm: algorithm, backends: names.map { backend($0, BackendLoad()) })
            var random = FastRandomGenerator(seed: 1)
            return (0..<10_000).map { key in
                guard case .backend(let index) = table.acquire(key: UInt64(key), random: &random) else { return "" }
                return names[index]
            }
        }
        let (all, some) = (["a", "b", "c", "d", "e"], ["e", "c", "b", "a"])
        let rendezvous = zip(owners(all, .consistentHash), owners(some, .consistentHash))
        #expect(rendezvous.allSatisfy { $0 == $1 || $0 == "d" })
        let maglev = zip(owners(all, .maglev), owners(some, .maglev)).count { $0 != $1 && $0 != "d" }
        #expect(maglev < 500, "\(maglev) of 10,000 keys")
    }
}
