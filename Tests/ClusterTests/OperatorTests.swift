import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Operator commands", .gossip, .timeLimit(.minutes(2)))
struct OperatorTests {
    @Test("only a dead member can be forgotten, and all nodes remove it")
    func forget() async throws {
        let one = try TestNode("one")
        #expect(await one.service.forgetMember("two") == .unavailable)
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        let three = try TestNode("three", seeds: [seed])
        try await three.start()
        try await withNodes([one, two]) {
            try await one.untilOthers("three", "two")
            try await two.untilOthers("one", "three")
            #expect(await one.service.forgetMember("three") == .live(.alive))
            #expect(await one.service.forgetMember("one") == .localNode)
            #expect(await one.service.forgetMember("four") == .unknownMember)
            try await three.kill()
            for node in [one, two] { try await node.observed.until { $0.state(of: "three") == .dead } }
            let gone = await one.service.report().members.first { $0.identity.name == "three" }?.timeSinceGone
            #expect(gone.map { $0 < .seconds(60) } == true)
            #expect(await two.service.forgetMember("three") == .removed)
            for node in [one, two] { try await node.observed.until { $0.state(of: "three") == nil } }
            #expect(await two.service.forgetMember("three") == .unknownMember)
        }
    }

    @Test("members respond to peer queries, and unresponsive ones are reported", arguments: [false, true])
    func inquiries(isSealed: Bool) async throws {
        let directory = try TestStateDirectory()
        // The nodes read their keys from this directory.
        defer { withExtendedLifetime(directory) {} }
        let security = isSealed ? try directory.writeKeys(7) : .insecure
        let one = try TestNode("one", security: security)
        #expect(await one.service.queryPeers([1]).isEmpty)
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed], security: security)
        try await two.start()
        let three = try TestNode("three", seeds: [seed], security: security)
        try await three.start()
        try await withNodes([one, two]) {
            try await one.observed.until {
                $0.view?.liveMembers.count == 3 && $0.view?.minProtocolVersion == GossipProtocolVersion.current
            }
            let long = [UInt8](repeating: 65, count: 1_000_000)
            #expect(
                await one.service.queryPeers(long, usesLongTimeout: true) == [
                    PeerQueryReply(memberName: "three", outcome: .responded(long + Array("three".utf8))),
                    PeerQueryReply(memberName: "two", outcome: .responded(long + Array("two".utf8))),
                ]
            )
            #expect(
                await one.service.queryPeers([], named: ["two"]) == [
                    PeerQueryReply(memberName: "two", outcome: .noResponse)
                ]
            )
            // The killed node still counts as a member but does not respond.
            try await three.kill()
            #expect(
                await one.service.queryPeers([66], named: ["three"]) == [
                    PeerQueryReply(memberName: "three", outcome: .noResponse)
                ]
            )
        }
    }

    @Test("concurrent peer queries beyond the connection limit all get their response")
    func concurrentQueries() async throws {
        // The default settings tolerate a member that is briefly busy.
        let one = try TestNode("one", gossip: GossipSettings())
        let two = try TestNode("two", seeds: [try await one.start()], gossip: GossipSettings())
        try await two.start()
        try await withNodes([one, two]) {
            try await one.observed.until {
                $0.view?.liveMembers.count == 2 && $0.view?.minProtocolVersion == GossipProtocolVersion.current
            }
            await withDiscardingTaskGroup { group in
                for number in UInt8(0)..<128 {
                    group.addTask {
                        let replies = await one.service.queryPeers([number], usesLongTimeout: true)
                        #expect(replies.map(\.outcome) == [.responded([number] + Array("two".utf8))])
                    }
                }
            }
        }
    }

    @Test("concurrent connectivity surveys all get the result")
    func survey() async throws {
        let one = try TestNode("one")
        #expect(await one.service.surveyConnectivity() == nil)
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await one.observed.until {
                $0.view?.liveMembers.count == 2 && $0.view?.minProtocolVersion == GossipProtocolVersion.current
            }
            async let first = one.service.surveyConnectivity()
            async let second = one.service.surveyConnectivity()
            for findings in await [first, second] {
                #expect(findings?.members.map(\.name) == ["one", "two"])
                #expect(findings?.workingNetworkPathCount == 2 && findings?.failedPaths == [])
            }
        }
    }
}
