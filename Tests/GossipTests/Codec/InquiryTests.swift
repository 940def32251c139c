import Testing

@testable import Gossip

/// Application-level queries, which are opaque to gossip.
@Suite struct PeerQueryTests {
    @Test func a_question_and_its_answer_are_told_apart() {
        let settings = GossipSettings()
        let question = PeerQuery.payload(asking: [1, 2, 3], settings: settings)
        #expect(PeerQuery.question(in: question) == [1, 2, 3] && PeerQuery.answer(in: question) == nil)
        let answer = PeerQuery.payload(answering: [], settings: settings)
        #expect(answer.flatMap { PeerQuery.answer(in: $0) } == [])
        #expect(PeerQuery.question(in: []) == nil && PeerQuery.question(in: [1, 23, 9, 0]) == nil)
        #expect(PeerQuery.payload(answering: [UInt8](repeating: 0, count: 4 << 20), settings: settings) == nil)
    }

    /// Older releases behave the same way, since they skip the unknown message kind.
    @Test func the_gossip_itself_makes_nothing_of_a_question() {
        var script = GossipHarness.running(1)
        let question = PeerQuery.payload(asking: [1], settings: GossipSettings())
        let moment = GossipTime(monotonic: script.machine.time, wallMilliseconds: script.machine.wall)
        let (answer, effects) = script.machine.answer(now: moment, request: question, sender: GossipHarness.identity(1))
        #expect(answer == nil)
        #expect(!effects.contains { if case .note = $0 { true } else { false } })
    }
}
