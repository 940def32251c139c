import Gossip
import TestTraits
import Testing

@testable import Cluster

@Suite("Member connectivity diagnostics", .gossip)
struct MemberConnectivityProblemTests {
    /// The problems that node `own` at 192.0.2.1 reports for members at 192.0.2.2 and up.
    private func problems(_ others: [(name: String, isTCPOnly: Bool)]) throws -> [String] {
        let members = try ([("own", false)] + others).enumerated().map { index, member in
            let address = try #require(PeerAddress(bytes: [192, 0, 2, UInt8(index + 1)], port: 7_946))
            return ClusterView.Member(
                identity: MemberIdentity(name: member.0, epoch: 1),
                state: .alive,
                address: address,
                metadata: MemberMetadata(host: ""),
                isTCPOnly: member.1
            )
        }
        let view = ClusterView(localIdentity: members[0].identity, members: members, overrides: [])
        return MemberConnectivityProblem.problems(in: view).map { "\($0.name) \($0.message)" }
    }

    @Test("a member that is unreachable over UDP is reported with its port")
    func one() throws {
        let found = try problems([("a", false), ("b", true)])
        #expect(found == ["b cannot be reached over UDP, though TCP works: open 192.0.2.3:7946 for UDP"])
        #expect(try problems([("a", true)]).first?.contains("192.0.2.2:7946") == true)
    }

    @Test("if UDP fails for all members, the local port is reported")
    func all() throws {
        let found = try problems([("a", true), ("b", true)])
        let text = "cannot be reached over UDP, nor can any other member: open 192.0.2.1:7946 for UDP on this host"
        #expect(found == ["a \(text)", "b \(text)"])
    }
}
