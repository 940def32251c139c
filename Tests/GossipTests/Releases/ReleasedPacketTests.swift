import TestSupport
import Testing

@testable import Gossip

/// Two releases must interoperate during a rolling upgrade.
@Suite("Packets and keys of releases")
struct ReleasedPacketTests {
    @Test("recorded packets and transfers decrypt with the same meaning", arguments: [true, false])
    func reading(isSealed: Bool) throws {
        let samples = try RecordedPackets(of: .previous, isSealed: isSealed).opened()
        let lines = samples.flatMap { sample in
            guard let message = DataPlanePeerMessage(payload: sample.payload) else {
                return ValueSnapshot.lines(of: DecodedGossipMessage.all(sample.payload), at: sample.name)
            }
            #expect(message.payload == sample.payload)
            return ValueSnapshot.lines(of: message, at: sample.name)
        }
        #expect(try Release.previous.missing(in: "packets/meaning.txt", from: lines) == [])
    }

    @Test("the current code seals the same bytes as the previous release", arguments: [true, false])
    func sealing(isSealed: Bool) throws {
        #expect(try RecordedPackets(of: .previous, isSealed: isSealed).changed() == [])
    }

    @Test("equal state gives equal digests across releases")
    func digests() throws {
        let release = Release.previous
        let samples = try RecordedPackets(of: release, isSealed: true).opened()
        let state = try #require(samples.first { $0.name == "state-request" })
        var harness = GossipHarness()
        harness.step(.start(seeds: []))
        _ = harness.machine.respond(now: harness.moment, request: state.payload, sender: PacketSample.sender)
        let digest = harness.machine.digest
        let lines =
            ValueSnapshot.lines(of: digest.membersHash, at: "digest.members")
            + ValueSnapshot.lines(of: digest.overridesHash, at: "digest.overrides")
            + ValueSnapshot.lines(of: try #require(digest.additionsHash), at: "digest.additions")
        #expect(try release.missing(in: "packets/digest.txt", from: lines) == [])
    }

    @Test(
        "recorded key files yield the same keys in the same order",
        arguments: Release.allCases,
        ["cluster", "sticky"]
    )
    func keys(release: Release, name: String) throws {
        let known = try release.lines(of: "kept/keys.txt").filter { $0.hasPrefix("\(name) ") }
        let keys = try release.ring(name).keys.map { "\(name) \($0.id)" }
        #expect(!keys.isEmpty && known == keys)
    }
}
