import Testing

@testable import Gossip

@Suite("Rate limit bucket usage in load reports")
struct BucketUseTests {
    private func uses(_ count: Int) -> [LoadReport.RateLimitBucketUsage] {
        (0..<count).map { .init(key: RateLimitBucketID(rawValue: UInt64($0)), refillMicroseconds: UInt64($0) << 20) }
    }

    private func report(_ uses: [LoadReport.RateLimitBucketUsage], backends: Int = 1) -> LoadReport {
        var report = LoadReport(
            backendCounts: (0..<backends).map { .init(key: BackendKey(rawValue: UInt64($0)), inFlight: 9) }
        )
        report.rateLimitUsage = uses
        return report
    }

    @Test("bucket usage round-trips with and without health reports", arguments: [0, 3], [nil, 70] as [UInt32?])
    func roundTrip(healthReports: Int, upFor: UInt32?) {
        let healthReports = (0..<healthReports).map {
            HealthReport(
                key: .init(rawValue: UInt64($0)),
                isUp: true,
                consecutiveResults: 2,
                ageMilliseconds: 40,
                upForMilliseconds: upFor
            )
        }
        let most = [LoadReport.RateLimitBucketUsage(key: RateLimitBucketID(rawValue: .max), refillMicroseconds: .max)]
        let part = LoadReportMessage(
            sequence: 3,
            report: self.report(self.uses(5) + most),
            healthReports: healthReports
        )
        #expect(DecodedGossipMessage.all(.payload { $0.writeLoadReport(part) }) == [.load(part)])
    }

    @Test("each use is sent once to every member")
    func once() {
        var harness = GossipHarness.running(2)
        let effects = harness.step(.load(self.report(self.uses(7))))
        for member in 1...2 {
            #expect(effects.sent(to: member).compactMap(\.load).flatMap(\.report.rateLimitUsage) == self.uses(7))
        }
        // Sending health reports may resend the previous load.
        harness.now += .seconds(2)
        let healthReport = HealthReport(key: .init(rawValue: 1), isUp: true, consecutiveResults: 1, ageMilliseconds: 0)
        let later = harness.step(.healthReports([healthReport])).sent(to: 1).compactMap(\.load)
        #expect(!later.isEmpty && later.allSatisfy { $0.report.rateLimitUsage.isEmpty })
    }

    @Test("counts and usage take turns, and packets stay within the size limit")
    func order() {
        var harness = GossipHarness.running(1)
        let effects = harness.step(.load(self.report(self.uses(64), backends: 200)))
        let parts = effects.sent(to: 1).compactMap(\.load)
        #expect(
            parts.first?.report.backendCounts.isEmpty == false && parts.first?.report.rateLimitUsage.isEmpty == false
        )
        #expect(parts.flatMap(\.report.rateLimitUsage) == self.uses(64))
        #expect(parts.flatMap(\.report.backendCounts).count == 200)
        #expect(effects.sizes.allSatisfy { $0 <= 1_100 })
    }
}
