import TestSupport
import TestTraits
import Testing

@testable import Gossip

@Suite struct DigestTests {
    private let backendOverride = BackendOverride(
        subject: .init(pool: "p", backend: "b", property: .weight),
        value: 3,
        time: HybridTime(milliseconds: GossipHarness.wallStart - 1),
        originNodeName: "m1"
    )

    @Test func tables_of_the_same_records_have_the_same_digest_whatever_the_order() {
        var one = GossipHarness.running(0)
        var other = GossipHarness.running(0)
        for index in 1...30 { one.deliver(index) { $0.writeMember(GossipHarness.record(index)) } }
        for index in (1...30).reversed() { other.deliver(index) { $0.writeMember(GossipHarness.record(index)) } }
        #expect(one.machine.digest == other.machine.digest)
        one.deliver(1) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        #expect(one.machine.digest.membersHash != other.machine.digest.membersHash)
        other.deliver(1) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        #expect(one.machine.digest == other.machine.digest)
        one.deliver(1) { $0.override(backendOverride) }
        #expect(one.machine.digest.overridesHash != other.machine.digest.overridesHash)
        other.deliver(1) { $0.override(backendOverride) }
        #expect(one.machine.digest == other.machine.digest)
    }

    @Test func a_suspect_counts_as_alive() {
        var harness = GossipHarness.running(2)
        harness.advance(.milliseconds(501))
        let before = harness.machine.digest
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: 2)) }
        #expect(harness.state(1) == .suspect)
        #expect(harness.machine.digest == before)
    }

    @Test func a_digest_goes_to_one_member_a_second() {
        var harness = GossipHarness.running(5)
        for _ in 0..<100 {
            for index in 1...5 { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) } }
            harness.advance(.milliseconds(100))
        }
        let digests = harness.recorded.messages.count {
            if case .digest(_, isResponse: false) = $0 { true } else { false }
        }
        #expect(digests == 10)
    }

    @Test func only_a_mismatching_digest_gets_a_response() {
        var harness = GossipHarness.running(1)
        harness.advance(.milliseconds(450))
        let digest = harness.machine.digest
        #expect(harness.deliver(1) { $0.writeDigest(digest, isResponse: false) }.messages == [])
        let other = GossipStateDigest(membersHash: 1, overridesHash: 1)
        #expect(
            harness.deliver(1) { $0.writeDigest(other, isResponse: false) }.messages == [
                .digest(digest, isResponse: true)
            ]
        )
        #expect(harness.deliver(1) { $0.writeDigest(other, isResponse: true) }.messages == [])
    }

    @Test func persistent_mismatch_transfers_the_differing_sections() throws {
        var harness = GossipHarness.running(1)
        let digest = harness.machine.digest
        let other = GossipStateDigest(membersHash: digest.membersHash, overridesHash: 77)
        #expect(harness.deliver(1) { $0.writeDigest(other, isResponse: false) }.exchanges.isEmpty)
        #expect(harness.deliver(1) { $0.writeDigest(other, isResponse: false) }.exchanges.isEmpty)
        harness.now += .milliseconds(900)
        let exchange = try #require(harness.deliver(1) { $0.writeDigest(other, isResponse: false) }.exchanges.first)
        #expect(exchange.to == GossipHarness.address(1))
        #expect(exchange.request == [.stateRequest(.overrides), .member(harness.machine.localRecord)])
        let response = [UInt8].payload { writer in
            writer.writeStateTransferHeader(.stateResponse, flags: 2)
            writer.override(backendOverride)
        }
        let effects = harness.step(
            .exchangeEnded(id: exchange.id, response: response, sender: GossipHarness.identity(1))
        )
        #expect(effects.kept == [[backendOverride]])
    }

    @Test func ineffective_transfers_back_off() {
        var harness = GossipHarness.running(1)
        var times: [Duration] = []
        for _ in 0..<1_200 {
            let other = GossipStateDigest(membersHash: 1, overridesHash: 1)
            for exchange in harness.deliver(1, { $0.writeDigest(other, isResponse: true) }).exchanges {
                times.append(harness.now)
                let response = [UInt8].payload { $0.writeStateTransferHeader(.stateResponse, flags: 3) }
                harness.step(.exchangeEnded(id: exchange.id, response: response, sender: GossipHarness.identity(1)))
            }
            harness.advance(.milliseconds(100))
        }
        #expect(times.count >= 3 && times.count <= 8)
    }

    @Test func a_transfer_that_failed_is_tried_again_soon() {
        var harness = GossipHarness.running(1)
        var times: [Duration] = []
        for _ in 0..<100 {
            let other = GossipStateDigest(membersHash: 1, overridesHash: 1)
            for exchange in harness.deliver(1, { $0.writeDigest(other, isResponse: true) }).exchanges {
                times.append(harness.now)
                harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
            }
            harness.advance(.milliseconds(100))
        }
        #expect(times.count >= 4 && times.count <= 10)
        for (earlier, later) in zip(times, times.dropFirst()) { #expect(later - earlier <= .seconds(2)) }
    }

    @Test(arguments: 0...3)
    func the_first_mismatch_after_a_transfer_times_out_starts_another(mismatchesWhileWaiting: Int) throws {
        var harness = GossipHarness.running(1)
        func transferAfterMismatch() -> UInt64? {
            let other = GossipStateDigest(membersHash: 1, overridesHash: 1)
            return harness.deliver(1) { $0.writeDigest(other, isResponse: true) }.exchanges.first?.id
        }
        #expect(transferAfterMismatch() == nil)
        harness.now += .milliseconds(900)
        let id = try #require(transferAfterMismatch())
        for step in 0..<3 {
            harness.now += .milliseconds(600)
            if step < mismatchesWhileWaiting { #expect(transferAfterMismatch() == nil) }
        }
        harness.step(.exchangeEnded(id: id, response: nil, sender: nil))
        #expect(transferAfterMismatch() != nil)
    }

    @Test func a_transfer_holds_members_overrides_and_fresh_health_reports_with_their_owners() throws {
        var harness = GossipHarness.running(2)
        let healthReport = HealthReport(
            key: BackendKey(rawValue: 4),
            isUp: true,
            consecutiveResults: 9,
            ageMilliseconds: 100
        )
        harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1, healthReports: [healthReport])) }
        harness.deliver(1) { $0.override(backendOverride) }
        harness.step(.healthReports([healthReport]))
        harness.now += .milliseconds(300)
        let response = try #require(
            harness.sendRequest(3) { $0.writeStateTransferHeader(.stateRequest, flags: 7) }.response
        )
        var aged = healthReport
        aged.ageMilliseconds = 400
        #expect(response.contains(.healthReports(GossipHarness.own, [aged])))
        #expect(response.contains(.healthReports(GossipHarness.identity(2), [aged])))
        #expect(response.contains(.override(backendOverride)))
        for index in 1...2 { #expect(response.contains(.member(GossipHarness.record(index)))) }
        // Stale reports are not forwarded.
        harness.now += .seconds(11)
        harness.machine.timers.scheduledWakeAt = nil
        let later = try #require(
            harness.sendRequest(3) { $0.writeStateTransferHeader(.stateRequest, flags: 4) }.response
        )
        #expect(!later.contains { if case .healthReports(GossipHarness.identity(2), _) = $0 { true } else { false } })
    }

    @Test func a_transfer_is_cut_at_its_limit_members_first() throws {
        var settings = GossipSettings()
        settings.maxTCPPayloadBytes = 4_000
        var harness = GossipHarness.running(40, settings: settings)
        for index in 0..<200 {
            harness.step(.setOverride(.init(pool: "p", backend: "b\(index)", property: .weight), value: 1, expiry: nil))
        }
        let request = [UInt8].payload { $0.writeStateTransferHeader(.stateRequest, flags: 7) }
        let (response, effects) = harness.machine.respond(
            now: harness.moment,
            request: request,
            sender: GossipHarness.identity(1)
        )
        let payload = try #require(response)
        #expect(payload.count <= 4_000)
        #expect(DecodedGossipMessage.all(payload).compactMap(\.member).count == 41)
        let overrides = DecodedGossipMessage.all(payload).compactMap(\.backendOverride).count
        #expect(overrides > 10 && overrides < 200)
        #expect(effects.notes == [.limitReached(.transferSize)])
    }

    @Test func forwarded_health_reports_do_not_replace_newer_ones() {
        var harness = GossipHarness.running(2)
        let key = BackendKey(rawValue: 4)
        let fresh = HealthReport(key: key, isUp: false, consecutiveResults: 3, ageMilliseconds: 10)
        let stale = HealthReport(key: key, isUp: true, consecutiveResults: 9, ageMilliseconds: 2_000)
        harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1, healthReports: [fresh])) }
        let effects = harness.sendRequest(2) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 4)
            _ = writer.writeHealthReports([stale], of: GossipHarness.identity(1))
            _ = writer.writeHealthReports([stale], of: GossipHarness.identity(2))
        }.effects
        #expect(effects.healthReports == [GossipHarness.identity(2): [stale]])
    }

    @Test func delayed_transfer_does_not_replace_direct_health_reports() {
        var harness = GossipHarness.running(2)
        let key = BackendKey(rawValue: 4)
        let own = HealthReport(key: key, isUp: false, consecutiveResults: 3, ageMilliseconds: 900)
        // The report was 300 ms old when sent, which was before the member's direct one.
        let late = HealthReport(key: key, isUp: true, consecutiveResults: 9, ageMilliseconds: 300)
        func transfer() -> [GossipEffect] {
            harness.sendRequest(2) { writer in
                writer.writeStateTransferHeader(.stateRequest, flags: 4)
                _ = writer.writeHealthReports([late], of: GossipHarness.identity(1))
            }.effects
        }
        harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1, healthReports: [own])) }
        harness.advance(.milliseconds(100))
        #expect(transfer().healthReports == [:])
        // Forwarded reports are accepted once a live member stops reporting directly.
        for _ in 0..<40 {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 2)) }
            harness.advance(.milliseconds(100))
        }
        #expect(transfer().healthReports == [GossipHarness.identity(1): [late]])
    }

    @Test(.long) func a_partition_of_any_length_heals_within_seconds_and_overrides_of_both_sides_merge() {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.05
            for index in 0..<12 { network.add("n\(index)", seeds: [0, 1]) }
            _ = network.run(atMost: .seconds(10)) { $0.isConverged }
            network.isUDPBlocked = { ($0 < 5) != ($1 < 5) }
            network.isTCPBlocked = network.isUDPBlocked
            network.run(for: .seconds(60))
            #expect(network.nodes[0].view?.liveMembers.count == 5)
            #expect(network.nodes[11].view?.liveMembers.count == 7)
            network.deliver(
                .setOverride(.init(pool: "p", backend: "b", property: .weight), value: 1, expiry: nil),
                to: 0
            )
            network.run(for: .seconds(1))
            network.deliver(
                .setOverride(.init(pool: "p", backend: "b", property: .weight), value: 2, expiry: nil),
                to: 9
            )
            network.deliver(
                .setOverride(.init(pool: "p", backend: "b", property: .drain), value: 1, expiry: nil),
                to: 1
            )
            network.run(for: .seconds(20))
            network.isUDPBlocked = { _, _ in false }
            network.isTCPBlocked = network.isUDPBlocked
            let healed = network.run(atMost: .seconds(10)) { network in
                network.isConverged && network.nodes.allSatisfy { $0.view?.overrides.map(\.value) == [2, 1] }
            }
            #expect(healed.map { $0 <= .seconds(5) } == true)
        }
    }
}
