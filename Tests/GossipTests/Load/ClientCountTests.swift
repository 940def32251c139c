import Testing

@testable import Gossip

@Suite("Connection counts of clients near a limit")
struct ClientCountTests {
    private func counts(_ total: Int, count: UInt32 = 9) -> [LoadReport.ClientCount] {
        (0..<total).map {
            .init(
                key: ConnectionLimitClientID(rawValue: UInt64($0)),
                count: count,
                wantsPeerCounts: $0.isMultiple(of: 2)
            )
        }
    }

    private func report(_ counts: [LoadReport.ClientCount], uses: Int = 0, backends: Int = 1) -> LoadReport {
        var report = LoadReport(
            backendCounts: (0..<backends).map { .init(key: BackendKey(rawValue: UInt64($0)), inFlight: 9) }
        )
        report.rateLimitUsage = (0..<uses).map {
            .init(key: RateLimitBucketID(rawValue: UInt64($0)), refillMicroseconds: 8)
        }
        report.clientCounts = counts
        return report
    }

    @Test("client counts round-trip with and without the preceding fields", arguments: [0, 3], [0, 2])
    func roundTrip(healthReports: Int, uses: Int) {
        let healthReports = (0..<healthReports).map {
            HealthReport(key: .init(rawValue: UInt64($0)), isUp: true, consecutiveResults: 2, ageMilliseconds: 40)
        }
        let most = [
            LoadReport.ClientCount(key: ConnectionLimitClientID(rawValue: .max), count: .max, wantsPeerCounts: true)
        ]
        let part = LoadReportMessage(
            sequence: 3,
            report: self.report(self.counts(5) + most, uses: uses),
            healthReports: healthReports
        )
        #expect(DecodedGossipMessage.all(.payload { $0.writeLoadReport(part) }) == [.load(part)])
    }

    @Test("a removed client is sent as 0, and packets stay within the size limit")
    func removedClient() {
        var harness = GossipHarness.running(1)
        let effects = harness.step(.load(self.report(self.counts(90), backends: 200)))
        let parts = effects.sent(to: 1).compactMap(\.load)
        #expect(Set(parts.flatMap(\.report.clientCounts).map(\.key.rawValue)).count == 90)
        #expect(parts.flatMap(\.report.backendCounts).count == 200)
        #expect(effects.sizes.allSatisfy { $0 <= 1_100 })
        harness.now += .milliseconds(100)
        let later = harness.step(.load(self.report([], backends: 200))).sent(to: 1).compactMap(\.load)
        let reported = later.flatMap(\.report.clientCounts)
        #expect(reported.count == 90 && reported.allSatisfy { $0.count == 0 && !$0.wantsPeerCounts })
    }
}
