import Control
import FoundationEssentials
import TestTraits
import Testing

@testable import apus

@Suite("Waiting for nodes after a rollout", .sockets)
struct RolloutConvergenceMonitorTests {
    /// Polls once a second, and returns the number of the final poll.
    ///
    /// Each poll lists the revisions that two hosts
    /// serve after the rollout of revision 2, with nil for a host that does not respond.
    private func finalPoll(of polls: [[Int?]], isGone: Bool = false) throws -> Int? {
        let json = """
            {"settled": 2, "members": [], "rollouts": [
              {"id": "1", "number": 2, "hash": "", "state": "done", "began": 1, "steps": [{"hosts": ["a", "b"]}]}]}
            """
        var report = try JSONDecoder().decode(RolloutsDocument.self, from: Data(json.utf8))
        var monitor = RolloutConvergenceMonitor()
        let start = ContinuousClock.now
        for (index, revisions) in polls.enumerated() {
            report.members = zip(["a", "b"], revisions).map {
                .init(name: $0, host: $0, participation: $1 == nil ? .unresponsive : .participating, servedRevision: $1)
            }
            report.members[1].isPresumedGone = isGone ? true : nil
            if monitor.isFinal(report, now: start + .seconds(index)) { return index + 1 }
        }
        return nil
    }

    @Test("polling ends when all hosts serve the revision")
    func converges() throws {
        #expect(try finalPoll(of: [[2, 2]]) == 1)
        #expect(try finalPoll(of: [[2, 1], [2, 1], [2, 2]]) == 3)
    }

    @Test("a host that misses a poll is polled again")
    func missedPolls() throws {
        #expect(try finalPoll(of: [[2, nil], [2, 2]]) == 2)
        #expect(try finalPoll(of: [[2, nil], [2, nil], [nil, 2], [2, nil], [2, 2]]) == 5)
    }

    @Test("a host that is presumed gone is not waited for")
    func gone() throws {
        #expect(try finalPoll(of: [[2, nil]], isGone: true) == 1)
    }

    @Test("polling ends early for an unreachable host, and at the timeout for an outdated one")
    func givesUp() throws {
        #expect(try finalPoll(of: Array(repeating: [2, nil], count: 30)) == 3)
        #expect(try finalPoll(of: Array(repeating: [2, 1], count: 30)) == 22)
    }
}
