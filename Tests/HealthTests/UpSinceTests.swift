import Health
import Testing

/// When node `a` considers a backend to have come up.
@Suite struct UpSinceTests {
    private func verdict(checkers: [String], isAdded: Bool = false) -> BackendHealthConsensus {
        let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))
        var verdict = BackendHealthConsensus(nodeName: "a", timing: timing, isAddedAtRuntime: isAdded, now: .zero)
        _ = verdict.setCheckerCandidates(to: checkers, now: .zero)
        return verdict
    }

    private func up(for seconds: Int?) -> BackendHealthConsensus.Observation {
        .init(isUp: true, consecutiveResults: 1, age: .zero, upFor: seconds.map { .seconds($0) })
    }

    private let down = BackendHealthConsensus.Observation(isUp: false, consecutiveResults: 1, age: .zero)

    private func history(_ state: HealthCheckHistory.State) -> HealthCheckHistory {
        HealthCheckHistory(state: state, healthyThreshold: 1, unhealthyThreshold: 3)
    }

    @Test func first_result_does_not_begin_slow_start() {
        var verdict = verdict(checkers: ["a"])
        _ = verdict.recordCheck(history(.up), now: .seconds(1))
        #expect(verdict.state == .up)
        #expect(verdict.upSince == nil)
    }

    @Test func a_backend_that_is_added_to_a_pool_in_use_comes_up_with_its_first_result() {
        var verdict = verdict(checkers: ["a"], isAdded: true)
        _ = verdict.recordCheck(history(.up), now: .seconds(1))
        #expect(verdict.upSince == .seconds(1))
    }

    @Test func recovery_time_is_that_of_the_first_passing_check() {
        var verdict = verdict(checkers: ["a"])
        _ = verdict.recordCheck(history(.down), now: .seconds(1))
        #expect(verdict.upSince == nil)
        _ = verdict.recordCheck(history(.up), now: .seconds(6))
        _ = verdict.recordCheck(history(.up), now: .seconds(11))
        #expect(verdict.upSince == .seconds(6))
        _ = verdict.recordCheck(history(.down), now: .seconds(16))
        #expect(verdict.upSince == nil)
    }

    @Test func up_since_is_when_a_majority_saw_it_up() {
        var verdict = verdict(checkers: ["b", "c", "d"])
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, down, now: .seconds(90)) }
        _ = verdict.recordCheck(history(.down), now: .seconds(90))
        _ = verdict.receiveReport(from: "b", up(for: 10), now: .seconds(100))
        _ = verdict.recordCheck(history(.up), now: .seconds(100))
        #expect(verdict.upSince == .seconds(90))
        _ = verdict.receiveReport(from: "c", up(for: 1), now: .seconds(101))
        #expect(verdict.upSince == .seconds(100))
        // A later start changes nothing. A newly learned earlier start does, equally on all nodes.
        _ = verdict.receiveReport(from: "d", up(for: 1), now: .seconds(103))
        #expect(verdict.upSince == .seconds(100))
        _ = verdict.receiveReport(from: "d", up(for: 5), now: .seconds(103))
        #expect(verdict.upSince == .seconds(98))
    }

    @Test func minority_outage_does_not_begin_slow_start() {
        var verdict = verdict(checkers: ["a", "b", "c"])
        _ = verdict.receiveReport(from: "b", up(for: nil), now: .zero)
        _ = verdict.receiveReport(from: "c", up(for: nil), now: .zero)
        _ = verdict.recordCheck(history(.down), now: .seconds(1))
        #expect(verdict.state == .down)
        _ = verdict.recordCheck(history(.up), now: .seconds(6))
        #expect(verdict.state == .up)
        #expect(verdict.upSince == nil)
    }

    @Test func backend_stays_warm_on_a_node_that_never_lost_it() {
        var verdict = verdict(checkers: ["b", "c", "d"])
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, up(for: nil), now: .seconds(1)) }
        _ = verdict.recordCheck(history(.up), now: .seconds(1))
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, down, now: .seconds(90)) }
        _ = verdict.recordCheck(history(.up), now: .seconds(90))
        for member in ["b", "c", "d"] { _ = verdict.receiveReport(from: member, up(for: 1), now: .seconds(100)) }
        #expect(verdict.state == .up)
        #expect(verdict.upSince == nil)
    }

    @Test func a_node_that_joins_shares_the_ramp() {
        var verdict = verdict(checkers: ["a", "b", "c"])
        _ = verdict.receiveReport(from: "b", up(for: 4), now: .seconds(10))
        _ = verdict.receiveReport(from: "c", up(for: 3), now: .seconds(10))
        #expect(verdict.upSince == .seconds(7))
        // The first local result changes nothing, and the node reports the adopted start.
        _ = verdict.recordCheck(history(.up), now: .seconds(11))
        #expect(verdict.upSince == .seconds(7))
        #expect(verdict.localObservation(now: .seconds(11))?.upFor == .seconds(4))
    }

    @Test func checkers_that_take_over_keep_the_start() {
        var verdict = verdict(checkers: ["b", "c", "d"])
        for (member, seconds) in [("b", 6), ("c", 5), ("d", 4)] {
            _ = verdict.receiveReport(from: member, up(for: seconds), now: .seconds(10))
        }
        #expect(verdict.upSince == .seconds(5))
        #expect(verdict.removeMember("c", now: .seconds(11)) == .none)
        _ = verdict.setCheckerCandidates(to: ["a", "b", "d"], now: .seconds(11))
        // With two votes, the later one completes the majority.
        #expect(verdict.upSince == .seconds(6))
        _ = verdict.recordCheck(history(.up), now: .seconds(12))
        #expect(verdict.upSince == .seconds(6))
        _ = verdict.removeMember("b", now: .seconds(13))
        #expect(verdict.upSince == .seconds(6))
    }

    @Test func silence_does_not_end_the_ramp() {
        var verdict = verdict(checkers: ["b", "c", "d"])
        _ = verdict.receiveReport(from: "b", up(for: 2), now: .seconds(10))
        _ = verdict.expireReportsAndReevaluate(now: .seconds(30))
        #expect(verdict.state == .up)
        #expect(verdict.upSince == .seconds(8))
    }

    @Test func a_tie_that_the_own_check_decides_counts_from_it() {
        var verdict = verdict(checkers: ["a", "b"])
        _ = verdict.recordCheck(history(.down), now: .seconds(1))
        _ = verdict.receiveReport(from: "b", down, now: .seconds(1))
        _ = verdict.recordCheck(history(.up), now: .seconds(6))
        #expect(verdict.state == .up)
        #expect(verdict.upSince == .seconds(6))
    }

    @Test func negative_ages_are_harmless() {
        var verdict = verdict(checkers: ["b"])
        _ = verdict.receiveReport(
            from: "b",
            .init(isUp: true, consecutiveResults: -1, age: .seconds(-5), upFor: .seconds(-5)),
            now: .seconds(10)
        )
        #expect(verdict.upSince == .seconds(10))
        _ = verdict.receiveReport(
            from: "b",
            .init(isUp: false, consecutiveResults: 0, age: .seconds(1 << 40)),
            now: .seconds(11)
        )
        #expect(verdict.state == .up)
    }
}
