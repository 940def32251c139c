import Testing

@testable import Gossip

/// Amplification protection: a response to an unknown address is no larger than the request.
@Suite struct AmplificationTests {
    private static let victim = GossipHarness.address(200)

    private static let requests: [[UInt8]] = [
        .payload { $0.writePing(Ping(sequence: 1, target: .anyNode, wantsMemberRecord: true)) },
        .payload { $0.writePing(Ping(sequence: 1, target: GossipHarness.ownTarget)) },
        .payload { $0.writePing(Ping(sequence: 1, target: GossipHarness.target(1), wantsMemberRecord: true)) },
        .payload { $0.writeDigest(GossipStateDigest(membersHash: 1, overridesHash: 1), isResponse: false) },
        .payload { $0.writeLoadReport(LoadReportMessage(sequence: 1)) },
        .payload { $0.writeMember(GossipHarness.record(30)) },
        .payload { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: 2)) },
        .payload {
            $0.writePingRequest(PingRequest(sequence: 5, target: GossipHarness.target(2), waitMilliseconds: 50))
        },
        .payload { $0.writeProbeResponse(.ack, sequence: 1) },
        [GossipWireFormat.version],
        [],
        .payload { $0.pad(to: 40) },
    ]

    @Test(arguments: requests.indices, [1, 2, 30])
    func response_to_unknown_address_is_no_larger_than_request(requestIndex: Int, sender: Int) {
        var harness = GossipHarness.running(3)
        // Queue enough updates to fill any packet.
        for index in 40..<60 { harness.deliver(3) { $0.writeMember(GossipHarness.record(index)) } }
        harness.advance(.milliseconds(5))
        harness.recorded = []
        let payload = Self.requests[requestIndex]
        let identity = GossipHarness.identity(sender)
        harness.step(.packet(payload: payload, sender: identity, source: Self.victim))
        for ping in harness.recorded.sent(to: 2).compactMap(\.ping) where sender != 2 {
            harness.deliver(2) { $0.writeProbeResponse(.ack, sequence: ping.sequence) }
        }
        let responseBytes = harness.recorded.reduce(0) { total, effect in
            if case .send(let response, Self.victim) = effect { total + response.count } else { total }
        }
        #expect(responseBytes <= payload.count)
    }

    @Test func known_address_also_gets_updates() {
        var harness = GossipHarness.running(2)
        for index in 40..<60 { harness.deliver(2) { $0.writeMember(GossipHarness.record(index)) } }
        let effects = harness.deliver(1) { $0.writePing(Ping(sequence: 1, target: GossipHarness.ownTarget)) }
        #expect((effects.sizes.first ?? 0) > 500)
    }

    @Test func responses_go_to_the_source_address() {
        var harness = GossipHarness.running(1)
        let effects = harness.deliver(1, from: Self.victim) {
            $0.writePing(Ping(sequence: 6, target: GossipHarness.ownTarget))
        }
        #expect(effects.sent(to: Self.victim) == [.ack(6)])
    }

    @Test func record_requests_to_unknown_senders_are_rate_limited() {
        var harness = GossipHarness.running(1)
        for index in 0..<2_000 {
            harness.deliver(300 + index) { writer in
                writer.writeLoadReport(LoadReportMessage(sequence: 1))
                writer.pad(to: 200)
            }
        }
        #expect(harness.recorded.destinations.count <= 16)
    }
}
