import Testing

@testable import Gossip

/// Certificate sharing messages.
@Suite struct CertificateMessageTests {
    private let current = GossipProtocolVersion.current

    @Test func hash_is_broadcast_to_all_members() {
        var harness = GossipHarness.running(announcing: current, nil, current)
        var notified: Set<PeerAddress> = []
        for effect in harness.step(.certificates(digest: 77)) {
            guard case .send(let payload, let address) = effect else { continue }
            if DecodedGossipMessage.all(payload).contains(.certificateDigest(77)) { notified.insert(address) }
        }
        #expect(notified == Set((1...3).map(GossipHarness.address)))
    }

    @Test func hash_is_repeated_with_digests() {
        var harness = GossipHarness.running(announcing: current)
        harness.step(.certificates(digest: 77))
        let sent = harness.advance(.seconds(3)).compactMap { effect -> [DecodedGossipMessage]? in
            if case .send(let payload, _) = effect { DecodedGossipMessage.all(payload) } else { nil }
        }
        #expect(
            sent.contains {
                $0.contains(.certificateDigest(77)) && $0.contains { if case .digest = $0 { true } else { false } }
            }
        )
    }

    @Test func another_members_hash_is_passed_on() {
        var harness = GossipHarness.running(announcing: current)
        let payload: [UInt8] = [
            GossipWireFormat.version, MessageKind.certificateDigest.rawValue, 8, 1, 0, 0, 0, 0, 0, 0, 0,
        ]
        let effects = harness.step(
            .packet(payload: payload, sender: GossipHarness.identity(1), source: GossipHarness.address(1))
        )
        #expect(effects.contains(.certificateDigest(1, of: GossipHarness.identity(1))))
    }

    @Test func request_reaches_the_member_and_returns_its_response() throws {
        var harness = GossipHarness.running(announcing: current, nil)
        let effects = harness.step(.requestCertificates(of: "m1", request: [1, 2, 3]))
        guard
            case .exchange(let id, let address, let request)? = effects.first(where: {
                if case .exchange = $0 { true } else { false }
            })
        else { throw Missing() }
        #expect(address == GossipHarness.address(1))
        #expect(DecodedGossipMessage.all(request).contains(.certificates([1, 2, 3], isResponse: false)))
        // The member responds with the bytes that its node supplies.
        var other = GossipHarness.running(announcing: current)
        let (response, _) = other.machine.respond(
            now: GossipTime(monotonic: other.now, wallMilliseconds: GossipHarness.wallStart),
            request: request,
            sender: GossipHarness.identity(1),
            certificates: { $0 + [4] }
        )
        let bytes = try #require(response)
        #expect(DecodedGossipMessage.all(bytes).contains(.certificates([1, 2, 3, 4], isResponse: true)))
        let end = harness.step(.exchangeEnded(id: id, response: bytes, sender: GossipHarness.identity(1)))
        #expect(end.contains(.certificates([1, 2, 3, 4], of: "m1")))
    }

    @Test(arguments: ["m2", "nobody", "own"]) func unannounced_unknown_and_local_members_are_not_queried(name: String) {
        var harness = GossipHarness.running(announcing: current, nil)
        let effects = harness.step(.requestCertificates(of: name, request: []))
        #expect(effects.contains(.certificates(nil, of: name)))
        #expect(!effects.contains { if case .exchange = $0 { true } else { false } })
    }

    private struct Missing: Error {}
}
