import Testing

@testable import Gossip

@Suite struct LimitTests {
    @Test func members_beyond_the_limit_are_rejected_and_logged_once() {
        var settings = GossipSettings()
        settings.maxMembers = 10
        var harness = GossipHarness(settings: settings)
        harness.step(.start(seeds: []))
        for index in 1...30 { harness.deliver(index) { $0.writeMember(GossipHarness.record(index)) } }
        #expect(harness.machine.memberTable.count == 10)
        #expect(harness.recorded.notes.filter { $0 == .limitReached(.members) }.count == 1)
    }

    @Test func oldest_dead_member_is_evicted_for_a_live_one() {
        var settings = GossipSettings()
        settings.maxMembers = 4
        var harness = GossipHarness(settings: settings)
        harness.step(.start(seeds: []))
        for index in 1...3 { harness.deliver(index) { $0.writeMember(GossipHarness.record(index)) } }
        harness.deliver(3) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        harness.advance(.milliseconds(10))
        harness.deliver(3) { $0.writeMember(GossipHarness.record(1, .left, 1)) }
        harness.deliver(4) { $0.writeMember(GossipHarness.record(4)) }
        #expect(harness.state(2) == nil)
        #expect(harness.state(1) == .left && harness.state(3) == .alive && harness.state(4) == .alive)
        // The reused slot starts with fresh state.
        harness.deliver(4) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
        #expect(harness.recorded.loads.map(\.from) == [GossipHarness.identity(4)])
        #expect(harness.machine.memberTable.entries.count == 4)
    }

    @Test func malformed_payload_logs_are_rate_limited() {
        var harness = GossipHarness.running(1)
        for _ in 0..<500 { harness.deliver(1) { $0.writeStateTransferHeader(.ping, flags: 1) } }
        #expect(harness.recorded.notes.count <= 4)
        #expect(harness.recorded.notes.first == .malformed(sender: GossipHarness.identity(1)))
        // Other events are still logged.
        #expect(
            harness.deliver(1) { $0.writeMember(GossipHarness.record(7)) }.notes == [
                .memberUp(GossipHarness.identity(7))
            ]
        )
    }

    @Test func indirect_probes_and_relays_are_bounded() {
        var harness = GossipHarness.running(70)
        for index in 0..<500 {
            let request = PingRequest(sequence: UInt64(index), target: GossipHarness.target(2), waitMilliseconds: 4_000)
            harness.deliver(1) { $0.writePingRequest(request) }
        }
        #expect(harness.machine.relayedProbes.count == 64)
        let part = LoadReportMessage(
            sequence: 1,
            wantsRelay: true,
            report: LoadReport(backendCounts: (0..<90).map { .init(key: BackendKey(rawValue: $0), inFlight: 1) })
        )
        for _ in 0..<2_000 { harness.deliver(1) { $0.writeLoadReport(part) } }
        #expect(harness.recorded.notes.filter { $0 == .limitReached(.relayedLoad) }.count == 1)
        let handed = harness.step(.load(LoadReport())).sizes.reduce(0, +)
        #expect(handed < (256 << 10) * 10)
    }

    @Test func health_reports_beyond_the_limit_are_left_out_and_logged() {
        var settings = GossipSettings()
        settings.maxHealthReports = 5
        var harness = GossipHarness.running(1, settings: settings)
        let healthReports = (0..<9).map {
            HealthReport(key: BackendKey(rawValue: UInt64($0)), isUp: true, consecutiveResults: 1, ageMilliseconds: 0)
        }
        #expect(harness.step(.healthReports(healthReports)).notes == [.limitReached(.healthReports)])
        #expect(harness.step(.load(LoadReport())).sent(to: 1).compactMap(\.load).flatMap(\.healthReports).count == 5)
    }

    @Test func one_wake_up_at_a_time_and_never_a_busy_loop() {
        var harness = GossipHarness.running(5)
        var wakes = 0
        while harness.now < .seconds(30), let wake = harness.wake {
            #expect(wake > harness.now)
            harness.now = wake
            harness.wake = nil
            harness.step(.timer)
            wakes += 1
        }
        #expect(wakes < 1_000)
    }

    @Test func a_lone_node_hardly_ever_wakes() {
        var harness = GossipHarness.running(0)
        var wakes = 0
        while harness.now < .seconds(30), let wake = harness.wake {
            harness.now = wake
            harness.wake = nil
            harness.step(.timer)
            wakes += 1
        }
        #expect(wakes < 120)
        #expect(harness.recorded == [])
    }

    @Test func the_view_is_published_only_when_something_visible_changed() {
        var harness = GossipHarness.running(3)
        // A member's first load report announces its protocol number.
        for index in 1...3 { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 0)) } }
        harness.recorded = []
        for tick in 0..<100 {
            for index in 1...3 {
                harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: UInt64(tick))) }
            }
            harness.step(.load(LoadReport(inFlight: UInt32(tick))))
            harness.advance(.milliseconds(100))
        }
        #expect(harness.recorded.views == [])
        // A new incarnation alone does not change the view.
        #expect(harness.deliver(1) { $0.writeMember(GossipHarness.record(1, .alive, 5)) }.views == [])
        var record = GossipHarness.record(1, .alive, 6)
        record.metadata.isReady = true
        #expect(harness.deliver(1) { $0.writeMember(record) }.views.count == 1)
    }
}
