import Testing

@testable import Gossip

/// Records are ordered by (epoch, incarnation, state), and second-hand records never revive a member.
@Suite struct RecordOrderTests {
    @Test func hearsay_introduces_a_member() {
        var harness = GossipHarness.running(1)
        let effects = harness.deliver(1) { $0.writeMember(GossipHarness.record(2)) }
        #expect(harness.state(2) == .alive)
        #expect(effects.notes == [.memberUp(GossipHarness.identity(2))])
        #expect(effects.views.last?.liveMembers.map(\.identity.name) == ["m1", "m2", "own"])
    }

    @Test func lower_incarnation_is_ignored() {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 5)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .suspect, 4, accuser: 1)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 4)) }
        #expect(harness.state(2) == .alive)
        #expect(harness.incarnation(2) == 5)
    }

    @Test func duplicate_record_is_ignored_and_not_forwarded() {
        var harness = GossipHarness.running(2)
        harness.advance(.milliseconds(900))
        let before = harness.machine.memberTable.digest
        let effects = harness.deliver(1) { writer in
            writer.writeMember(GossipHarness.record(1))
            writer.writeMember(GossipHarness.record(2))
        }
        #expect(effects == [])
        #expect(harness.machine.memberTable.digest == before)
        #expect(harness.machine.updateQueue.isEmpty)
    }

    @Test func forwarded_higher_incarnation_clears_a_suspect() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .suspect, 0, accuser: 1)) }
        #expect(harness.state(2) == .suspect)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 0)) }
        #expect(harness.state(2) == .suspect)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 1)) }
        #expect(harness.state(2) == .alive)
        #expect(harness.machine.suspicions.isEmpty)
    }

    @Test func death_invalidates_load_and_health_reports() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        let effects = harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 0, accuser: 1)) }
        #expect(harness.state(2) == .dead)
        #expect(effects.gone == [GossipHarness.identity(2)])
        #expect(effects.notes == [.memberDead(GossipHarness.identity(2))])
        #expect(effects.views.last?.liveMembers.map(\.identity.name) == ["m1", "own"])
    }

    @Test(arguments: [MemberState.dead, .left], [UInt64(0), 1, 9])
    func hearsay_never_resurrects(state: MemberState, incarnation: UInt64) {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, state, 0)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, incarnation)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .suspect, incarnation, accuser: 1)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 0, epoch: 500)) }
        let request = harness.sendRequest(1) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 7)
            writer.writeMember(GossipHarness.record(1))
            writer.writeMember(GossipHarness.record(2, .alive, incarnation))
        }
        #expect(request.response != nil)
        #expect(harness.state(2) == state)
        #expect(
            !harness.recorded.views.contains { view in
                view.liveMembers.contains { $0.identity.name == "m2" } && view.members.contains { $0.state == state }
            }
        )
    }

    @Test func dead_member_reported_alive_is_pinged() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 3)) }
        let messages = harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 4)) }.sent(to: 2)
        let ping = messages.compactMap(\.ping).first
        #expect(ping?.target == GossipHarness.target(2))
        #expect(ping?.wantsMemberRecord == true)
        #expect(messages.contains(.member(GossipHarness.record(2, .dead, 3))))
        let effects = harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 4)) }
        #expect(harness.state(2) == .alive)
        #expect(effects.notes.contains(.memberUp(GossipHarness.identity(2))))
    }

    @Test func verification_pings_are_limited() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        // The member left too long ago for reconnect attempts.
        var record = GossipHarness.record(2, .left, 3)
        record.ageSeconds = 700
        harness.deliver(1) { $0.writeMember(record) }
        harness.recorded = []
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 4)) }
        harness.advance(.seconds(10))
        #expect(harness.recorded.sent(to: 2).compactMap(\.ping).count == 3)
    }

    @Test(arguments: [MemberState.dead, .left])
    func direct_packet_with_higher_incarnation_revives_a_member(state: MemberState) {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, state, 3)) }
        harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 3)) }
        #expect(harness.state(2) == state)
        harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 4)) }
        #expect(harness.state(2) == .alive)
    }

    @Test func direct_state_transfer_revives_a_member() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 3)) }
        let response = harness.sendRequest(2) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 1)
            writer.writeMember(GossipHarness.record(2, .alive, 4))
        }.response
        #expect(harness.state(2) == .alive)
        #expect(response?.contains(.member(GossipHarness.record(2, .alive, 4))) == true)
    }

    @Test func a_stale_sign_of_life_gets_the_accusation_in_response() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 3, accuser: 1)) }
        let effects = harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 3)) }
        #expect(effects.sent(to: 2) == [.member(GossipHarness.record(2, .dead, 3, accuser: 1))])
        // The accusation is rate-limited.
        let again = harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 3)) }
        #expect(again.sent(to: 2) == [])
        // Over TCP, the response includes the accusation.
        let response = harness.sendRequest(2) { $0.writeTCPPing(GossipHarness.ownTarget) }.response
        #expect(response?.contains(.member(GossipHarness.record(2, .dead, 3, accuser: 1))) == true)
    }

    @Test(arguments: [true, false]) func new_epoch_supersedes_all_older_records(isHearsay: Bool) {
        var harness = GossipHarness.running(2)
        let effects = harness.deliver(isHearsay ? 1 : 2, epoch: isHearsay ? 0 : 9) {
            $0.writeMember(GossipHarness.record(2, .alive, 0, epoch: 9))
        }
        #expect(effects.gone == [GossipHarness.identity(2)])
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 500)) }
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .alive, 500)) }
        #expect(harness.state(2) == .alive)
        #expect(harness.incarnation(2) == 0)
        #expect(harness.machine.memberTable.entries.contains { $0.identity.epoch == GossipHarness.wallStart + 9 })
    }

    @Test func a_restart_after_a_death_is_heard_from_the_member_itself() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 3)) }
        harness.deliver(2, epoch: 9) { $0.writeMember(GossipHarness.record(2, .alive, 0, epoch: 9)) }
        #expect(harness.state(2) == .alive)
    }

    @Test func leave_is_not_a_failure() {
        var harness = GossipHarness.running(2)
        let effects = harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        #expect(harness.state(2) == .left)
        #expect(effects.notes == [.memberLeft(GossipHarness.identity(2))])
        #expect(effects.gone == [GossipHarness.identity(2)])
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 1)) }
        #expect(harness.state(2) == .left)
    }

    @Test func death_of_a_recently_seen_member_is_ignored() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(2) { $0.writeProbeResponse(.ack, sequence: 0) }
        let effects = harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 0, accuser: 1)) }
        #expect(harness.state(2) == .alive)
        #expect(effects.sent(to: 2) == [.member(GossipHarness.record(2, .dead, 0, accuser: 1))])
    }

    @Test func death_in_a_transfer_can_be_refuted() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        _ = harness.sendRequest(1) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 1)
            writer.writeMember(GossipHarness.record(1))
            writer.writeMember(GossipHarness.record(2, .dead, 0, accuser: 1))
        }
        #expect(harness.state(2) == .suspect)
        harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .alive, 1)) }
        #expect(harness.state(2) == .alive)
    }
}
