import Testing

@testable import Gossip

@Suite struct LoadTests {
    private func report(_ values: [Int], inFlight: UInt32 = 0) -> LoadReport {
        LoadReport(
            backendCounts: values.enumerated().map { index, value in
                .init(key: BackendKey(rawValue: UInt64(index)), inFlight: UInt32(value))
            },
            poolRates: [.init(key: PoolKey(rawValue: 1), milliPicksPerSecond: 5)],
            inFlight: inFlight,
            sharedSocketConnections: 2,
            acceptCounter: 3
        )
    }

    @Test func each_load_report_goes_directly_to_all_live_members() {
        var harness = GossipHarness.running(5)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(5, .left, 1)) }
        let effects = harness.step(.load(report([1, 2], inFlight: 9)))
        let loads = effects.filter { if case .send = $0 { true } else { false } }
        #expect(Set(loads.destinations) == Set((1...4).map(GossipHarness.address)))
        #expect(loads.destinations.count == 4)
        let part = effects.sent(to: 1).compactMap(\.load).first
        #expect(part?.report == report([1, 2], inFlight: 9))
        #expect(part?.wantsRelay == false)
    }

    @Test func packet_carries_changed_counts_and_a_share_of_the_rest() {
        var harness = GossipHarness.running(1)
        var values = Array(repeating: 1, count: 50)
        harness.step(.load(report(values)))
        harness.advance(.milliseconds(100))
        values[17] = 4
        values[33] = 90
        let part = harness.step(.load(report(values))).sent(to: 1).compactMap(\.load).first
        let named = part?.report.backendCounts.map { Int($0.key.rawValue) } ?? []
        #expect(Set(named).isSuperset(of: [17, 33]))
        #expect(named.count <= 8)
        // The largest change comes first.
        #expect((named.firstIndex(of: 33) ?? 0) < (named.firstIndex(of: 17) ?? 0))
    }

    @Test(arguments: [1, 7, 20, 100, 1_000]) func every_count_is_sent_within_the_refresh_period(count: Int) {
        var harness = GossipHarness.running(1)
        let values = Array(0..<count)
        harness.step(.load(report(values)))
        for _ in 0..<20 {
            harness.advance(.milliseconds(100))
            harness.step(.load(report(values)))
        }
        harness.recorded = []
        for _ in 0..<10 {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(100))
            let effects = harness.step(.load(report(values)))
            #expect(effects.sizes.allSatisfy { $0 <= 1_100 })
        }
        let named = harness.recorded.sent(to: 1).compactMap(\.load).flatMap(\.report.backendCounts)
        #expect(Set(named.map(\.key.rawValue)).isSuperset(of: values.filter { $0 > 0 || count <= 32 }.map(UInt64.init)))
        #expect(named.allSatisfy { UInt64($0.inFlight) == $0.key.rawValue })
        // A little more than once each.
        #expect(named.count <= count * 5 / 4 + 10)
    }

    @Test func many_changes_take_several_packets_and_no_more_than_four() {
        var harness = GossipHarness.running(1)
        for tick in 1...5 {
            let effects = harness.step(.load(report(Array(repeating: tick, count: 2_000))))
            let parts = effects.sent(to: 1).compactMap(\.load)
            #expect(parts.count == 4)
            #expect(Set(parts.map(\.sequence)).count == 1)
            #expect(effects.sizes.allSatisfy { $0 <= 1_100 && $0 > 1_000 })
            harness.advance(.milliseconds(100))
        }
    }

    @Test func removed_backend_is_reported_idle_for_a_while() {
        var harness = GossipHarness.running(1)
        harness.step(.load(report([1, 2, 3])))
        harness.recorded = []
        #expect(isRepeatedZero(reportedCounts(of: 2, last: report([1, 2]), &harness)))
    }

    @Test func removed_idle_backend_is_resent_in_case_of_loss() {
        var harness = GossipHarness.running(1)
        harness.step(.load(report([1, 2, 3])))
        harness.advance(.milliseconds(100))
        harness.step(.load(report([1, 2, 0])))
        harness.recorded = []
        #expect(isRepeatedZero(reportedCounts(of: 2, last: report([1, 2]), &harness)))
    }

    /// Whether one of three backends, which take turns, was sent as 0 for eight seconds.
    private func isRepeatedZero(_ counts: [UInt32]) -> Bool { Set(counts) == [0] && 26...29 ~= counts.count }

    @Test(arguments: [true, false]) func counts_expire_only_if_their_sender_announces_rounds(hasRounds: Bool) {
        var harness = GossipHarness.running(1)
        var busy = report([7, 8])
        busy.clientCounts = [.init(key: ConnectionLimitClientID(rawValue: 4), count: 2, wantsPeerCounts: true)]
        let refreshed = LoadReport(backendCounts: [busy.backendCounts[0]])
        var received: [LoadReport] = []
        for step in UInt8(0)..<10 {
            var message = LoadReportMessage(sequence: UInt64(step), report: step == 0 ? busy : refreshed)
            message.round = hasRounds ? 253 &+ step : nil
            received += harness.deliver(1) { $0.writeLoadReport(message) }.loads.map(\.report)
            guard step == 0 else { continue }
            harness.machine.trackCounts(
                [.init(key: BackendKey(rawValue: 2), inFlight: 1)],
                from: GossipHarness.identity(1)
            )
        }
        var expected = [busy] + Array(repeating: refreshed, count: 9)
        if hasRounds {
            expected[6].backendCounts = report([7, 0, 0]).backendCounts
            expected[6].poolRates = [.init(key: PoolKey(rawValue: 1), milliPicksPerSecond: 0)]
            expected[6].clientCounts = [.init(key: ConnectionLimitClientID(rawValue: 4), encoded: 0)]
        }
        #expect(received == expected)
    }

    /// The counts sent for a backend after the report permanently changes to `last`.
    private func reportedCounts(of backend: UInt64, last: LoadReport, _ harness: inout GossipHarness) -> [UInt32] {
        for _ in 0..<150 {
            harness.deliver(1) { $0.pad(to: 9) }
            harness.advance(.milliseconds(100))
            harness.step(.load(last))
        }
        return harness.recorded.sent(to: 1).compactMap(\.load).flatMap(\.report.backendCounts)
            .filter { $0.key.rawValue == backend }.map(\.inFlight)
    }

    @Test func a_newcomer_gets_everything_with_the_next_packet() {
        var harness = GossipHarness.running(1)
        let values = Array(1...60)
        for _ in 0..<5 {
            harness.step(.load(report(values)))
            harness.advance(.milliseconds(100))
        }
        harness.deliver(2) { $0.writeMember(GossipHarness.record(2)) }
        let part = harness.step(.load(report(values))).sent(to: 2).compactMap(\.load).first
        #expect(part?.report.backendCounts.count == 60)
    }

    @Test func only_what_a_packet_names_is_reported_and_older_packets_are_ignored() {
        var harness = GossipHarness.running(2)
        let first = LoadReportMessage(sequence: 5, report: report([7]))
        #expect(harness.deliver(1) { $0.writeLoadReport(first) }.loads.map(\.report) == [report([7])])
        #expect(harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 4, report: report([8]))) } == [])
        // Another part of the same tick.
        #expect(
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 5, report: report([1]))) }.loads.count
                == 1
        )
        // Sequence numbers are per sender and reset on restart.
        #expect(
            harness.deliver(2) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }.loads.map(\.from) == [
                GossipHarness.identity(2)
            ]
        )
        let restarted = harness.deliver(1, epoch: 9) { writer in
            writer.writeMember(GossipHarness.record(1, .alive, 0, epoch: 9))
            writer.writeLoadReport(LoadReportMessage(sequence: 1, report: report([2])))
        }
        #expect(restarted.gone == [GossipHarness.identity(1)])
        #expect(restarted.loads.map(\.from.epoch) == [GossipHarness.wallStart + 9])
        #expect(
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 900, report: report([9]))) }.loads
                .isEmpty
        )
    }

    @Test func a_dead_members_late_load_is_not_reported() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .dead, 0)) }
        #expect(
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 8, report: report([5]))) }.loads.isEmpty
        )
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1, .alive, 1)) }
        #expect(
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 9, report: report([5]))) }.loads.count
                == 1
        )
    }

    @Test func load_from_unknown_sender_only_triggers_a_record_request() {
        var harness = GossipHarness.running(1)
        let effects = harness.deliver(9) { writer in
            writer.writeLoadReport(LoadReportMessage(sequence: 8, report: report([5])))
            writer.pad(to: 200)
        }
        #expect(effects.loads.isEmpty)
        #expect(effects.sent(to: 9).first?.ping?.wantsMemberRecord == true)
        #expect(effects.sizes.allSatisfy { $0 <= 200 })
    }

    @Test func health_reports_do_not_starve_counts() {
        var harness = GossipHarness.running(1)
        harness.step(
            .healthReports(
                (0..<16_000).map {
                    HealthReport(key: BackendKey(rawValue: $0), isUp: true, consecutiveResults: 3, ageMilliseconds: 9)
                }
            )
        )
        for tick in 1...5 {
            harness.advance(.milliseconds(100))
            let parts = harness.step(.load(report([tick]))).sent(to: 1).compactMap(\.load)
            #expect(parts.flatMap(\.report.backendCounts).map(\.inFlight) == [UInt32(tick)])
            #expect(parts.count == 4 && parts.allSatisfy { $0.healthReports.count > 30 })
        }
    }

    @Test func health_reports_are_piggybacked_on_change_and_each_refresh_period() {
        var harness = GossipHarness.running(1)
        func healthReports(_ down: Int?) -> [HealthReport] {
            (0..<40).map {
                HealthReport(
                    key: .init(rawValue: UInt64($0)),
                    isUp: $0 != down,
                    consecutiveResults: 2,
                    ageMilliseconds: 100
                )
            }
        }
        harness.step(.healthReports(healthReports(nil)))
        for _ in 0..<20 {
            harness.step(.load(report([1])))
            harness.advance(.milliseconds(100))
        }
        harness.step(.healthReports(healthReports(31)))
        harness.advance(.milliseconds(50))
        harness.recorded = []
        let first = harness.step(.load(report([1]))).sent(to: 1).compactMap(\.load).first?.healthReports ?? []
        #expect(first.contains { $0.key.rawValue == 31 && !$0.isUp && $0.ageMilliseconds == 150 })
        #expect(first.count < 10)
        for _ in 0..<9 {
            harness.advance(.milliseconds(100))
            harness.step(.load(report([1])))
        }
        let all = harness.recorded.sent(to: 1).compactMap(\.load).flatMap(\.healthReports)
        #expect(Set(all.map(\.key.rawValue)).count == 40)
        #expect(all.filter { $0.key.rawValue == 31 }.allSatisfy { !$0.isUp })
    }

    @Test func health_reports_are_sent_even_without_load() {
        var harness = GossipHarness.running(1)
        harness.now += .seconds(2)
        let healthReport = HealthReport(key: .init(rawValue: 1), isUp: true, consecutiveResults: 1, ageMilliseconds: 0)
        let messages = harness.step(.healthReports([healthReport])).sent(to: 1)
        #expect(messages.compactMap(\.load).first?.healthReports == [healthReport])
    }

    @Test func health_reports_that_come_are_reported_with_their_owner() {
        var harness = GossipHarness.running(1)
        let healthReport = HealthReport(key: .init(rawValue: 1), isUp: true, consecutiveResults: 1, ageMilliseconds: 40)
        let effects = harness.deliver(1) {
            $0.writeLoadReport(LoadReportMessage(sequence: 1, healthReports: [healthReport]))
        }
        #expect(effects.contains(.healthReports(from: GossipHarness.identity(1), [healthReport])))
    }
}
