import Base
import Testing

@testable import Balancing

@Suite struct ClusterLoadEstimatorTests {
    private let names = (0..<20).map { "backend-\($0)" }
    private let own = Array(repeating: 0, count: 20)

    private func report(_ counts: [Int], rate: Double? = 0) -> ClusterLoadEstimator.Report {
        let counts = counts.enumerated().map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
        }
        return ClusterLoadEstimator.Report(counts: counts, picksPerSecond: rate)
    }

    private func policy(_ names: [String]? = nil, members: [String] = ["a", "b", "c"]) -> ClusterLoadEstimator {
        var policy = ClusterLoadEstimator(nodeName: "a", backends: names ?? self.names)
        policy.setMembers(members.map { ClusterLoadEstimator.Member(name: $0) })
        return policy
    }

    @Test func targets_fill_backends_to_one_level() {
        var policy = policy(["x", "y", "z"])
        policy.setWeights([1, 1, 2])
        policy.receive(report([3, 0, 1]), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: [2, 1, 0], now: .zero)
        // Distribute 4 over loads 3, 0 and 1 with weights 1, 1 and 2. The level (4 + 0 + 1) / 3 is below the first
        // load.
        let level: Float = 5 / 3
        #expect(policy.targetSharesByBackend == [0, level / 4, (2 * level - 1) / 4])
    }

    /// The reciprocal of minus zero is minus infinity, the best score there is.
    @Test func no_target_is_minus_zero_while_the_count_of_a_backend_that_is_down_fades() {
        var policy = policy(["up", "down"])
        policy.setWeights([1, 0])
        for backend in 0..<2 { policy.recordDuration(backend: backend, seconds: 0.001) }
        policy.receive(report([0, 1]), from: "b", now: .zero)
        let wrong = (0..<400).filter { step in
            policy.receive(report([0, 0]), from: "c", now: .milliseconds(step))
            policy.refreshTargetShares(localInFlight: [1, 0], now: .milliseconds(step))
            return policy.targetSharesByBackend[1].sign == .minus
        }
        #expect(policy.usesClusterWideLoad)
        #expect(wrong == [])
    }

    @Test(arguments: 0..<50) func targets_sum_to_one_and_even_the_level(seed: UInt64) {
        var random = FastRandomGenerator(seed: seed)
        var policy = policy()
        let weights = names.map { _ in Float(random.nextIntBelow(6)) / 2 }
        let counts = names.map { _ in random.nextIntBelow(40) }
        let own = names.map { _ in random.nextIntBelow(20) }
        policy.setWeights(weights)
        policy.receive(report(counts), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: own, now: .zero)
        guard weights.contains(where: { $0 > 0 }) else { return }
        let targets = policy.targetSharesByBackend
        #expect(abs(targets.reduce(0, +) - 1) < 1e-4)
        let mass = Float(zip(own, weights).reduce(1) { $0 + ($1.1 > 0 ? $1.0 : 0) })
        let usable = names.indices.filter { weights[$0] > 0 }
        let load = (usable.reduce(mass) { $0 + Float(counts[$1]) }) / Float(usable.count)
        let held = counts.map { Float($0) + ClusterLoadEstimator.incomingRequestWeight(meanInFlight: load) }
        let levels = usable.filter { targets[$0] > 0 }.map { (held[$0] + targets[$0] * mass) / weights[$0] }
        guard let lowest = levels.min(), let highest = levels.max() else { return }
        #expect(highest - lowest < 0.001 * highest)
        for index in usable where targets[index] == 0 {
            #expect(held[index] / weights[index] >= lowest * 0.999)
        }
    }

    @Test func unusable_backend_and_its_load_are_excluded() {
        var policy = policy(["x", "y", "z"])
        policy.setWeights([1, 0, 1])
        policy.receive(report([0, 0, 9]), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: [1, 100, 1], now: .zero)
        // The 100 would have raised the level above 10.
        #expect(policy.targetSharesByBackend == [1, 0, 0])
        policy.setWeights([0, 0, 0])
        policy.refreshTargetShares(localInFlight: [1, 100, 1], now: .zero)
        #expect(policy.targetSharesByBackend == [0, 0, 0])
    }

    @Test func a_single_node_follows_its_own_counts() {
        var policy = policy(members: ["a"])
        policy.receive(report(own), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: own, now: .zero)
        #expect(!policy.usesClusterWideLoad)
    }

    @Test func a_node_without_a_fresh_view_follows_its_own_counts() {
        var policy = policy()
        policy.refreshTargetShares(localInFlight: own, now: .seconds(1))
        #expect(!policy.usesClusterWideLoad, "nobody has reported")
        policy.receive(report(own), from: "stranger", now: .seconds(1))
        policy.refreshTargetShares(localInFlight: own, now: .seconds(1))
        #expect(!policy.usesClusterWideLoad, "who reported is no member")
        policy.receive(report(own), from: "b", now: .seconds(1))
        policy.refreshTargetShares(localInFlight: own, now: .seconds(4))
        #expect(policy.usesClusterWideLoad)
        policy.refreshTargetShares(localInFlight: own, now: .milliseconds(4_001))
        #expect(!policy.usesClusterWideLoad, "the only report is older than 3 s")
        policy.receive(report(own), from: "c", now: .seconds(5))
        policy.refreshTargetShares(localInFlight: own, now: .seconds(5))
        #expect(policy.usesClusterWideLoad, "one fresh report is a view")
    }

    @Test(arguments: 0..<20) func a_dead_members_counts_vanish_exactly(seed: UInt64) {
        var random = FastRandomGenerator(seed: seed)
        var with = policy()
        var without = policy(members: ["a", "b"])
        for step in 0..<300 {
            let now = Duration.milliseconds(7 * step)
            for member in ["b", "c"] where random.nextIntBelow(3) == 0 {
                let report = report(names.map { _ in random.nextIntBelow(1000) }, rate: 100)
                with.receive(report, from: member, now: now)
                if member == "b" { without.receive(report, from: member, now: now) }
            }
            let (backend, seconds) = (random.nextIntBelow(20), 0.001 * Double(1 + random.nextIntBelow(100)))
            with.recordDuration(backend: backend, seconds: seconds)
            without.recordDuration(backend: backend, seconds: seconds)
            with.refreshTargetShares(localInFlight: own, now: now)
            without.refreshTargetShares(localInFlight: own, now: now)
        }
        with.setMembers([ClusterLoadEstimator.Member(name: "a"), ClusterLoadEstimator.Member(name: "b")])
        without.setMembers([ClusterLoadEstimator.Member(name: "a"), ClusterLoadEstimator.Member(name: "b")])
        with.refreshTargetShares(localInFlight: own, now: .seconds(3))
        without.refreshTargetShares(localInFlight: own, now: .seconds(3))
        #expect(with.estimatedPeerInFlightCounts == without.estimatedPeerInFlightCounts)
        #expect(with.targetSharesByBackend == without.targetSharesByBackend)
        with.setMembers([ClusterLoadEstimator.Member(name: "a")])
        #expect(with.estimatedPeerInFlightCounts == names.map { _ in 0 })
        #expect(names.indices.allSatisfy { with.reportedPeerInFlightCount(ofBackend: $0) == 0 })
    }

    @Test func restarted_member_has_no_load() {
        var policy = policy()
        policy.receive(report(names.map { _ in 5 }), from: "b", now: .zero)
        policy.receive(report(names.map { _ in 2 }), from: "c", now: .zero)
        policy.dropReports(from: "b")
        #expect(policy.estimatedPeerInFlightCounts == names.map { _ in 2 })
        #expect(policy.reportedPeerInFlightCount(ofBackend: 0) == 2)
    }

    @Test func partial_report_refreshes_the_omitted_counts() {
        var policy = policy(["x", "y"])
        for _ in 0..<200 { policy.recordDuration(backend: 0, seconds: 0.1) }
        policy.receive(report([10, 20]), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: [0, 0], now: .zero)
        policy.refreshTargetShares(localInFlight: [0, 0], now: .milliseconds(100))
        #expect(policy.estimatedPeerInFlightCounts.allSatisfy { $0 < 9 })
        let changes = ClusterLoadEstimator.Report(counts: [.init(backendIndex: 0, inFlight: 12)])
        policy.receive(changes, from: "b", now: .milliseconds(100))
        for (remaining, reported) in zip(policy.estimatedPeerInFlightCounts, [Float(12), 20]) {
            #expect(abs(remaining - reported) < 0.001)
        }
        #expect(policy.reportedPeerInFlightCount(ofBackend: 0) == 12)
        #expect(policy.reportedPeerInFlightCount(ofBackend: 1) == 20)
    }

    @Test func reported_counts_decay_at_the_completion_rate() {
        var policy = policy(["fast", "slow"])
        for _ in 0..<2000 {
            policy.recordDuration(backend: 0, seconds: 0.01)
            policy.recordDuration(backend: 1, seconds: 1)
        }
        policy.refreshTargetShares(localInFlight: [0, 0], now: .zero)
        policy.receive(report([100, 100]), from: "b", now: .zero)
        // Advance in small steps, as in production.
        for step in 1...20 { policy.refreshTargetShares(localInFlight: [0, 0], now: .milliseconds(step)) }
        let (fast, slow) = (policy.estimatedPeerInFlightCounts[0], policy.estimatedPeerInFlightCounts[1])
        // The prior of five exchanges at the pool mean (about 0.5 s) raises 2,000 samples of 0.01 s to 0.0112 s.
        #expect(abs(fast - 16.9) < 0.3)
        #expect(abs(slow - 98) < 0.5)
    }

    @Test func unreported_peer_load_raises_the_level() {
        var policy = policy(["x", "y"])
        for _ in 0..<1000 { policy.recordDuration(backend: 0, seconds: 0.1) }
        policy.receive(report([100, 0], rate: 1000), from: "b", now: .zero)
        policy.refreshTargetShares(localInFlight: [0, 0], now: .zero)
        #expect(policy.targetSharesByBackend == [0, 1])
        // About 37 of the 100 remain, and the peer has about 95 unreported requests in flight.
        policy.refreshTargetShares(localInFlight: [0, 0], now: .milliseconds(100))
        #expect(policy.targetSharesByBackend[0] > 0.3)
    }

    @Test func invalid_numbers_are_harmless() {
        var policy = policy(["x", "y"])
        let counts = [
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: 7, inFlight: 1),
            .init(backendIndex: -1, inFlight: 1),
            .init(backendIndex: 0, inFlight: .max), .init(backendIndex: 1, inFlight: .min),
        ]
        for rate in [Double.infinity, .nan, -1, .greatestFiniteMagnitude] {
            policy.receive(ClusterLoadEstimator.Report(counts: counts, picksPerSecond: rate), from: "b", now: .zero)
            policy.recordDuration(backend: 0, seconds: -1)
            policy.recordDuration(backend: 0, seconds: 1e30, count: 0)
            policy.refreshTargetShares(localInFlight: [0, 0], now: .seconds(1))
            #expect(policy.targetSharesByBackend.allSatisfy { 0...1 ~= $0 })
        }
        // A clock that goes back.
        policy.refreshTargetShares(localInFlight: [0, 0], now: .zero)
        #expect(policy.targetSharesByBackend == [0, 1] || policy.targetSharesByBackend[1] >= 0.5)
    }
}

