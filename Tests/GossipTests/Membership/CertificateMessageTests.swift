import Testing

@testable import Gossip

/// Certificate sharing messages, which older releases must not receive.
@Suite struct CertificateMessageTests {
    /// A running node whose peers have announced these protocol numbers.
    private func running(understanding numbers: UInt8...) -> GossipHarness {
        var script = GossipHarness.running(numbers.count)
        for (index, number) in numbers.enumerated() {
            script.hear(index + 1) { $0.load(LoadMessage(protocolNumber: number, sequence: 1)) }
        }
        script.done = []
        return script
    }

    @Test func a_hash_goes_to_all_that_know_the_message_at_once() {
        var script = running(understanding: 6, 5, 7)
        var told: Set<PeerAddress> = []
        for effect in script.step(.certificates(digest: 77)) {
            guard case .send(let payload, let address) = effect else { continue }
            if DecodedGossipMessage.all(payload).contains(.certificateDigest(77)) { told.insert(address) }
        }
        #expect(told == [GossipHarness.address(1), GossipHarness.address(3)])
    }

    @Test func whoever_missed_it_hears_of_it_with_the_next_digests() {
        var script = running(understanding: 6)
        script.step(.certificates(digest: 77))
        let sent = script.pass(.seconds(3)).compactMap { effect -> [DecodedGossipMessage]? in
            if case .send(let payload, _) = effect { DecodedGossipMessage.all(payload) } else { nil }
        }
        #expect(
            sent.contains {
                $0.contains(.certificateDigest(77)) && $0.contains { if case .digest = $0 { true } else { false } }
            }
        )
    }

    @Test func another_members_hash_is_passed_on() {
        var script = running(understanding: 6)
        let payload: [UInt8] = [
            PayloadFormat.version, MessageKind.certificateDigest.rawValue, 8, 1, 0, 0, 0, 0, 0, 0, 0,
        ]
        let effects = script.step(.packet(payload: payload, sender: GossipHarness.identity(1), source: GossipHarness.address(1)))
        #expect(effects.contains(.certificateDigest(1, of: GossipHarness.identity(1))))
    }

    @Test func a_question_goes_to_its_member_and_the_answer_comes_back() throws {
        var script = running(understanding: 6, 5)
        let effects = script.step(.askForCertificates(of: "m1", question: [1, 2, 3]))
        guard
            case .exchange(let id, let address, let request)? = effects.first(where: {
                if case .exchange = $0 { true } else { false }
            })
        else { throw Missing() }
        #expect(address == GossipHarness.address(1))
        #expect(DecodedGossipMessage.all(request).contains(.certificates([1, 2, 3], isAnswer: false)))
        // The member responds with the bytes that its node supplies.
        var other = running(understanding: 6)
        let (answer, _) = other.machine.answer(
            now: GossipTime(monotonic: other.now, wallMilliseconds: GossipHarness.wallStart),
            request: request,
            sender: GossipHarness.identity(1),
            certificates: { $0 + [4] }
        )
        let bytes = try #require(answer)
        #expect(DecodedGossipMessage.all(bytes).contains(.certificates([1, 2, 3, 4], isAnswer: true)))
        let end = script.step(.exchangeEnded(id: id, answer: bytes, sender: GossipHarness.identity(1)))
        #expect(end.contains(.certificates([1, 2, 3, 4], of: "m1")))
    }

    @Test(arguments: ["m2", "nobody", "own"]) func who_cannot_answer_is_not_asked(name: String) {
        var script = running(understanding: 6, 5)
        let effects = script.step(.askForCertificates(of: name, question: []))
        #expect(effects.contains(.certificates(nil, of: name)))
        #expect(!effects.contains { if case .exchange = $0 { true } else { false } })
    }

    private struct Missing: Error {}
}
