import Base
import Testing

@testable import Gossip

@Suite struct SuspicionTests {
    private let range: ClosedRange<Duration> = .milliseconds(1_500) ... .seconds(6)

    /// The time from an accusation until the suspect is declared dead, with this many immediate confirmations.
    private func timeToDeath(_ confirmations: Int, of count: Int = 8) -> Duration? {
        var harness = GossipHarness.running(count)
        for index in 2...count { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) } }
        harness.advance(.milliseconds(501))
        for index in 2...2 + confirmations {
            harness.deliver(index) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: index)) }
        }
        let start = harness.now
        for _ in 0..<800 {
            for index in 2...count { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) } }
            // Exclude this node's own probe results.
            harness.machine.probes = []
            harness.advance(.milliseconds(10))
            if harness.state(1) == .dead { return harness.now - start }
        }
        return nil
    }

    @Test func the_formula_is_lifeguards() {
        #expect(Suspicion.timeout(confirmations: 0, requiredCount: 3, range: range) == .seconds(6))
        #expect(Suspicion.timeout(confirmations: 3, requiredCount: 3, range: range) == .milliseconds(1_500))
        let one = Suspicion.timeout(confirmations: 1, requiredCount: 3, range: range)
        #expect(abs((one - .milliseconds(3_750)).seconds) < 0.001)
        let two = Suspicion.timeout(confirmations: 2, requiredCount: 3, range: range)
        #expect(abs(two.seconds - (6 - 4.5 * 1.0986 / 1.3863)) < 0.001)
        #expect(Suspicion.timeout(confirmations: 9, requiredCount: 3, range: range) == .milliseconds(1_500))
        #expect(Suspicion.timeout(confirmations: 0, requiredCount: 0, range: range) == .milliseconds(1_500))
    }

    @Test func independent_accusations_shorten_the_time_to_refute() throws {
        let times = try (0...4).map { try #require(timeToDeath($0)) }
        #expect(times[0] >= .seconds(6) && times[0] < .milliseconds(6_100))
        #expect(times[1] >= .milliseconds(3_700) && times[1] < .milliseconds(3_850))
        #expect(times[2] < times[1])
        #expect(times[3] >= .milliseconds(1_500) && times[3] < .milliseconds(1_600))
        #expect(times[4] == times[3])
    }

    @Test func the_same_accuser_twice_is_one_accusation() {
        var harness = GossipHarness.running(8)
        harness.advance(.milliseconds(501))
        for _ in 0..<5 { harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: 2)) } }
        #expect(harness.machine.suspicions.first?.accuserHashes.count == 1)
        harness.deliver(3) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: 3)) }
        #expect(harness.machine.suspicions.first?.accuserHashes.count == 2)
    }

    @Test func an_accusation_is_passed_on_with_its_accuser_until_there_are_enough() {
        var harness = GossipHarness.running(9)
        harness.advance(.milliseconds(501))
        for index in 2...9 {
            harness.deliver(index) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: index)) }
        }
        harness.recorded = []
        harness.advance(.milliseconds(400))
        let accusers = Set(
            harness.recorded.messages.compactMap(\.member).filter { $0.state == .suspect }.map(\.accuserHash)
        )
        #expect(accusers == Set((2...5).map { HashMixer.hash("m\($0)") }))
    }

    @Test func accusation_of_a_recently_seen_member_is_only_forwarded_to_it() {
        var harness = GossipHarness.running(3)
        let effects = harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: 2)) }
        #expect(harness.state(1) == .alive)
        #expect(effects.sent(to: 1) == [.member(GossipHarness.record(1, .suspect, 0, accuser: 2))])
    }

    @Test func suspect_that_is_seen_again_is_not_declared_dead() {
        var harness = GossipHarness.running(8)
        harness.advance(.milliseconds(501))
        for index in 2...6 {
            harness.deliver(index) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: index)) }
        }
        #expect(harness.state(1) == .suspect)
        for _ in 0..<30 {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(100))
        }
        #expect(harness.state(1) == .alive)
        #expect(harness.recorded.gone == [])
    }

    @Test func refutation_clears_the_suspect_everywhere() {
        var harness = GossipHarness.running(3)
        harness.advance(.milliseconds(501))
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .suspect, 4, accuser: 2)) }
        harness.recorded = []
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1, .alive, 5)) }
        harness.advance(.milliseconds(300))
        #expect(harness.state(1) == .alive)
        #expect(harness.recorded.messages.compactMap(\.member).contains(GossipHarness.record(1, .alive, 5)))
        #expect(!harness.recorded.messages.compactMap(\.member).contains { $0.state == .suspect })
    }

    @Test(arguments: [MemberState.suspect, .dead, .left], [UInt64(0), 7])
    func node_refutes_accusations_with_a_higher_incarnation(state: MemberState, incarnation: UInt64) {
        var harness = GossipHarness.running(3)
        var own = harness.machine.localRecord
        own.state = state
        own.incarnation = incarnation
        own.accuserHash = HashMixer.hash("m2")
        let accusation = own
        let effects = harness.deliver(2) { $0.writeMember(accusation) }
        var objection = harness.machine.localRecord
        objection.incarnation = incarnation + 1
        #expect(harness.machine.localRecord == objection)
        for index in 1...3 { #expect(effects.sent(to: index).contains(.member(objection))) }
        #expect(effects.notes == [.refuted(accuser: "m2")])
        #expect(harness.machine.localHealth.multiplier == 2)
        // A repeated accusation is stale.
        #expect(harness.deliver(2) { $0.writeMember(accusation) }.notes == [])
        #expect(harness.machine.localRecord == objection)
    }

    @Test func highest_accusation_can_still_be_refuted() {
        var harness = GossipHarness.running(1)
        var accusation = harness.machine.localRecord
        accusation.state = .dead
        accusation.incarnation = GossipWireFormat.maxSuspectOrDeadIncarnation
        harness.deliver(1) { $0.writeMember(accusation) }
        let own = harness.machine.localRecord
        #expect(own.incarnation == GossipWireFormat.maxSuspectOrDeadIncarnation + 1)
        #expect(DecodedGossipMessage.all(.payload { $0.writeMember(own) }) == [.member(own)])
        accusation.incarnation += 1
        #expect(
            DecodedGossipMessage.all(.payload { $0.writeMember(accusation) }) == [
                .unreadable(MessageKind.member.rawValue)
            ]
        )
    }

    @Test func the_dead_are_remembered_for_a_while_and_then_forgotten() {
        var settings = GossipSettings()
        settings.deadMemberRetention = .seconds(30)
        var harness = GossipHarness.running(2, settings: settings)
        harness.advance(.seconds(1))
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .left, 1)) }
        for _ in 0..<25 {
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.seconds(1))
        }
        #expect(harness.state(1) == .left)
        for _ in 0..<8 { harness.advance(.seconds(1)) }
        #expect(harness.state(1) == nil)
        #expect(harness.recorded.views.last?.members.contains { $0.identity.name == "m1" } == false)
        // Stale records from peers do not bring the member back.
        var record = GossipHarness.record(1, .left, 1)
        record.ageSeconds = 31
        harness.deliver(2) { $0.writeMember(record) }
        #expect(harness.state(1) == nil)
    }
}
