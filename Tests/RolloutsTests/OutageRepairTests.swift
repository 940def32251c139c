import Testing

@testable import Rollouts

/// Canary analysis of a revision that is rolled out during an outage.
@Suite struct OutageRepairTests {
    /// Returns 1,000 requests, of which all but the slow ones are instant.
    private func traffic(failed: Int = 0, slow: Int = 0, rejected: Int = 0) -> RequestOutcomeCounts {
        var outcomes = RequestOutcomeCounts()
        (outcomes.requests, outcomes.failures, outcomes.clientErrors) = (1_000, failed, rejected)
        outcomes.durationBucketCounts[0] = 1_000 - slow
        outcomes.durationBucketCounts[outcomes.durationBucketCounts.count - 3] = slow
        return outcomes
    }

    /// Returns the findings about host `a`; host `b` goes on as before unless `control` is given.
    private func findings(
        before: RequestOutcomeCounts,
        canary: RequestOutcomeCounts,
        control: RequestOutcomeCounts? = nil
    ) -> String {
        var status = RolloutNodeStatus()
        status.baselineMetrics.outcomes = before
        var statuses = ["a": status, "b": status]
        var analysis = CanaryAnalysis(watching: ["a"], statuses, for: 1_000, now: 0)
        statuses["a"]?.currentMetrics.outcomes = canary
        statuses["b"]?.currentMetrics.outcomes = control ?? before
        analysis.addRequestOutcomes(from: statuses, now: 1_000)
        return analysis.evaluate(isObservationOver: true, isFinalEvaluation: true, flags: []).findings.joined()
    }

    @Test(arguments: [1_000, 330])
    func requests_that_used_to_fail_are_no_slowdown(count: Int) {
        #expect(findings(before: traffic(failed: count), canary: traffic(slow: count)) == "")
    }

    @Test func a_baseline_with_few_requests_does_not_hide_the_outage() {
        #expect(findings(before: traffic(failed: 1_000), canary: traffic(slow: 1_000), control: .init()) == "")
    }

    @Test(arguments: [0, 200])
    func a_slowdown_beyond_the_repair_is_found(failed: Int) {
        #expect(findings(before: traffic(failed: failed), canary: traffic(slow: 600)).contains("took more than"))
    }

    @Test func an_outage_that_has_ended_on_other_hosts_excuses_nothing() {
        let found = findings(before: traffic(failed: 1_000), canary: traffic(slow: 600), control: traffic())
        #expect(found.contains("took more than"))
    }

    @Test func more_failures_and_rejections_are_found() {
        #expect(findings(before: traffic(failed: 330), canary: traffic(failed: 700)).contains("requests failed"))
        #expect(findings(before: traffic(failed: 1_000), canary: traffic(rejected: 1_000)).contains("were refused"))
    }
}
