import Testing

@testable import Health

/// Tests of one node, `a`, with a 5 s interval and a 1 s timeout.
///
/// Reports are then fresh for 14 s, the report timeout is 3 s, down backends are rechecked every 50 s, and the grace
/// period after a successful request is 1 s.
@Suite struct ClusterHealthStateTests {
    private static let timing = ClusterHealthState.Timing(interval: .seconds(5), timeout: .seconds(1))

    private let up = ClusterHealthState.Observation(isUp: true, streak: 1, age: .zero)
    private let down = ClusterHealthState.Observation(isUp: false, streak: 1, age: .zero)
    private let hasJustFailed = ClusterHealthState.Observation(isUp: true, streak: 0, age: .zero)
    private let reached = CheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)
    private let lost = CheckHistory(state: .down, healthyThreshold: 1, unhealthyThreshold: 3)
    private var failedOnce: CheckHistory {
        var history = reached
        _ = history.record(isSuccess: false)
        return history
    }

    /// A node that has these checker candidates but no results yet.
    private func begun(_ candidates: [String]) -> ClusterHealthState {
        var verdict = ClusterHealthState(own: "a", timing: Self.timing, now: .zero)
        _ = verdict.assigned(to: candidates, now: .zero)
        return verdict
    }

    /// A node whose local check and checkers all report the backend up.
    private func calm(_ candidates: [String] = ["b", "c", "d", "e", "f"]) -> ClusterHealthState {
        var verdict = begun(candidates)
        for member in candidates.prefix(3) where member != "a" { _ = verdict.heard(from: member, up, now: .zero) }
        _ = verdict.checked(reached, now: .zero)
        return verdict
    }

    @Test func times_follow_from_the_check() {
        #expect(Self.timing.freshFor == .seconds(14))
        #expect(Self.timing.patience == .seconds(3))
        #expect(Self.timing.trust == .seconds(50))
        #expect(Self.timing.proof == .seconds(1))
        #expect(ClusterHealthState.Timing(interval: .milliseconds(500), timeout: .seconds(1)).proof == .milliseconds(250))
    }

    @Test func a_node_alone_follows_its_own_checks() {
        var verdict = ClusterHealthState(own: "a", timing: Self.timing, now: .zero)
        #expect(verdict.state == .unchecked && !verdict.isChecking)
        #expect(verdict.assigned(to: ["a"], now: .zero) == .init(checks: .begin))
        #expect(verdict.checked(reached, now: .seconds(1)) == .init(verdict: .becameUp))
        #expect(verdict.checked(failedOnce, now: .seconds(6)) == .none)
        #expect(verdict.checked(lost, now: .seconds(11)) == .init(verdict: .becameDown))
        #expect(verdict.checked(reached, now: .seconds(16)) == .init(verdict: .becameUp))
    }

    // MARK: When a node checks

    @Test func a_node_looks_once_for_itself_and_then_relies_on_the_checkers() {
        var verdict = ClusterHealthState(own: "a", timing: Self.timing, now: .zero)
        #expect(verdict.assigned(to: ["b", "c", "d"], now: .zero) == .init(checks: .begin))
        // A peer's report is enough for the initial state.
        #expect(verdict.heard(from: "b", up, now: .seconds(1)) == .init(verdict: .becameUp))
        #expect(!verdict.isReached)
        #expect(verdict.checked(reached, now: .seconds(1)) == .init(checks: .end))
        #expect(verdict.isReached)
        #expect(verdict.ownObservation(now: .seconds(1)) == nil)
        for second in 2...100 {
            for member in ["b", "c", "d"] {
                #expect(verdict.heard(from: member, up, now: .seconds(second)) == .none)
            }
        }
    }

    @Test func a_majority_that_fails_makes_it_look_at_once_and_a_failed_look_takes_the_backend_out() {
        var verdict = calm()
        #expect(verdict.heard(from: "b", hasJustFailed, now: .seconds(1)) == .none)
        #expect(verdict.heard(from: "c", hasJustFailed, now: .seconds(2)) == .init(checks: .now))
        #expect(verdict.checked(failedOnce, now: .seconds(2)) == .none)
        #expect(verdict.heard(from: "b", down, now: .seconds(11)) == .none)
        #expect(verdict.heard(from: "c", down, now: .seconds(12)) == .init(verdict: .becameDown, checks: .soon))
        // The local threshold has not been reached yet.
        #expect(verdict.isDoubtful && verdict.isChecking)
        #expect(verdict.checked(failedOnce, now: .seconds(12)) == .init(checks: .soon))
        #expect(verdict.checked(lost, now: .seconds(12)) == .init(checks: .end))
        #expect(!verdict.isDoubtful)
    }

    @Test func others_do_not_take_out_a_backend_that_has_just_served_a_request() {
        var verdict = calm()
        _ = verdict.heard(from: "b", down, now: .seconds(1))
        verdict.served(now: .seconds(1))
        #expect(verdict.heard(from: "c", down, now: .seconds(1)) == .init(checks: .now))
        #expect(verdict.checked(failedOnce, now: .seconds(1)) == .none)
        verdict.served(now: .seconds(2))
        #expect(verdict.heard(from: "b", down, now: .seconds(2)) == .none)
        // The backend has served no request for a second.
        #expect(verdict.heard(from: "c", down, now: .seconds(3)) == .init(verdict: .becameDown, checks: .soon))
    }

    @Test func the_own_thresholds_take_out_a_backend_that_serves_requests() {
        var verdict = calm()
        _ = verdict.failed(now: .seconds(1))
        verdict.served(now: .seconds(2))
        #expect(verdict.checked(lost, now: .seconds(2)) == .init(verdict: .becameDown))
    }

    @Test func a_look_that_succeeds_refutes_the_others_and_other_members_take_their_place() {
        var verdict = calm()
        _ = verdict.heard(from: "b", down, now: .seconds(1))
        #expect(verdict.heard(from: "c", down, now: .seconds(1)) == .init(checks: .now))
        // Only d is left of the checkers, and e and f follow.
        #expect(verdict.checked(reached, now: .seconds(1)) == .init(checks: .end))
        #expect(verdict.checkers == ["d", "e", "f"])
        #expect(verdict.heard(from: "b", down, now: .seconds(2)) == .none)
        // A refuted member counts again once its report changes.
        _ = verdict.heard(from: "b", up, now: .seconds(3))
        #expect(verdict.checkers == ["b", "d", "e"])
    }

    @Test func a_node_next_in_line_takes_over_from_refuted_checkers() {
        var verdict = calm(["b", "c", "d", "a"])
        _ = verdict.heard(from: "b", down, now: .seconds(1))
        _ = verdict.heard(from: "c", down, now: .seconds(1))
        #expect(verdict.checked(reached, now: .seconds(1)) == .none)
        #expect(verdict.checkers == ["d", "a"] && verdict.isChecking)
        _ = verdict.heard(from: "b", up, now: .seconds(2))
        #expect(verdict.heard(from: "c", up, now: .seconds(2)) == .init(checks: .end))
    }

    @Test func the_first_three_check_whatever_is_known_of_the_others() {
        var verdict = begun(["b", "c", "a", "d"])
        _ = verdict.checked(reached, now: .zero)
        for member in ["b", "c", "d"] { _ = verdict.heard(from: member, up, now: .zero) }
        #expect(verdict.isChecking)
        #expect(verdict.assigned(to: ["b", "c", "d", "a"], now: .zero) == .init(checks: .end))
        // Older releases rely only on the first three candidates.
        #expect(verdict.assigned(to: ["b", "c", "d", "a"], without: ["b"], now: .zero) == .init(checks: .begin))
    }

    @Test func members_with_a_fault_of_their_own_are_not_relied_on() {
        var verdict = begun(["b", "c", "d", "e"])
        _ = verdict.assigned(to: ["b", "c", "d", "e"], without: ["b", "c"], now: .zero)
        _ = verdict.checked(reached, now: .zero)
        #expect(verdict.heard(from: "d", up, now: .zero) == .init(checks: .end))
        #expect(verdict.heard(from: "b", down, now: .seconds(1)) == .none)
        #expect(verdict.heard(from: "c", down, now: .seconds(1)) == .none)
    }

    @Test func requests_that_fail_make_it_look_at_once() {
        var verdict = calm()
        #expect(verdict.failed(now: .seconds(1)) == .init(checks: .now))
        #expect(verdict.failed(now: .seconds(1)) == .none)
        #expect(verdict.checked(failedOnce, now: .seconds(2)) == .none)
        // A backend that only this node cannot reach is down only here, and local checks continue.
        #expect(verdict.checked(lost, now: .seconds(12)) == .init(verdict: .becameDown))
        #expect(verdict.heard(from: "b", up, now: .seconds(20)) == .none)
        #expect(verdict.isChecking)
        #expect(verdict.checked(reached, now: .seconds(22)) == .init(verdict: .becameUp, checks: .end))
    }

    @Test func any_success_makes_it_look_at_a_backend_that_is_down() {
        var verdict = begun(["b", "c", "d"])
        for member in ["b", "c", "d"] { _ = verdict.heard(from: member, down, now: .zero) }
        #expect(verdict.checked(lost, now: .zero) == .init(verdict: .becameDown, checks: .end))
        #expect(verdict.heard(from: "e", up, now: .seconds(1)) == .init(checks: .now))
        // Only e reaches the backend, which triggers a single local check.
        #expect(verdict.checked(lost, now: .seconds(1)) == .init(checks: .end))
        #expect(verdict.heard(from: "e", up, now: .seconds(2)) == .none)
        #expect(verdict.heard(from: "b", up, now: .seconds(3)) == .init(checks: .now))
        #expect(verdict.checked(reached, now: .seconds(3)) == .init(verdict: .becameUp, checks: .end))
    }

    @Test func a_backend_that_is_down_is_looked_at_now_and_then_and_all_the_time_where_nothing_else_is_up() {
        var verdict = begun(["b"])
        _ = verdict.heard(from: "b", down, now: .zero)
        _ = verdict.checked(lost, now: .zero)
        for second in 1..<50 { #expect(verdict.heard(from: "b", down, now: .seconds(second)) == .none) }
        #expect(verdict.nextEvent == .seconds(50))
        #expect(verdict.tick(now: .seconds(50)) == .init(checks: .begin))
        #expect(verdict.checked(lost, now: .seconds(50)) == .init(checks: .end))
        #expect(verdict.needed(true, now: .seconds(51)) == .init(checks: .begin))
        #expect(verdict.checked(lost, now: .seconds(52)) == .none)
        // Another backend has recovered, so this one is checked twice more.
        #expect(verdict.needed(false, now: .seconds(53)) == .none)
        #expect(verdict.checked(lost, now: .seconds(54)) == .none)
        #expect(verdict.checked(lost, now: .seconds(59)) == .init(checks: .end))
    }

    @Test func silence_keeps_the_last_state_until_an_own_check_says_otherwise() {
        var verdict = calm(["b"])
        #expect(verdict.nextEvent == .seconds(14))
        #expect(verdict.tick(now: .seconds(14)) == .none)
        #expect(verdict.nextEvent == .seconds(17))
        #expect(verdict.tick(now: .seconds(17)) == .init(checks: .begin))
        #expect(verdict.nextEvent == nil)
        #expect(verdict.checked(failedOnce, now: .seconds(18)) == .none)
        #expect(verdict.checked(lost, now: .seconds(28)) == .init(verdict: .becameDown))
        // A new successful peer report triggers a check.
        #expect(verdict.heard(from: "b", up, now: .seconds(29)) == .init(checks: .now))
        #expect(verdict.checked(reached, now: .seconds(29)) == .init(verdict: .becameUp, checks: .end))
    }

    // MARK: Which reports count

    @Test func a_stale_opinion_does_not_count() {
        var verdict = begun(["b", "c", "d"])
        #expect(verdict.heard(from: "b", .init(isUp: true, streak: 1, age: .seconds(14)), now: .zero) == .none)
        #expect(verdict.state == .unchecked && verdict.records.isEmpty)
        #expect(
            verdict.heard(from: "b", .init(isUp: true, streak: 1, age: .seconds(13)), now: .zero).verdict == .becameUp
        )
    }

    @Test func an_opinion_ends_with_its_member() {
        var verdict = calm()
        _ = verdict.heard(from: "b", down, now: .zero)
        _ = verdict.heard(from: "d", down, now: .zero)
        _ = verdict.checked(reached, now: .zero)
        #expect(verdict.checkers == ["c", "e", "f"])
        #expect(verdict.gone("b", now: .seconds(1)) == .none)
        #expect(verdict.checkers == ["b", "c", "e"])
        #expect(verdict.records.map(\.member) == ["c", "d"])
    }

    @Test func former_checkers_count_only_while_no_present_one_speaks() {
        var verdict = calm()
        #expect(verdict.assigned(to: ["e", "f", "g"], now: .seconds(1)) == .none)
        #expect(verdict.heard(from: "e", hasJustFailed, now: .seconds(2)) == .init(checks: .now))
    }

    @Test func nobody_speaks_in_this_nodes_name() {
        var verdict = begun(["a", "b", "c"])
        #expect(verdict.heard(from: "a", down, now: .zero) == .none)
        #expect(verdict.gone("a", now: .zero) == .none)
        #expect(verdict.records.isEmpty)
    }

    @Test func many_observers_do_not_push_checkers_out() {
        var verdict = calm()
        for number in 0..<1_000 { _ = verdict.heard(from: "x\(number)", down, now: .seconds(1)) }
        #expect(verdict.records.count == ClusterHealthState.recordsMax)
        #expect(verdict.records.map(\.member).starts(with: ["b", "c", "d"]))
        #expect(verdict.assigned(to: ["a"], now: .seconds(1)).checks == .now)
        #expect(verdict.checked(reached, now: .seconds(2)) == .none)
        #expect(verdict.state == .up)
    }

    @Test func the_own_opinion_is_told_with_its_ages() {
        var verdict = begun(["a"])
        var own = CheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
        #expect(verdict.ownObservation(now: .zero) == nil)
        _ = own.record(isSuccess: false)
        _ = verdict.checked(own, now: .seconds(1))
        let told = ClusterHealthState.Observation(isUp: false, streak: 1, age: .seconds(1))
        #expect(verdict.ownObservation(now: .seconds(2)) == told)
        _ = own.record(isSuccess: true)
        _ = own.record(isSuccess: true)
        _ = verdict.checked(own, now: .seconds(6))
        _ = verdict.checked(own, now: .seconds(8))
        let later = ClusterHealthState.Observation(isUp: true, streak: 2, age: .seconds(1), upFor: .seconds(3))
        #expect(verdict.ownObservation(now: .seconds(9)) == later)
    }
}
