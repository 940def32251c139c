import Gossip
import TestTraits
import Testing

@testable import Backends

@Suite("The instances of a host", .sockets)
struct SameHostInstanceTableTests {
    private static let own = MemberIdentity(name: "a", epoch: 1)

    private func member(
        _ name: String,
        host: String = "one",
        isReady: Bool = true,
        isDraining: Bool = false,
        state: MemberState = .alive,
        epoch: UInt64 = 1,
        address: UInt8 = 1
    ) throws -> ClusterView.Member {
        ClusterView.Member(
            identity: MemberIdentity(name: name, epoch: epoch),
            state: state,
            address: try #require(PeerAddress(bytes: [127, 0, 0, address], port: 1)),
            metadata: MemberMetadata(host: host, isReady: isReady, isDraining: isDraining)
        )
    }

    private func table(_ members: [ClusterView.Member], at time: Duration = .zero) -> SameHostInstanceTable {
        var table = SameHostInstanceTable(reportInterval: .milliseconds(100))
        table.apply(ClusterView(localIdentity: Self.own, members: members, overrides: []), at: time)
        return table
    }

    /// Returns a table in which all members have reported that they accept.
    private func speaking(_ members: [ClusterView.Member], at time: Duration = .zero) -> SameHostInstanceTable {
        var table = table(members, at: time)
        table.recordLocalAcceptCount(1, at: time)
        for member in members { table.receive(acceptCount: 1, from: member.identity, at: time) }
        return table
    }

    @Test("connections are left only to live instances on this host that share the sockets")
    func whoTakesPart() throws {
        let own = try member("a", isReady: false, isDraining: true)
        let others = [
            try member("elsewhere", host: "two"), try member("gone", state: .dead), try member("own-sockets"),
            try member("namesake", address: 2),
        ]
        var table = speaking([own] + others)
        table.receive(acceptCount: 0, from: others[2].identity, at: .zero)
        #expect(table.acceptRole(at: .zero) == .alone)
        #expect(table.otherInstances(at: .zero).map(\.name) == ["own-sockets"])
        #expect(speaking([own, try member("b")] + others).acceptRole(at: .zero) == .standby)
    }

    @Test("a node without shared sockets or before its first report acts alone")
    func alone() throws {
        let members = [try member("a"), try member("b")]
        var table = table(members)
        table.receive(acceptCount: 1, from: members[1].identity, at: .zero)
        #expect(table.acceptRole(at: .zero) == .alone)
        table.recordLocalAcceptCount(0, at: .zero)
        #expect(table.acceptRole(at: .zero) == .alone)
        table.recordLocalAcceptCount(1, at: .zero)
        #expect(table.acceptRole(at: .zero) == .accepting)
    }

    @Test("a sibling is ignored after five silent intervals until it reports again")
    func silence() throws {
        let members = [try member("a", isDraining: true), try member("b")]
        var table = speaking(members)
        for step in 1...10 {
            table.recordLocalAcceptCount(1, at: .milliseconds(100 * step))
            #expect(table.acceptRole(at: .milliseconds(100 * step)) == (step <= 5 ? .standby : .alone))
        }
        table.receive(acceptCount: 1, from: members[1].identity, at: .seconds(1))
        #expect(table.acceptRole(at: .seconds(1)) == .standby)
    }

    @Test("a draining or unready instance stands by while a better sibling exists")
    func willing() throws {
        let (ready, other) = (try member("a"), try member("b"))
        let (starting, otherStarting) = (try member("a", isReady: false), try member("b", isReady: false))
        let draining = try member("a", isReady: false, isDraining: true)
        let otherDraining = try member("b", isReady: false, isDraining: true)
        #expect(speaking([ready, other]).acceptRole(at: .zero) == .accepting)
        #expect(speaking([ready, otherStarting]).acceptRole(at: .zero) == .accepting)
        #expect(speaking([starting, other]).acceptRole(at: .zero) == .standby)
        #expect(speaking([starting, otherStarting]).acceptRole(at: .zero) == .accepting)
        #expect(speaking([starting, otherDraining]).acceptRole(at: .zero) == .accepting)
        #expect(speaking([draining, otherStarting]).acceptRole(at: .zero) == .standby)
        #expect(speaking([draining, otherDraining]).acceptRole(at: .zero) == .accepting)
    }

    @Test("a restarted sibling is ignored until its first report")
    func newEpoch() throws {
        let own = try member("a", isDraining: true)
        var table = speaking([own, try member("b")])
        table.apply(
            ClusterView(localIdentity: Self.own, members: [own, try member("b", epoch: 2)], overrides: []),
            at: .zero
        )
        table.receive(acceptCount: 1, from: MemberIdentity(name: "b", epoch: 1), at: .zero)
        #expect(table.acceptRole(at: .zero) == .alone)
        table.receive(acceptCount: 1, from: MemberIdentity(name: "b", epoch: 2), at: .zero)
        #expect(table.acceptRole(at: .zero) == .standby)
    }

    @Test("a sibling's readiness goes stale without reports")
    func readiness() throws {
        let members = [
            try member("a"), try member("b"), try member("c", isReady: false, isDraining: true),
            try member("d", state: .suspect),
        ]
        let table = table(members, at: .seconds(5))
        func sibling(_ name: String, age: Duration, isStale: Bool) -> SameHostInstance {
            SameHostInstance(
                name: name,
                isReady: name != "c",
                isDraining: name == "c",
                isAlive: name != "d",
                timeSinceLastReport: age,
                isReportOverdue: isStale
            )
        }
        #expect(
            table.otherInstances(at: .seconds(6))
                == ["b", "c", "d"].map { sibling($0, age: .seconds(1), isStale: false) }
        )
        #expect(
            table.otherInstances(at: .seconds(6.5))
                == ["b", "c", "d"].map { sibling($0, age: .seconds(1.5), isStale: true) }
        )
    }
}
