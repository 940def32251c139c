import Health
import Testing

/// How node `a` adopts an earlier slow start when its local check completes before any peer report.
@Suite struct AdoptedStartTests {
    private func verdict(checkers: [String]) -> BackendHealthConsensus {
        let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))
        var verdict = BackendHealthConsensus(nodeName: "a", timing: timing, now: .zero)
        _ = verdict.setCheckerCandidates(to: checkers, now: .zero)
        return verdict
    }

    private func up(for seconds: Int?) -> BackendHealthConsensus.Observation {
        .init(isUp: true, consecutiveResults: 1, age: .zero, upFor: seconds.map { .seconds($0) })
    }

    private let found = HealthCheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)

    @Test func start_is_adopted_after_the_first_local_check() {
        var verdict = verdict(checkers: ["a", "b"])
        _ = verdict.recordCheck(found, now: .seconds(1))
        #expect(verdict.upSince == nil)
        _ = verdict.receiveReport(from: "b", up(for: 4), now: .seconds(2))
        #expect(verdict.upSince == .seconds(-2))
        #expect(verdict.localObservation(now: .seconds(2))?.upFor == .seconds(4))
        _ = verdict.recordCheck(found, now: .seconds(3))
        #expect(verdict.localObservation(now: .seconds(3))?.upFor == .seconds(5))
        // The start time outlives the member that observed it.
        _ = verdict.removeMember("b", now: .seconds(4))
        #expect(verdict.upSince == .seconds(-2))
    }

    @Test func restarted_majority_does_not_end_slow_start() {
        // Both peers know the start time. This node restarts, and then one of the peers.
        var verdict = verdict(checkers: ["a", "b", "c"])
        _ = verdict.recordCheck(found, now: .seconds(1))
        _ = verdict.receiveReport(from: "b", up(for: 4), now: .seconds(2))
        _ = verdict.receiveReport(from: "c", up(for: 4), now: .seconds(2))
        _ = verdict.removeMember("c", now: .seconds(3))
        _ = verdict.receiveReport(from: "c", up(for: nil), now: .seconds(3))
        #expect(verdict.upSince == .seconds(-2))
    }

    @Test func one_members_outage_does_not_cause_slow_start() {
        var verdict = verdict(checkers: ["a", "b", "c", "d"])
        _ = verdict.recordCheck(found, now: .seconds(10))
        _ = verdict.receiveReport(from: "b", up(for: nil), now: .seconds(11))
        _ = verdict.receiveReport(from: "c", up(for: nil), now: .seconds(11))
        _ = verdict.receiveReport(from: "d", up(for: 5), now: .seconds(11))
        #expect(verdict.upSince == nil)
        #expect(verdict.localObservation(now: .seconds(11))?.upFor == nil)
    }

    @Test func a_start_after_this_node_had_it_up_is_not_taken_over() {
        var verdict = verdict(checkers: ["a", "b"])
        _ = verdict.recordCheck(found, now: .seconds(1))
        _ = verdict.receiveReport(from: "b", up(for: nil), now: .seconds(1))
        _ = verdict.recordCheck(found, now: .seconds(50))
        // Only the peer lost the backend for a while.
        _ = verdict.receiveReport(from: "b", up(for: 5), now: .seconds(51))
        #expect(verdict.localObservation(now: .seconds(51))?.upFor == nil)
    }
}
