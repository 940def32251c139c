import Control
import FoundationEssentials
import TestTraits
import Testing

@testable import apus

@Suite("Rollouts without some hosts", .sockets)
struct RolloutOmissionTests {
    /// Returns a report in which `a` and `b` take part and serve revision 2, and `c` serves revision 1.
    private func report(isReady: Bool = true) throws -> RolloutsDocument {
        let json = """
            {"settled": 2, "id": "1", "members": [], "rollouts": [
              {"id": "1", "number": 2, "hash": "", "state": "done", "began": 1, "steps": [{"hosts": ["a", "b"]}]}]}
            """
        var report = try JSONDecoder().decode(RolloutsDocument.self, from: Data(json.utf8))
        report.members = zip(["a", "b", "c"], [2, 2, 1]).map {
            .init(name: "\($0)-1", host: $0, participation: .participating, servedRevision: $1, isReady: isReady)
        }
        return report
    }

    @Test("an omitted host is not waited for, and causes a warning while it is ready", arguments: [true, false])
    func omitted(isReady: Bool) throws {
        let report = try report(isReady: isReady)
        let omission = RolloutOmission(hosts: ["c"])
        #expect(omission.removingMembers(from: report).membersOnOutdatedRevision.isEmpty)
        #expect(omission.warnings(for: report).count == (isReady ? 1 : 0))
        #expect(RolloutOmission().removingMembers(from: report) == report)
    }

    @Test("the option is suggested only if some hosts found no error")
    func suggestion() throws {
        let report = try report()
        func suggestion(_ reasons: String...) -> String? {
            var rollout = report.rollouts[0]
            (rollout.state, rollout.reasons) = ("rejected", reasons)
            return RolloutOmission.suggestion(after: rollout, in: report)
        }
        #expect(suggestion("b-1: error: the disk is full")?.hasSuffix("add --without b") == true)
        #expect(suggestion("a-1, b-1: site.yaml:3: error") == nil)
        #expect(suggestion("a-1: error", "b-1: error") == nil)
        #expect(suggestion("taken back by root") == nil)
    }
}
