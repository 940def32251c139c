import Balancing
import Base
import Testing

/// A node with three backends, whose peer has requests at the first two.
@Suite struct FreshCountsTests {
    private var coordinator: PoolLoadCoordinator
    private let table: BackendSelectionTable
    private var now = Duration.seconds(1)

    init() {
        let backends = ["a", "b", "c"].map {
            BackendSelectionTable.Backend(name: $0, weight: 1, isUsable: true, load: BackendLoad())
        }
        coordinator = PoolLoadCoordinator(node: "local", backends: backends)
        coordinator.setMembers([.init(name: "peer")])
        table = BackendSelectionTable(
            algorithm: .leastConnections,
            backends: backends,
            targetTrafficShares: coordinator.targetTrafficShares
        )
        // Requests usually take 1 ms, so an ordinary count has decayed long before the next report.
        backends[0].load.incrementInFlight()
        backends[0].load.recordCompletion(nanoseconds: 1_000_000)
    }

    private mutating func receive(_ counts: [Int], isCountUpdate: Bool = false) {
        var report = ClusterLoadEstimator.Report(
            counts: counts.enumerated().map { .init(backendIndex: $0, inFlight: $1) }
        )
        report.isCountUpdate = isCountUpdate
        coordinator.receive(report, from: "peer", now: now)
        now += .milliseconds(100)
        coordinator.refreshTargetShares(now: now)
    }

    private func counts(afterPicks picks: Int) -> [Int] {
        var random = FastRandomGenerator(seed: 1)
        for _ in 0..<picks { _ = table.acquire(key: 0, random: &random) }
        return (0..<3).map(table.inFlightCount)
    }

    @Test mutating func live_counts_are_added_to_local_ones() {
        coordinator.setSendsInFlightUpdates(true)
        receive([3, 1, 0], isCountUpdate: true)
        #expect(counts(afterPicks: 8) == [1, 3, 4])
    }

    @Test mutating func counts_are_not_live_while_updates_miss_the_changes() {
        coordinator.setSendsInFlightUpdates(true)
        for count in 1...4 { receive([count, 0, 0]) }
        #expect(!coordinator.loadEstimator.hasRealTimePeerInFlightCounts)
        for count in 1...4 {
            for isCountUpdate in [true, false] { receive([count, 0, 0], isCountUpdate: isCountUpdate) }
        }
        #expect(coordinator.loadEstimator.hasRealTimePeerInFlightCounts)
    }

    @Test mutating func long_requests_do_not_decay() {
        for _ in 0..<10 { receive([5, 5, 0]) }
        #expect(counts(afterPicks: 3) == [0, 0, 3])
    }

    @Test mutating func requests_of_a_silent_member_do_not_count() {
        for _ in 0..<10 { receive([5, 5, 0]) }
        coordinator.setOverdueMembers(["peer"])
        coordinator.refreshTargetShares(now: now)
        #expect(counts(afterPicks: 6) == [2, 2, 2])
    }
}
