import Health
import Testing

/// How node `a` adopts an earlier slow start when its local check completes before any peer report.
@Suite struct AdoptedStartTests {
    private func verdict(checkers: [String]) -> ClusterHealthState {
        let timing = ClusterHealthState.Timing(interval: .seconds(5), timeout: .seconds(1))
        var verdict = ClusterHealthState(own: "a", timing: timing, now: .zero)
        _ = verdict.assigned(to: checkers, now: .zero)
        return verdict
    }

    private func up(for seconds: Int?) -> ClusterHealthState.Observation {
        .init(isUp: true, streak: 1, age: .zero, upFor: seconds.map { .seconds($0) })
    }

    private let found = CheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)

    @Test func a_node_whose_own_check_comes_first_tells_the_start_it_hears_of_later() {
        var verdict = verdict(checkers: ["a", "b"])
        _ = verdict.checked(found, now: .seconds(1))
        #expect(verdict.upSince == nil)
        _ = verdict.heard(from: "b", up(for: 4), now: .seconds(2))
        #expect(verdict.upSince == .seconds(-2))
        #expect(verdict.ownObservation(now: .seconds(2))?.upFor == .seconds(4))
        _ = verdict.checked(found, now: .seconds(3))
        #expect(verdict.ownObservation(now: .seconds(3))?.upFor == .seconds(5))
        // The start time outlives the member that observed it.
        _ = verdict.gone("b", now: .seconds(4))
        #expect(verdict.upSince == .seconds(-2))
    }

    @Test func nodes_that_restart_do_not_end_a_ramp_by_their_number() {
        // Both peers know the start time. This node restarts, and then one of the peers.
        var verdict = verdict(checkers: ["a", "b", "c"])
        _ = verdict.checked(found, now: .seconds(1))
        _ = verdict.heard(from: "b", up(for: 4), now: .seconds(2))
        _ = verdict.heard(from: "c", up(for: 4), now: .seconds(2))
        _ = verdict.gone("c", now: .seconds(3))
        _ = verdict.heard(from: "c", up(for: nil), now: .seconds(3))
        #expect(verdict.upSince == .seconds(-2))
    }

    @Test func what_most_of_the_others_have_up_since_ever_is_not_ramped_for_one_who_lost_it() {
        var verdict = verdict(checkers: ["a", "b", "c", "d"])
        _ = verdict.checked(found, now: .seconds(10))
        _ = verdict.heard(from: "b", up(for: nil), now: .seconds(11))
        _ = verdict.heard(from: "c", up(for: nil), now: .seconds(11))
        _ = verdict.heard(from: "d", up(for: 5), now: .seconds(11))
        #expect(verdict.upSince == nil)
        #expect(verdict.ownObservation(now: .seconds(11))?.upFor == nil)
    }

    @Test func a_start_after_this_node_had_it_up_is_not_taken_over() {
        var verdict = verdict(checkers: ["a", "b"])
        _ = verdict.checked(found, now: .seconds(1))
        _ = verdict.heard(from: "b", up(for: nil), now: .seconds(1))
        _ = verdict.checked(found, now: .seconds(50))
        // Only the peer lost the backend for a while.
        _ = verdict.heard(from: "b", up(for: 5), now: .seconds(51))
        #expect(verdict.ownObservation(now: .seconds(51))?.upFor == nil)
    }
}
