import Gossip
import Testing

@Suite("Replay")
struct ReplayTests {
    private typealias Support = SealingSupport

    private func packets(_ sealer: Support.Sealer, _ count: Int) throws -> [[UInt8]] {
        try (0..<count).map { try #require(sealer.packet([UInt8(truncatingIfNeeded: $0)])) }
    }

    @Test("each packet is accepted once, in any order", arguments: 0..<8 as Range<UInt64>)
    func acceptsEachOnce(seed: UInt64) throws {
        var generator = Support.Generator(seed: seed)
        let sealer = try Support.sealer()
        let opener = try Support.opener()
        let all = try packets(sealer, 500)
        var taken = 0
        for packet in (all + all + all).shuffled(using: &generator) where opener.packet(packet).payload != nil {
            taken += 1
        }
        #expect(taken == 500)
    }

    @Test("a new sender may start at any counter, and counters behind the window are rejected")
    func beginsAnywhere() throws {
        let sealer = try Support.sealer()
        let opener = try Support.opener()
        let all = try packets(sealer, 3_000)
        #expect(opener.packet(all[2_999]).payload != nil)
        #expect(opener.packet(all[2_999 - 1_023]).payload != nil)
        #expect(opener.packet(all[2_999 - 1_024]) == .dropped(.replayed))
        #expect(opener.packet(all[0]) == .dropped(.replayed))
    }

    @Test("a packet that arrives long after newer ones is rejected as a replay")
    func late() throws {
        let sealer = try Support.sealer()
        let opener = try Support.opener()
        let all = try packets(sealer, 4)
        #expect(opener.packet(all[2], now: .seconds(10)).payload != nil)
        #expect(opener.packet(all[1], now: .seconds(11)).payload != nil)
        #expect(opener.packet(all[0], now: .seconds(13)) == .dropped(.replayed))
        #expect(opener.packet(all[3], now: .seconds(60)).payload != nil)
    }

    @Test("a new epoch resets the counters, and earlier epochs are rejected")
    func rejectsEarlierEpochs() throws {
        let later = MemberIdentity(name: Support.sender.name, epoch: Support.sender.epoch + 1)
        let sealer = try Support.sealer()
        let restarted = try Support.sealer(later)
        let opener = try Support.opener()
        let old = try packets(sealer, 3)
        #expect(opener.packet(old[0]).payload != nil)
        let new = try #require(restarted.packet([9]))
        #expect(opener.packet(new).payload == [9])
        // The second packet was already accepted, and the third never arrived.
        for packet in old {
            #expect(opener.packet(packet) == .superseded(Support.sender, newest: later))
        }
        #expect(opener.packet(new) == .dropped(.replayed))
        let request = try #require(sealer.request([1]))
        #expect(opener.request(request.frame) == .superseded(Support.sender, newest: later))
        #expect(opener.packet(try #require(restarted.packet([10]))).payload == [10])
    }

    @Test("a forged packet with an earlier epoch fails authentication")
    func authenticatesEarlierEpochs() throws {
        let sealer = try Support.sealer()
        let restarted = try Support.sealer(MemberIdentity(name: Support.sender.name, epoch: 5_000))
        let opener = try Support.opener()
        #expect(opener.packet(try #require(restarted.packet([1]))).payload != nil)
        var old = try #require(sealer.packet([1]))
        old[old.count - 1] ^= 1
        #expect(opener.packet(old) == .dropped(.badSeal))
    }

    @Test("a node rejects its own packets, including those of earlier epochs")
    func rejectsItsOwn() throws {
        let earlier = MemberIdentity(name: Support.receiver.name, epoch: Support.receiver.epoch - 1)
        let later = MemberIdentity(name: Support.receiver.name, epoch: Support.receiver.epoch + 1)
        let opener = try Support.opener()
        let own = try Support.sealer(Support.receiver)
        let before = try Support.sealer(earlier)
        let younger = try Support.sealer(later)
        #expect(opener.packet(try #require(own.packet([1]))) == .dropped(.fromSelf))
        #expect(opener.packet(try #require(before.packet([1]))) == .superseded(earlier, newest: Support.receiver))
        // The machine must learn of a newer node with the same name.
        #expect(opener.packet(try #require(younger.packet([1]))).payload == [1])
        #expect(opener.packet(try #require(before.packet([1]))) == .superseded(earlier, newest: later))
    }

    @Test("a node accepts its own request and response once, to detect its own addresses")
    func acceptsItsOwnExchange() throws {
        let opener = try Support.opener()
        let own = try Support.sealer(Support.receiver)
        let request = try #require(own.request([1]))
        let response = try #require(own.response([2], to: request.mark))
        #expect(
            opener.request(request.frame) == .opened(payload: [1], kind: .request, mark: request.mark)
        )
        #expect(opener.request(request.frame) == .dropped(.replayed))
        #expect(opener.response(response, to: request.mark).payload == [2])
    }

