import Testing

@testable import Health

@Suite struct FaultyMemberDetectorTests {
    /// A backend's state at node `a`, with the given peer reports.
    private func verdict(isUp: Bool, _ words: [String: Bool]) -> ClusterHealthState {
        let timing = ClusterHealthState.Timing(interval: .seconds(5), timeout: .seconds(1))
        var verdict = ClusterHealthState(own: "a", timing: timing, now: .zero)
        _ = verdict.assigned(to: ["a"], now: .zero)
        _ = verdict.checked(
            CheckHistory(state: isUp ? .up : .down, healthyThreshold: 1, unhealthyThreshold: 1),
            now: .zero
        )
        for (member, isUp) in words {
            _ = verdict.heard(from: member, .init(isUp: isUp, streak: 1, age: .zero), now: .zero)
        }
        return verdict
    }

    private func faulty(_ verdicts: ClusterHealthState...) -> Set<String> {
        var members = FaultyMemberDetector()
        for verdict in verdicts { members.count(verdict) }
        return members.names
    }

    @Test func who_finds_most_backends_down_that_are_up_here_has_a_fault_of_its_own() {
        let one = verdict(isUp: true, ["b": false, "c": false, "d": true])
        let two = verdict(isUp: true, ["b": false, "c": true])
        let three = verdict(isUp: true, ["b": true, "d": false])
        #expect(faulty(one, two, three) == ["b"])
        #expect(faulty(one, two, three, verdict(isUp: true, ["b": true])) == [])
    }

    @Test func one_backend_is_not_enough_and_what_is_down_here_too_says_nothing() {
        #expect(faulty(verdict(isUp: true, ["b": false])) == [])
        let dead = verdict(isUp: false, ["b": false, "c": false])
        #expect(faulty(dead, dead, dead) == [])
    }
}
