import Testing

@testable import Health

@Suite struct FaultyMemberDetectorTests {
    /// A backend's state at node `a`, with the given peer reports.
    private func verdict(isUp: Bool, _ reports: [String: Bool]) -> BackendHealthConsensus {
        let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))
        var verdict = BackendHealthConsensus(nodeName: "a", timing: timing, now: .zero)
        _ = verdict.setCheckerCandidates(to: ["a"], now: .zero)
        _ = verdict.recordCheck(
            HealthCheckHistory(state: isUp ? .up : .down, healthyThreshold: 1, unhealthyThreshold: 1),
            now: .zero
        )
        for (member, isUp) in reports {
            _ = verdict.receiveReport(from: member, .init(isUp: isUp, consecutiveResults: 1, age: .zero), now: .zero)
        }
        return verdict
    }

    private func faulty(_ verdicts: BackendHealthConsensus...) -> Set<String> {
        var members = FaultyMemberDetector()
        for verdict in verdicts { members.countReports(verdict) }
        return members.faultyMembers
    }

    @Test func member_that_reports_most_healthy_backends_down_is_faulty() {
        let one = verdict(isUp: true, ["b": false, "c": false, "d": true])
        let two = verdict(isUp: true, ["b": false, "c": true])
        let three = verdict(isUp: true, ["b": true, "d": false])
        #expect(faulty(one, two, three) == ["b"])
        #expect(faulty(one, two, three, verdict(isUp: true, ["b": true])) == [])
    }

    @Test func single_or_locally_down_backends_implicate_nobody() {
        #expect(faulty(verdict(isUp: true, ["b": false])) == [])
        let dead = verdict(isUp: false, ["b": false, "c": false])
        #expect(faulty(dead, dead, dead) == [])
    }
}