    @Test("replay state survives a change of the local epoch")
    func newLocalEpoch() throws {
        let reborn = MemberIdentity(name: Support.receiver.name, epoch: Support.receiver.epoch + 1)
        let opener = try Support.opener()
        let sealer = try Support.sealer()
        let packet = try #require(sealer.packet([1]))
        #expect(opener.packet(packet).payload == [1])
        opener.begin(as: reborn)
        #expect(opener.packet(packet) == .dropped(.replayed))
        let own = try Support.sealer(reborn)
        #expect(opener.packet(try #require(own.packet([1]))) == .dropped(.fromSelf))
        let before = try Support.sealer(Support.receiver)
        #expect(opener.packet(try #require(before.packet([1]))) == .superseded(Support.receiver, newest: reborn))
    }

    @Test("packets, requests and responses are not interchangeable")
    func separatesKinds() throws {
        let sealer = try Support.sealer()
        let opener = try Support.opener()
        let packet = try #require(sealer.packet([1]))
        let request = try #require(sealer.request([1]))
        let mark = SealedMessageID(sender: Support.receiver, counter: 0)
        let response = try #require(sealer.response([1], to: mark))
        #expect(opener.request(packet) == .dropped(.malformed))
        #expect(opener.response(packet, to: mark) == .dropped(.malformed))
        #expect(opener.packet(request.frame) == .dropped(.malformed))
        #expect(opener.response(request.frame, to: mark) == .dropped(.malformed))
        #expect(opener.packet(response) == .dropped(.malformed))
        #expect(opener.request(response) == .dropped(.malformed))
        // Changing the cleartext kind does not help either.
        for bytes in [packet, request.frame, response] {
            for kind in UInt8(0)...3 where kind != bytes[5] {
                var changed = bytes
                changed[5] = kind
                #expect(opener.packet(changed).payload == nil)
                #expect(opener.request(changed).payload == nil)
                #expect(opener.response(changed, to: mark).payload == nil)
            }
        }
        #expect(opener.packet(packet).payload != nil)
        #expect(opener.request(request.frame).payload != nil)
        #expect(opener.response(response, to: mark).payload != nil)
    }

    @Test("a response is bound to its request")
    func bindsResponses() throws {
        let requester = try Support.sealer(Support.receiver)
        let opener = try Support.opener()
        let respondingTo = try Support.sealer()
        let first = try #require(requester.request([1]))
        let second = try #require(requester.request([1]))
        let response = try #require(respondingTo.response([5], to: first.mark))
        #expect(opener.response(response, to: second.mark) == .dropped(.badSeal))
        let other = SealedMessageID(sender: MemberIdentity(name: "lb-3", epoch: 2_000), counter: first.mark.counter)
        #expect(opener.response(response, to: other) == .dropped(.badSeal))
        #expect(opener.response(response, to: first.mark).payload == [5])
    }

    @Test("a request is accepted once, however many packets overtake it")
    func acceptsRequestsOnce() throws {
        let sealer = try Support.sealer()
        let opener = try Support.opener()
        let request = try #require(sealer.request([1]))
        for packet in try packets(sealer, 2_000) { #expect(opener.packet(packet).payload != nil) }
        #expect(opener.request(request.frame).payload == [1])
        #expect(opener.request(request.frame) == .dropped(.replayed))
    }

    @Test("a full sender table evicts the least recently seen sender")
    func boundsSenders() throws {
        let opener = try Support.opener(maxSenders: 10)
        let loud = try Support.sealer(MemberIdentity(name: "loud", epoch: 1))
        let first = try #require(loud.packet([0]))
        #expect(opener.packet(first).payload != nil)
        for number in 0..<100 {
            let sealer = try Support.sealer(MemberIdentity(name: "n\(number)", epoch: 1))
            #expect(opener.packet(try #require(sealer.packet([1]))).payload != nil)
            #expect(opener.packet(try #require(loud.packet([1]))).payload != nil)
            #expect(opener.senderCount <= 10)
        }
        #expect(opener.packet(first) == .dropped(.replayed))
    }
}
