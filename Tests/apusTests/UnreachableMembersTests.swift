import Control
import TestTraits
import Testing

@testable import apus

extension MemberReport {
    /// Creates a member report with only the relevant fields set.
    static func fixture(
        _ name: String,
        _ state: State = .alive,
        age: Double? = 0,
        gone: Double? = nil,
        isTCPOnly: Bool = false,
        isOwn: Bool = false
    ) -> MemberReport {
        MemberReport(
            name: name,
            state: state,
            address: "10.0.0.5:7946",
            host: "host",
            version: "1",
            ready: true,
            startUnixMilliseconds: 1,
            inFlight: 0,
            secondsSinceLastReport: age,
            secondsSinceDeparture: gone,
            isReachableOnlyOverTCP: isTCPOnly,
            isLocal: isOwn
        )
    }
}

extension StatusReport {
    /// Creates the status of a clustered or standalone node.
    static func fixture(cutOff: Bool? = false, uptime: Double = 5_000, hasCluster: Bool = true) -> StatusReport {
        StatusReport(
            name: "a",
            instanceNumber: nil,
            version: "1",
            draining: false,
            readiness: ReadinessReport(checks: [:]),
            uptimeSeconds: uptime,
            inFlight: 0,
            memberCount: 1,
            cluster: hasCluster
                ? ClusterStatus(
                    name: "c",
                    keyID: nil,
                    isEncryptionDisabled: true,
                    hasJoined: true,
                    isCutOffFromRemoteSeeds: cutOff
                ) : nil,
            listeners: []
        )
    }
}

@Suite("Members that an override does not reach", .sockets)
struct UnreachableMembersTests {
    private let own = MemberReport.fixture("a", isOwn: true)

    @Test("live and departed members cause no warning")
    func nothing() {
        for unreachable in [
            UnreachableMembers([own, .fixture("b"), .fixture("c", .left, gone: 3)], .fixture()),
            UnreachableMembers([own], .fixture(hasCluster: false)), UnreachableMembers([own], .fixture(cutOff: nil)),
        ] {
            #expect(
                unreachable.warnings == [] && unreachable.drainFailureReason == nil
                    && unreachable.suspectedMemberNames == []
            )
        }
    }

    @Test("a recently lost member fails a wait, and a long-lost one does not")
    func dead() {
        let unreachable = UnreachableMembers(
            [own, .fixture("b", .dead, gone: 599), .fixture("c", .dead, gone: 600), .fixture("d", .dead, age: nil)],
            .fixture()
        )
        let recent = "b, unreachable for 9m 59s"
        let remedy = "It will sync when it returns; if it is gone for good: apus members forget b"
        #expect(
            unreachable.drainFailureReason
                == "could not reach \(recent), which may still be sending requests. \(remedy)"
        )
        #expect(unreachable.warnings.first == "not notified: \(recent). \(remedy)")
        #expect(unreachable.presumedGoneWarnings == Array(unreachable.warnings.dropFirst()))
        #expect(
            unreachable.presumedGoneWarnings.first?.hasPrefix(
                "not notified, presumed gone: c, unreachable for 10m 0s; d. "
            )
                == true
        )
        #expect(UnreachableMembers([own, .fixture("c", .dead, gone: 600)], .fixture()).drainFailureReason == nil)
    }

    @Test("without a time of death, the age of the last report is used")
    func reportAge() {
        #expect(
            UnreachableMembers([own, .fixture("b", .dead, age: 20)], .fixture(cutOff: nil)).recentlyLost.map(\.name)
                == ["b"]
        )
        #expect(
            UnreachableMembers([own, .fixture("b", .dead, age: 900)], .fixture(cutOff: nil)).presumedGone.map(\.name)
                == ["b"]
        )
    }

    @Test("a long list of lost members is truncated")
    func many() {
        let dead = (0..<150).map { MemberReport.fixture("m\($0)", .dead, gone: 4_000) }
        let line = UnreachableMembers([own] + dead, .fixture()).presumedGoneWarnings.first ?? ""
        #expect(line.contains("; and 145 more. ") && line.count < 400)
    }

    @Test("an isolated node reports that no member was notified")
    func isolated() {
        let alone = UnreachableMembers([own], .fixture(cutOff: true, uptime: 30))
        #expect(alone.drainFailureReason?.contains("the other members in cluster.join, unreachable for 30s") == true)
        #expect(
            UnreachableMembers([own, .fixture("b", .left, gone: 9)], .fixture(cutOff: true, uptime: 30)).warnings == []
        )
        let saved = UnreachableMembers([own, .init(unlisted: "b", host: "2")], .fixture(cutOff: true, uptime: 30))
        #expect(saved.drainFailureReason == alone.drainFailureReason && saved.presumedGone.map(\.name) == ["b"])
        let longAlone = UnreachableMembers([own], .fixture(cutOff: true, uptime: 700))
        #expect(longAlone.drainFailureReason == nil && longAlone.warnings.count == 1)
        let nameless = UnreachableMembers([.fixture("a"), .fixture("b")], .fixture())
        #expect(nameless.drainFailureReason?.contains("has a name conflict") == true && nameless.warnings.count == 1)
    }

    @Test("a member silent since the override is suspected")
    func silent() {
        let members = [own, .fixture("b", age: 1.5), .fixture("c", age: 0.1), .fixture("d", age: 3, isTCPOnly: true)]
        #expect(UnreachableMembers(members, .fixture(), since: 1).suspectedMemberNames == ["b"])
        #expect(UnreachableMembers(members, .fixture(), since: 2).suspectedMemberNames == [])
        #expect(UnreachableMembers(members, .fixture()).suspectedMemberNames == [])
        // In a large cluster, load reports are relayed indirectly.
        let crowd = (0..<70).map { MemberReport.fixture("m\($0)", age: 20) }
        #expect(UnreachableMembers(members + crowd, .fixture(), since: 1).suspectedMemberNames == [])
        let former = (0..<70).map { MemberReport.fixture("m\($0)", .left, gone: 20) }
        #expect(UnreachableMembers(members + former, .fixture(), since: 1).suspectedMemberNames == ["b"])
    }
}
