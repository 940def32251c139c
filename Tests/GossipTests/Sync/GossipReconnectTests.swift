import Testing

@testable import Gossip

/// Dead members and seeds are probed indefinitely, so that partitions heal.
@Suite struct GossipReconnectTests {
    @Test func dead_members_and_seeds_are_probed_round_robin() {
        var harness = GossipHarness.running(2, seeds: [GossipHarness.address(1), GossipHarness.address(30)])
        harness.advance(.seconds(1))
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .dead, 0)) }
        for _ in 0..<600 {
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(200))
        }
        harness.recorded = []
        for _ in 0..<120 {
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            let effects = harness.advance(.milliseconds(200))
            for exchange in effects.exchanges {
                harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
            }
        }
        // 24 seconds allow 16 attempts, 8 per target, a quarter of them over TCP.
        let dead = harness.recorded.sent(to: 1).compactMap(\.ping)
        let seed = harness.recorded.sent(to: 30).compactMap(\.ping)
        #expect(dead.count == 6 && dead.allSatisfy { $0.target == GossipHarness.target(1) && $0.wantsMemberRecord })
        #expect(seed.count == 6 && seed.allSatisfy { $0.target == .anyNode })
        let reported = harness.recorded.sent(to: 1).compactMap(\.member).filter {
            $0.identity == GossipHarness.identity(1)
        }
        #expect(reported.count == 6 && reported.allSatisfy { $0.state == .dead && $0.ageSeconds >= 120 })
        let streams = harness.recorded.exchanges.filter { $0.request.first?.isStreamPing == true }
        #expect(Set(streams.map(\.to)) == [GossipHarness.address(1), GossipHarness.address(30)])
        #expect(streams.count == 4)
    }

    @Test func members_that_died_long_ago_delay_neither_seeds_nor_members_that_lived_lately() {
        var harness = GossipHarness.running(2, seeds: [GossipHarness.address(30)])
        for index in 100..<250 { harness.deliver(2) { $0.writeMember(GossipHarness.record(index, .dead, 0)) } }
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .dead, 0)) }
        harness.recorded = []
        for _ in 0..<20 {
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(200))
        }
        // Four seconds allow two attempts on likely addresses and two on the rest.
        #expect(harness.recorded.sent(to: 30).contains { $0.ping != nil })
        #expect(harness.recorded.sent(to: 1).contains { $0.ping != nil })
        #expect((100..<250).contains { harness.recorded.sent(to: $0).contains { $0.ping != nil } })
    }

    @Test func departed_members_are_probed_briefly_and_live_seeds_never() {
        var harness = GossipHarness.running(2, seeds: [GossipHarness.address(2)])
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .left, 1)) }
        harness.recorded = []
        for _ in 0..<100 {
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(200))
        }
        #expect(harness.recorded.sent(to: 1).contains { $0.ping != nil })
        #expect(!harness.recorded.sent(to: 2).contains { $0.ping != nil })
        harness.advance(.seconds(600))
        harness.recorded = []
        harness.advance(.seconds(20))
        #expect(!harness.recorded.sent(to: 1).contains { $0.ping != nil })
        #expect(!harness.recorded.exchanges.contains { $0.to == GossipHarness.address(1) })
    }

    @Test func ping_is_padded_to_fit_the_response() throws {
        var harness = GossipHarness.running(1, seeds: [GossipHarness.address(30)])
        var other = GossipHarness.running(0, seed: 9)
        var request: [UInt8]?
        for _ in 0..<20 where request == nil {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            for case .send(let payload, GossipHarness.address(30)) in harness.advance(.milliseconds(200)) {
                request = payload
            }
        }
        let payload = try #require(request)
        #expect(payload.count > 1_000 && payload.count <= 1_100)
        // The receiver does not know the sender, but still returns its record within the request's size.
        let sender = MemberIdentity(name: "z", epoch: 1)
        let effects = other.step(.packet(payload: payload, sender: sender, source: GossipHarness.address(77)))
        #expect(effects.sent(to: GossipHarness.address(77)).contains(.member(other.machine.localRecord)))
        #expect(effects.sizes.reduce(0, +) <= payload.count)
    }

    @Test func returning_member_triggers_a_state_transfer() {
        var harness = GossipHarness.running(2)
        harness.step(.start(seeds: []))
        harness.advance(.seconds(1))
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .dead, 0)) }
        let effects = harness.deliver(1) { $0.writeMember(GossipHarness.record(1, .alive, 1)) }
        #expect(effects.exchanges.map(\.to) == [GossipHarness.address(1)])
        #expect(effects.exchanges.first?.request.first == .stateRequest(.all))
    }
}