@Suite struct LeastLoadTieBreakRanksTests {
    private let backends = (0..<300).map { "10.0.0.\($0):80" }

    @Test func the_nodes_of_a_cluster_stand_in_a_different_order_at_each_backend() {
        let nodes = ["a", "b", "c", "d", "e"]
        let ranks = nodes.map { node in
            LeastLoadTieBreakRanks.ranks(ofNode: node, among: nodes.filter { $0 != node }, backendNames: backends)
        }
        for backend in backends.indices {
            #expect(Set(ranks.map { $0[backend] }) == [0, 1, 2, 3, 4])
        }
        // Each node ranks first equally often, within five standard deviations of 7.
        for own in ranks { #expect(abs(own.count { $0 == 0 } - 60) < 35) }
    }

    @Test func ranks_do_not_depend_on_the_order_in_which_members_are_named() {
        let ranks = LeastLoadTieBreakRanks.ranks(ofNode: "a", among: ["b", "c", "d"], backendNames: backends)
        #expect(LeastLoadTieBreakRanks.ranks(ofNode: "a", among: ["d", "b", "c"], backendNames: backends) == ranks)
    }

    @Test func draining_member_has_no_rank() {
        var policy = ClusterLoadEstimator(nodeName: "a", backends: backends)
        policy.setMembers([.init(name: "a"), .init(name: "b"), .init(name: "c", acceptsNewRequests: false)])
        #expect(policy.nodeCount == 2)
        #expect(policy.tieBreakRanks == LeastLoadTieBreakRanks.ranks(ofNode: "a", among: ["b"], backendNames: backends))
        policy.receive(.init(counts: [.init(backendIndex: 0, inFlight: 3)]), from: "c", now: .zero)
        #expect(policy.reportedPeerInFlightCount(ofBackend: 0) == 3)
    }
}

@Suite struct FastExponentialTests {
    @Test func known_values() {
        let known: [(Float, Double)] = [
            (0, 1), (-0.001, 0.999_000_499_8), (-0.5, 0.606_530_659_7), (-1, 0.367_879_441_2), (-2, 0.135_335_283_2),
            (-10, 4.539_992_976e-5), (-50, 1.928_749_848e-22),
        ]
        for (power, expected) in known {
            #expect(abs(Double(exponential(power)) / expected - 1) < 1e-6 * max(3, Double(-power)))
        }
        #expect(exponential(-.infinity) < 1e-37)
    }
}
