import Base
import Testing

@testable import Rollouts

/// Canary analysis of hosts that serve some requests from their caches.
@Suite struct CachedCanaryTests {
    /// Returns 1,000 requests, of which all but the slow ones are instant.
    private func traffic(hits: Int, slow: Int) -> RequestOutcomeCounts {
        var outcomes = RequestOutcomeCounts()
        (outcomes.requests, outcomes.hitBucketCounts[0], outcomes.headBucketCounts[0]) = (1_000, hits, 1_000 - slow)
        outcomes.headBucketCounts[outcomes.headBucketCounts.count - 3] = slow
        outcomes.hitHeadBucketCounts = outcomes.hitBucketCounts
        return outcomes
    }

    private func isSlow(
        _ canary: RequestOutcomeCounts,
        usual: RequestOutcomeCounts,
        hosts: [String] = ["canary", "other"]
    ) -> Bool {
        var status = RolloutNodeStatus()
        status.baselineMetrics.outcomes = usual
        var statuses = Dictionary(uniqueKeysWithValues: hosts.map { ($0, status) })
        var analysis = CanaryAnalysis(watching: ["canary"], statuses, for: 1_000, now: 0)
        analysis.isOnlyStep = hosts.count == 1
        for host in hosts {
            status.currentMetrics.outcomes = host == "canary" ? canary : usual
            statuses[host] = BinaryPacker.decode(RolloutNodeStatus.self, in: BinaryPacker.encode(status))
        }
        analysis.addRequestOutcomes(from: statuses, now: 1_000)
        return !analysis.evaluate(isObservationOver: true, isFinalEvaluation: true, flags: []).findings.isEmpty
    }

    @Test(arguments: [(1_000, 0), (920, 80), (500, 0)])
    func a_cold_cache_is_no_slowdown(hits: Int, slow: Int) {
        let (cold, usual) = (traffic(hits: 0, slow: hits + slow), traffic(hits: hits, slow: slow))
        #expect(!isSlow(cold, usual: usual))
    }

    @Test func turning_the_cache_on_is_no_slowdown() {
        #expect(!isSlow(traffic(hits: 920, slow: 80), usual: traffic(hits: 0, slow: 80)))
        #expect(isSlow(traffic(hits: 500, slow: 500), usual: traffic(hits: 0, slow: 80)))
    }

    @Test(arguments: [["canary"], ["canary", "other"]])
    func hits_hide_no_slowdown(hosts: [String]) {
        #expect(isSlow(traffic(hits: 920, slow: 80), usual: traffic(hits: 920, slow: 0), hosts: hosts))
        #expect(!isSlow(traffic(hits: 920, slow: 80), usual: traffic(hits: 920, slow: 80), hosts: hosts))
    }

    @Test(arguments: [Rollout.State.done, .rejected], [false, true])
    func only_a_failure_or_a_command_is_a_rollback(state: Rollout.State, isCommand: Bool) {
        var (first, second, history) = (Rollout(), Rollout(), RolloutHistory())
        (first.revision.number, first.state, second.revision.number, second.state) = (1, state, 2, .done)
        first.id = Rollout.makeID(generation: 1, flags: [], random: 1)
        second.id = Rollout.makeID(generation: 2, flags: isCommand ? .rollback : [], random: 2)
        history.merge([first, second])
        #expect(history.isRollback(from: first.revision, to: second.revision) == (isCommand || state == .rejected))
    }
}
