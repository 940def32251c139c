import Testing

@testable import Gossip

/// Application-level queries, which are opaque to gossip.
@Suite struct InquiryTests {
    @Test func a_question_and_its_answer_are_told_apart() {
        let settings = GossipSettings()
        let question = Inquiry.payload(asking: [1, 2, 3], settings: settings)
        #expect(Inquiry.question(in: question) == [1, 2, 3] && Inquiry.answer(in: question) == nil)
        let answer = Inquiry.payload(answering: [], settings: settings)
        #expect(answer.flatMap { Inquiry.answer(in: $0) } == [])
        #expect(Inquiry.question(in: []) == nil && Inquiry.question(in: [1, 23, 9, 0]) == nil)
        #expect(Inquiry.payload(answering: [UInt8](repeating: 0, count: 4 << 20), settings: settings) == nil)
    }

    /// Older releases behave the same way, since they skip the unknown message kind.
    @Test func the_gossip_itself_makes_nothing_of_a_question() {
        var script = Script.running(1)
        let question = Inquiry.payload(asking: [1], settings: GossipSettings())
        let moment = GossipMoment(monotonic: script.machine.time, wallMilliseconds: script.machine.wall)
        let (answer, effects) = script.machine.answer(now: moment, request: question, sender: Script.identity(1))
        #expect(answer == nil)
        #expect(!effects.contains { if case .note = $0 { true } else { false } })
    }
}
