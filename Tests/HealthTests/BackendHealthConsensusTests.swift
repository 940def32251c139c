import Testing

@testable import Health

/// Tests of one node, `a`, with a 5 s interval and a 1 s timeout.
///
/// Reports are then fresh for 14 s, the report timeout is 3 s, down backends are rechecked every 50 s, and the grace
/// period after a successful request is 1 s.
@Suite struct BackendHealthConsensusTests {
    private static let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))

    private let up = BackendHealthConsensus.Observation(isUp: true, consecutiveResults: 1, age: .zero)
    private let down = BackendHealthConsensus.Observation(isUp: false, consecutiveResults: 1, age: .zero)
    private let hasJustFailed = BackendHealthConsensus.Observation(isUp: true, consecutiveResults: 0, age: .zero)
    private let reached = HealthCheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)
    private let lost = HealthCheckHistory(state: .down, healthyThreshold: 1, unhealthyThreshold: 3)
    private var failedOnce: HealthCheckHistory {
        var history = reached
        _ = history.record(isSuccess: false)
        return history
    }

    /// A node that has these checker candidates but no results yet.
    private func makeUnchecked(_ candidates: [String]) -> BackendHealthConsensus {
        var verdict = BackendHealthConsensus(nodeName: "a", timing: Self.timing, now: .zero)
        _ = verdict.setCheckerCandidates(to: candidates, now: .zero)
        return verdict
    }

    /// A node whose local check and checkers all report the backend up.
    private func makeHealthy(_ candidates: [String] = ["b", "c", "d", "e", "f"]) -> BackendHealthConsensus {
        var verdict = makeUnchecked(candidates)
        for member in candidates.prefix(3) where member != "a" {
            _ = verdict.receiveReport(from: member, up, now: .zero)
        }
        _ = verdict.recordCheck(reached, now: .zero)
        return verdict
    }

    @Test func times_follow_from_the_check() {
        #expect(Self.timing.reportTTL == .seconds(14))
        #expect(Self.timing.peerReportTimeout == .seconds(3))
        #expect(Self.timing.downRecheckInterval == .seconds(50))
        #expect(Self.timing.requestSuccessGracePeriod == .seconds(1))
        #expect(
            BackendHealthConsensus.Timing(interval: .milliseconds(500), timeout: .seconds(1)).requestSuccessGracePeriod
                == .milliseconds(250)
        )
    }

    @Test func a_node_alone_follows_its_own_checks() {
        var verdict = BackendHealthConsensus(nodeName: "a", timing: Self.timing, now: .zero)
        #expect(verdict.state == .unchecked && !verdict.isCheckingLocally)
        #expect(verdict.setCheckerCandidates(to: ["a"], now: .zero) == .init(checkAction: .startChecking))
        #expect(verdict.recordCheck(reached, now: .seconds(1)) == .init(transition: .becameUp))
        #expect(verdict.recordCheck(failedOnce, now: .seconds(6)) == .none)
        #expect(verdict.recordCheck(lost, now: .seconds(11)) == .init(transition: .becameDown))
        #expect(verdict.recordCheck(reached, now: .seconds(16)) == .init(transition: .becameUp))
    }

    // MARK: When a node checks

    @Test func node_checks_once_and_then_relies_on_the_checkers() {
        var verdict = BackendHealthConsensus(nodeName: "a", timing: Self.timing, now: .zero)
        #expect(verdict.setCheckerCandidates(to: ["b", "c", "d"], now: .zero) == .init(checkAction: .startChecking))
        // A peer's report is enough for the initial state.
        #expect(verdict.receiveReport(from: "b", up, now: .seconds(1)) == .init(transition: .becameUp))
        #expect(!verdict.hasLocalNodeReachedBackend)
        #expect(verdict.recordCheck(reached, now: .seconds(1)) == .init(checkAction: .stopChecking))
        #expect(verdict.hasLocalNodeReachedBackend)
        #expect(verdict.localObservation(now: .seconds(1)) == nil)
        for second in 2...100 {
            for member in ["b", "c", "d"] {
                #expect(verdict.receiveReport(from: member, up, now: .seconds(second)) == .none)
            }
        }
    }

    @Test func failing_majority_triggers_a_local_check_that_can_mark_it_down() {
        var verdict = makeHealthy()
        #expect(verdict.receiveReport(from: "b", hasJustFailed, now: .seconds(1)) == .none)
        #expect(verdict.receiveReport(from: "c", hasJustFailed, now: .seconds(2)) == .init(checkAction: .checkNow))
        #expect(verdict.recordCheck(failedOnce, now: .seconds(2)) == .none)
        #expect(verdict.receiveReport(from: "b", down, now: .seconds(11)) == .none)
        #expect(
            verdict.receiveReport(from: "c", down, now: .seconds(12))
                == .init(transition: .becameDown, checkAction: .checkSoon)
        )
        // The local threshold has not been reached yet.
        #expect(verdict.isDownOnlyByPeerReports && verdict.isCheckingLocally)
        #expect(verdict.recordCheck(failedOnce, now: .seconds(12)) == .init(checkAction: .checkSoon))
        #expect(verdict.recordCheck(lost, now: .seconds(12)) == .init(checkAction: .stopChecking))
        #expect(!verdict.isDownOnlyByPeerReports)
    }

    @Test func others_do_not_take_out_a_backend_that_has_just_served_a_request() {
        var verdict = makeHealthy()
        _ = verdict.receiveReport(from: "b", down, now: .seconds(1))
        verdict.recordRequestSuccess(now: .seconds(1))
        #expect(verdict.receiveReport(from: "c", down, now: .seconds(1)) == .init(checkAction: .checkNow))
        #expect(verdict.recordCheck(failedOnce, now: .seconds(1)) == .none)
        verdict.recordRequestSuccess(now: .seconds(2))
        #expect(verdict.receiveReport(from: "b", down, now: .seconds(2)) == .none)
        // The backend has served no request for a second.
        #expect(
            verdict.receiveReport(from: "c", down, now: .seconds(3))
                == .init(transition: .becameDown, checkAction: .checkSoon)
        )
    }

    @Test func the_own_thresholds_take_out_a_backend_that_serves_requests() {
        var verdict = makeHealthy()
        _ = verdict.recordFailureThresholdReached(now: .seconds(1))
        verdict.recordRequestSuccess(now: .seconds(2))
        #expect(verdict.recordCheck(lost, now: .seconds(2)) == .init(transition: .becameDown))
    }

    @Test func passing_local_check_refutes_and_replaces_checkers() {
        var verdict = makeHealthy()
        _ = verdict.receiveReport(from: "b", down, now: .seconds(1))
        #expect(verdict.receiveReport(from: "c", down, now: .seconds(1)) == .init(checkAction: .checkNow))
        // Only d is left of the checkers, and e and f follow.
        #expect(verdict.recordCheck(reached, now: .seconds(1)) == .init(checkAction: .stopChecking))
        #expect(verdict.healthCheckingMemberNames == ["d", "e", "f"])
        #expect(verdict.receiveReport(from: "b", down, now: .seconds(2)) == .none)
        // A refuted member counts again once its report changes.
        _ = verdict.receiveReport(from: "b", up, now: .seconds(3))
        #expect(verdict.healthCheckingMemberNames == ["b", "d", "e"])
    }

    @Test func a_node_next_in_line_takes_over_from_refuted_checkers() {
        var verdict = makeHealthy(["b", "c", "d", "a"])
        _ = verdict.receiveReport(from: "b", down, now: .seconds(1))
        _ = verdict.receiveReport(from: "c", down, now: .seconds(1))
        #expect(verdict.recordCheck(reached, now: .seconds(1)) == .none)
        #expect(verdict.healthCheckingMemberNames == ["d", "a"] && verdict.isCheckingLocally)
        _ = verdict.receiveReport(from: "b", up, now: .seconds(2))
        #expect(verdict.receiveReport(from: "c", up, now: .seconds(2)) == .init(checkAction: .stopChecking))
    }

    @Test func the_first_three_check_whatever_is_known_of_the_others() {
        var verdict = makeUnchecked(["b", "c", "a", "d"])
        _ = verdict.recordCheck(reached, now: .zero)
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, up, now: .zero) }
        #expect(verdict.isCheckingLocally)
        #expect(
            verdict.setCheckerCandidates(to: ["b", "c", "d", "a"], now: .zero) == .init(checkAction: .stopChecking)
        )
        // Peers rely on the first three candidates.
        #expect(
            verdict.setCheckerCandidates(to: ["b", "c", "d", "a"], excludingFaulty: ["b"], now: .zero)
                == .init(checkAction: .startChecking)
        )
    }

    @Test func faulty_members_are_not_relied_on() {
        var verdict = makeUnchecked(["b", "c", "d", "e"])
        _ = verdict.setCheckerCandidates(to: ["b", "c", "d", "e"], excludingFaulty: ["b", "c"], now: .zero)
        _ = verdict.recordCheck(reached, now: .zero)
        #expect(verdict.receiveReport(from: "d", up, now: .zero) == .init(checkAction: .stopChecking))
        #expect(verdict.receiveReport(from: "b", down, now: .seconds(1)) == .none)
        #expect(verdict.receiveReport(from: "c", down, now: .seconds(1)) == .none)
    }

    @Test func failing_requests_trigger_an_immediate_check() {
        var verdict = makeHealthy()
        #expect(verdict.recordFailureThresholdReached(now: .seconds(1)) == .init(checkAction: .checkNow))
        #expect(verdict.recordFailureThresholdReached(now: .seconds(1)) == .none)
        #expect(verdict.recordCheck(failedOnce, now: .seconds(2)) == .none)
        // A backend that only this node cannot reach is down only here, and local checks continue.
        #expect(verdict.recordCheck(lost, now: .seconds(12)) == .init(transition: .becameDown))
        #expect(verdict.receiveReport(from: "b", up, now: .seconds(20)) == .none)
        #expect(verdict.isCheckingLocally)
        #expect(
            verdict.recordCheck(reached, now: .seconds(22)) == .init(transition: .becameUp, checkAction: .stopChecking)
        )
    }

    @Test func any_peer_success_triggers_a_check_of_a_down_backend() {
        var verdict = makeUnchecked(["b", "c", "d"])
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, down, now: .zero) }
        #expect(verdict.recordCheck(lost, now: .zero) == .init(transition: .becameDown, checkAction: .stopChecking))
        #expect(verdict.receiveReport(from: "e", up, now: .seconds(1)) == .init(checkAction: .checkNow))
        // Only e reaches the backend, which triggers a single local check.
        #expect(verdict.recordCheck(lost, now: .seconds(1)) == .init(checkAction: .stopChecking))
        #expect(verdict.receiveReport(from: "e", up, now: .seconds(2)) == .none)
        #expect(verdict.receiveReport(from: "b", up, now: .seconds(3)) == .init(checkAction: .checkNow))
        #expect(
            verdict.recordCheck(reached, now: .seconds(3)) == .init(transition: .becameUp, checkAction: .stopChecking)
        )
    }

    @Test func down_backend_is_checked_rarely_unless_the_pool_is_down() {
        var verdict = makeUnchecked(["b"])
        _ = verdict.receiveReport(from: "b", down, now: .zero)
        _ = verdict.recordCheck(lost, now: .zero)
        for second in 1..<50 { #expect(verdict.receiveReport(from: "b", down, now: .seconds(second)) == .none) }
        #expect(verdict.nextEvaluationAt == .seconds(50))
        #expect(verdict.expireReportsAndReevaluate(now: .seconds(50)) == .init(checkAction: .startChecking))
        #expect(verdict.recordCheck(lost, now: .seconds(50)) == .init(checkAction: .stopChecking))
        #expect(verdict.setPoolDown(true, now: .seconds(51)) == .init(checkAction: .startChecking))
        #expect(verdict.recordCheck(lost, now: .seconds(52)) == .none)
        // Another backend has recovered, so this one is checked twice more.
        #expect(verdict.setPoolDown(false, now: .seconds(53)) == .none)
        #expect(verdict.recordCheck(lost, now: .seconds(54)) == .none)
        #expect(verdict.recordCheck(lost, now: .seconds(59)) == .init(checkAction: .stopChecking))
    }

    @Test func silence_keeps_the_last_state_until_an_own_check_says_otherwise() {
        var verdict = makeHealthy(["b"])
        #expect(verdict.nextEvaluationAt == .seconds(14))
        #expect(verdict.expireReportsAndReevaluate(now: .seconds(14)) == .none)
        #expect(verdict.nextEvaluationAt == .seconds(17))
        #expect(verdict.expireReportsAndReevaluate(now: .seconds(17)) == .init(checkAction: .startChecking))
        #expect(verdict.nextEvaluationAt == nil)
        #expect(verdict.recordCheck(failedOnce, now: .seconds(18)) == .none)
        #expect(verdict.recordCheck(lost, now: .seconds(28)) == .init(transition: .becameDown))
        // A new successful peer report triggers a check.
        #expect(verdict.receiveReport(from: "b", up, now: .seconds(29)) == .init(checkAction: .checkNow))
        #expect(
            verdict.recordCheck(reached, now: .seconds(29)) == .init(transition: .becameUp, checkAction: .stopChecking)
        )
    }

    // MARK: Which reports count

    @Test func a_stale_health_report_does_not_count() {
        var verdict = makeUnchecked(["b", "c", "d"])
        #expect(
            verdict.receiveReport(from: "b", .init(isUp: true, consecutiveResults: 1, age: .seconds(14)), now: .zero)
                == .none
        )
        #expect(verdict.state == .unchecked && verdict.storedReports.isEmpty)
        #expect(
            verdict.receiveReport(from: "b", .init(isUp: true, consecutiveResults: 1, age: .seconds(13)), now: .zero)
                .transition
                == .becameUp
        )
    }

    @Test func a_health_report_ends_with_its_member() {
        var verdict = makeHealthy()
        _ = verdict.receiveReport(from: "b", down, now: .zero)
        _ = verdict.receiveReport(from: "d", down, now: .zero)
        _ = verdict.recordCheck(reached, now: .zero)
        #expect(verdict.healthCheckingMemberNames == ["c", "e", "f"])
        #expect(verdict.removeMember("b", now: .seconds(1)) == .none)
        #expect(verdict.healthCheckingMemberNames == ["b", "c", "e"])
        #expect(verdict.storedReports.map(\.member) == ["c", "d"])
    }

    @Test func former_checkers_count_until_a_current_one_reports() {
        var verdict = makeHealthy()
        #expect(verdict.setCheckerCandidates(to: ["e", "f", "g"], now: .seconds(1)) == .none)
        #expect(verdict.receiveReport(from: "e", hasJustFailed, now: .seconds(2)) == .init(checkAction: .checkNow))
    }

    @Test func reports_under_the_local_name_are_ignored() {
        var verdict = makeUnchecked(["a", "b", "c"])
        #expect(verdict.receiveReport(from: "a", down, now: .zero) == .none)
        #expect(verdict.removeMember("a", now: .zero) == .none)
        #expect(verdict.storedReports.isEmpty)
    }

    @Test func many_observers_do_not_push_checkers_out() {
        var verdict = makeHealthy()
        for number in 0..<1_000 { _ = verdict.receiveReport(from: "x\(number)", down, now: .seconds(1)) }
        #expect(verdict.storedReports.count == BackendHealthConsensus.maxStoredReports)
        #expect(verdict.storedReports.map(\.member).starts(with: ["b", "c", "d"]))
        #expect(verdict.setCheckerCandidates(to: ["a"], now: .seconds(1)).checkAction == .checkNow)
        #expect(verdict.recordCheck(reached, now: .seconds(2)) == .none)
        #expect(verdict.state == .up)
    }

    @Test func local_report_has_current_ages() {
        var verdict = makeUnchecked(["a"])
        var own = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
        #expect(verdict.localObservation(now: .zero) == nil)
        _ = own.record(isSuccess: false)
        _ = verdict.recordCheck(own, now: .seconds(1))
        let reported = BackendHealthConsensus.Observation(isUp: false, consecutiveResults: 1, age: .seconds(1))
        #expect(verdict.localObservation(now: .seconds(2)) == reported)
        _ = own.record(isSuccess: true)
        _ = own.record(isSuccess: true)
        _ = verdict.recordCheck(own, now: .seconds(6))
        _ = verdict.recordCheck(own, now: .seconds(8))
        let later = BackendHealthConsensus.Observation(
            isUp: true,
            consecutiveResults: 2,
            age: .seconds(1),
            upFor: .seconds(3)
        )
        #expect(verdict.localObservation(now: .seconds(9)) == later)
    }
}
