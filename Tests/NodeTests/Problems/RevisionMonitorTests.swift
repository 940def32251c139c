import Testing

@testable import Node

@Suite struct RevisionMonitorTests {
    private func problems(_ missing: [Int?], isInRollout: Bool = false) -> [String?] {
        var monitor = RevisionMonitor()
        return missing.enumerated().map { step, revision in
            monitor.update(
                missingRevision: revision,
                isInRollout: isInRollout,
                now: .seconds(3 * step)
            )
        }
    }

    @Test func a_node_that_stays_behind_is_listed_until_it_catches_up() {
        let text = "does not serve the committed revision 2; run 'apus rollout list' to see why"
        #expect(problems([2, 2, 2, nil]) == [nil, nil, text, nil])
    }

    @Test func brief_delays_and_running_rollouts_are_no_problem() {
        #expect(problems([2, 2, nil, 3, 3, nil]).allSatisfy { $0 == nil })
        #expect(problems([2, 2, 2, 2], isInRollout: true).allSatisfy { $0 == nil })
    }
}
