import Testing

@testable import Gossip

@Suite struct ChangingHostsTests {
    @Test("a broadcast reaches every live member, however many are dead")
    func broadcast() {
        var harness = GossipHarness.running(3)
        for index in 4..<200 { harness.deliver(1) { $0.writeMember(GossipHarness.record(index, .dead)) } }
        for round in 0..<10 {
            let sent = harness.step(.metadata(MemberMetadata(host: "h", zone: "\(round)"))).destinations
            #expect(sent.count == 64 && (1...3).allSatisfy { sent.contains(GossipHarness.address($0)) })
        }
    }

    @Test("a node pings the seeds that it has not found, whether or not it has joined")
    func searchSeeds() {
        let seeds = (1...20).map(GossipHarness.address)
        var harness = GossipHarness.running(1, seeds: seeds)
        #expect(harness.step(.searchSeeds).destinations == Array(seeds.dropFirst()))
        harness.machine.isJoined = true
        #expect(harness.step(.searchSeeds).destinations == Array(seeds.dropFirst()))
    }

    @Test("a copy is complete only if the member itself responds and has not left", arguments: [1, 2], [true, false])
    func copy(responder: Int, hasLeft: Bool) throws {
        var harness = GossipHarness.running(2)
        let ids = harness.step(.copyState(from: "m1")).compactMap {
            if case .exchange(let id, _, _) = $0 { id } else { nil }
        }
        let response = [UInt8].payload {
            $0.writeStateTransferHeader(.stateResponse, flags: StateTransferContentFlags.all.rawValue)
            $0.writeMember(GossipHarness.record(responder, hasLeft ? .left : .alive, 1))
        }
        let id = try #require(ids.first)
        let effects = harness.step(
            .exchangeEnded(id: id, response: response, sender: GossipHarness.identity(responder))
        )
        #expect(effects.contains(.stateCopied(from: "m1", isComplete: responder == 1 && !hasLeft)))
    }

    @Test("a dead member is lost for ten minutes, and then gone")
    func presence() {
        #expect(
            MemberState.allCases.map { MemberPresence($0, absence: .seconds(599)) } == [.live, .live, .lost, .left]
        )
        #expect(
            MemberState.allCases.map { MemberPresence($0, absence: .seconds(600)) } == [.live, .live, .gone, .left]
        )
    }
}
