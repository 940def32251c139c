import Testing

@testable import Gossip

@Suite struct LocalHealthMultiplierTests {
    @Test func the_multiplier_goes_from_one_to_eight() {
        var health = LocalHealthMultiplier(maxMultiplier: 8)
        #expect(health.multiplier == 1)
        health.recordSuccess()
        #expect(health.multiplier == 1)
        health.recordFailure(3)
        #expect(health.multiplier == 4)
        health.recordFailure(100)
        #expect(health.multiplier == 8)
        health.recordSuccess()
        #expect(health.multiplier == 7)
    }

    @Test func send_failures_raise_the_multiplier_at_a_limited_rate() {
        var harness = GossipHarness.running(3)
        for _ in 0..<100 { harness.step(.sendFailed(to: GossipHarness.address(1))) }
        #expect(harness.machine.localHealth.multiplier == 3)
    }

    @Test func only_missing_nacks_raise_the_multiplier() throws {
        for isNacked in [true, false] {
            var harness = GossipHarness.running(5)
            var isSuspect = false
            for _ in 0..<200 where !isSuspect {
                let effects = harness.advance(.milliseconds(20))
                for index in 1...5 {
                    for messages in effects.sent(to: index) {
                        if let ping = messages.ping, index != 1 {
                            harness.deliver(index) { $0.writeProbeResponse(.ack, sequence: ping.sequence) }
                        }
                        if case .pingRequest(let request) = messages, isNacked {
                            harness.deliver(index) { $0.writeProbeResponse(.nack, sequence: request.sequence) }
                        }
                    }
                }
                for exchange in effects.exchanges {
                    harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
                }
                isSuspect = harness.state(1) == .suspect
            }
            #expect(isSuspect)
            #expect(harness.machine.localHealth.multiplier == (isNacked ? 1 : 4))
        }
    }

    @Test func a_sick_node_probes_less_often_and_waits_longer() {
        var healthy = GossipHarness.running(4)
        var sick = GossipHarness.running(4)
        sick.machine.localHealth.recordFailure(7)
        for harness in [0, 1] {
            for _ in 0..<500 {
                var current = harness == 0 ? healthy : sick
                let effects = current.advance(.milliseconds(20))
                for index in 1...4 {
                    for ping in effects.sent(to: index).compactMap(\.ping) {
                        current.deliver(index) { $0.writeProbeResponse(.ack, sequence: ping.sequence) }
                    }
                }
                if harness == 1 { current.machine.localHealth.recordFailure(7) }
                if harness == 0 { healthy = current } else { sick = current }
            }
        }
        let often = healthy.recorded.messages.count { $0.ping != nil }
        let seldom = sick.recorded.messages.count { $0.ping != nil }
        #expect(often >= 19 && often <= 21)
        #expect(seldom >= 2 && seldom <= 4)
    }

    @Test func a_node_that_hears_everybody_is_well_again_soon() {
        var harness = GossipHarness.running(3)
        harness.machine.localHealth.recordFailure(7)
        #expect(harness.machine.localHealth.multiplier == 8)
        for _ in 0..<85 {
            for index in 1...3 { harness.deliver(index) { $0.pad(to: 9) } }
            harness.advance(.milliseconds(100))
        }
        // After the delayed first probe, the multiplier drops by one each period.
        #expect(harness.machine.localHealth.multiplier == 1)
    }

    @Test func timeout_tracks_rtt_within_its_range() {
        var trips = RTTEstimator(timeoutRange: .milliseconds(50) ... .milliseconds(200))
        #expect(trips.timeout() == .milliseconds(200))
        for _ in 0..<50 { trips.record(.milliseconds(2)) }
        #expect(trips.timeout() == .milliseconds(50))
        trips.record(.milliseconds(30))
        #expect(trips.timeout() == .milliseconds(90))
        // The largest of 100 samples is above the 99th percentile.
        for _ in 0..<60 { trips.record(.milliseconds(20)) }
        #expect(trips.timeout() == .milliseconds(60))
        trips.record(.milliseconds(500))
        trips.record(.milliseconds(500))
        #expect(trips.timeout() == .milliseconds(200))
        for _ in 0..<100 { trips.record(.milliseconds(25)) }
        #expect(trips.timeout() == .milliseconds(75))
    }
}
