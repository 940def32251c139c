import Testing

@testable import Health

/// A backend that only some members of a cluster know, since lists of backends may differ for a while.
@Suite struct PartlyKnownBackendTests {
    private static let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))
    private var reached: HealthCheckHistory {
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 3)
        _ = history.record(isSuccess: true)
        return history
    }

    /// How often each member that knows the backend checked it between 100 s and 200 s.
    private func checks(by knowing: [String], candidates: [String]) -> [Int] {
        var verdicts = knowing.map {
            BackendHealthConsensus(nodeName: $0, timing: Self.timing, isAddedAtRuntime: true, now: .zero)
        }
        var nextChecks = knowing.map { _ in 0 }
        var counts = knowing.map { _ in 0 }
        for index in verdicts.indices { _ = verdicts[index].setCheckerCandidates(to: candidates, now: .zero) }
        for second in 0..<200 {
            let now = Duration.seconds(second)
            for index in verdicts.indices {
                _ = verdicts[index].expireReportsAndReevaluate(now: now)
                guard verdicts[index].isCheckingLocally, nextChecks[index] <= second else { continue }
                _ = verdicts[index].recordCheck(reached, now: now)
                nextChecks[index] = second + 5
                if second >= 100 { counts[index] += 1 }
            }
            for (index, member) in knowing.enumerated() {
                guard let word = verdicts[index].localObservation(now: now) else { continue }
                for other in verdicts.indices where other != index {
                    _ = verdicts[other].receiveReport(from: member, word, now: now)
                }
            }
        }
        return counts
    }

    @Test func one_member_checks_a_backend_that_no_checker_knows() {
        let candidates = ["a", "b", "c", "d", "e", "f", "g", "h"]
        #expect(checks(by: ["x"], candidates: candidates) == [20])
        #expect(checks(by: ["x", "y"], candidates: candidates) == [20, 0])
        #expect(checks(by: ["z", "y", "x"], candidates: candidates) == [0, 0, 20])
        // Standby candidates take precedence.
        #expect(checks(by: ["x", "h", "e"], candidates: candidates) == [0, 0, 20])
    }

    @Test func members_rely_on_the_checker_that_knows_the_backend() {
        #expect(checks(by: ["a", "c", "x"], candidates: ["b", "c", "d", "a"]) == [0, 20, 0])
    }
}
