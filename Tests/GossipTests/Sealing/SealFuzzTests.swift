import Gossip
import TestSupport
import Testing

@Suite("Fuzzing of sealed packets")
struct SealFuzzTests {
    private typealias Support = SealingSupport

    @Test("random, truncated, spliced and mutated bytes change no state")
    func changesNothing() async throws {
        try await checkProperty(150) { generator in
            let opener = try Support.opener()
            let sealer = try Support.sealer()
            let other = try Support.sealer(MemberIdentity(name: "lb-3", epoch: 7))
            let samples = try [
                #require(sealer.packet(generator.bytes(below: 40))),
                #require(sealer.packet(generator.bytes(below: 900))),
                #require(sealer.request(generator.bytes(below: 64))).frame,
                #require(other.packet(generator.bytes(below: 9))),
            ]
            let mark = SealedMessageID(sender: Support.receiver, counter: 1)
            for _ in 0..<100 {
                let bytes = mutant(of: samples, &generator)
                guard !samples.contains(bytes) else { continue }
                try #require(opener.packet(bytes).dropReason != nil)
                try #require(opener.request(bytes).dropReason != nil)
                try #require(opener.response(bytes, to: mark).dropReason != nil)
                _ = opener.precheck(bytes, as: .request, respondingTo: nil)
            }
            try #require(opener.senderCount == 0)
            try #require(opener.packet(samples[0]).payload != nil)
        }
    }

    @Test("an invalid frame is detected from its header")
    func prechecksHeader() throws {
        let sealer = try Support.sealer()
        let foreignSealer = try Support.sealer(Support.sender, .sealed(Support.ring(50)))
        let opener = try Support.opener()
        let payload = [UInt8](repeating: 1, count: 5_000)
        let good = try #require(sealer.request(payload)).frame
        let bad = try #require(foreignSealer.request(payload)).frame
        func precheck(_ bytes: [UInt8]) -> PacketDropReason? {
            opener.precheck(Array(bytes.prefix(SealedMessageHeader.maxSize)), as: .request, respondingTo: nil)
        }
        #expect(precheck(good) == nil)
        #expect(precheck(bad) == .unknownKey)
        #expect(precheck(Array("GET / HTTP/1.1".utf8) + payload) == .badMagic)
        #expect(opener.request(good).payload == payload)
        #expect(precheck(good) == .replayed)
    }

    private func mutant(of samples: [[UInt8]], _ generator: inout FuzzInputGenerator) -> [UInt8] {
        let bytes = generator.element(samples)
        switch generator.below(5) {
        case 0: return generator.bytes(below: 1_300)
        case 1: return generator.mutated(bytes)
        case 2: return bytes + [0] + generator.bytes(below: 300)
        case 3:
            return Array(bytes.prefix(generator.below(bytes.count + 1)))
                + generator.element(samples).suffix(generator.below(60))
        default:
            // Mutate the header, which drives most branches.
            return generator.mutated(Array(bytes.prefix(31)), pieces: ["\0"]) + bytes.dropFirst(31)
        }
    }
}
