import Testing

@testable import Rollouts

/// Canary analysis of a revision that is rolled out during an outage.
@Suite struct OutageRepairTests {
    /// Returns 1,000 requests, of which all but the slow ones are instant.
    private func traffic(failed: Int = 0, slow: Int = 0, rejected: Int = 0) -> RequestOutcomeCounts {
        var outcomes = RequestOutcomeCounts()
        (outcomes.requests, outcomes.failures, outcomes.clientErrors) = (1_000, failed, rejected)
        outcomes.headBucketCounts[0] = 1_000 - slow
        outcomes.headBucketCounts[outcomes.headBucketCounts.count - 3] = slow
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

    @Test(arguments: [0, 1_000])
    func a_repaired_site_may_have_ordinary_rejections(slow: Int) {
        #expect(findings(before: traffic(failed: 1_000), canary: traffic(slow: slow, rejected: 200)) == "")
    }

    @Test(arguments: [0, 300])
    func requests_that_used_to_be_rejected_are_no_slowdown(rejected: Int) {
        #expect(findings(before: traffic(rejected: 1_000), canary: traffic(slow: 1_000, rejected: rejected)) == "")
    }

    @Test(arguments: [(1_000, 700), (300, 300), (50, 200)])
    func rejections_beyond_the_repair_are_found(failed: Int, rejected: Int) {
        let found = findings(before: traffic(failed: failed), canary: traffic(rejected: rejected))
        #expect(found.contains("were refused") && found.contains("--allow-response-change"))
    }

    @Test(arguments: [0, 300])
    func ordinary_rejections_do_not_hide_a_slowdown(rejected: Int) {
        let found = findings(before: traffic(rejected: 300), canary: traffic(slow: 550 - rejected, rejected: rejected))
        #expect(found.contains("took more than") && found.contains("--watch 0s"))
    }

    @Test(arguments: [(800, 0), (0, 800)])
    func redirects_and_local_responses_are_no_repair(redirects: Int, local: Int) {
        var canary = traffic(slow: 1_000, rejected: 200)
        (canary.redirects, canary.localResponses) = (redirects, local)
        #expect(findings(before: traffic(failed: 1_000), canary: canary).contains("were refused"))
        #expect(findings(before: traffic(rejected: 1_000), canary: canary).contains("took more than"))
    }

    @Test func more_failures_and_rejections_are_found() {
        #expect(findings(before: traffic(failed: 330), canary: traffic(failed: 700)).contains("requests failed"))
        #expect(findings(before: traffic(failed: 1_000), canary: traffic(rejected: 1_000)).contains("were refused"))
    }
}
