import Testing

@testable import Gossip

@Suite("Rate limit bucket usage in load reports")
struct BucketUseTests {
    private func uses(_ count: Int) -> [LoadReport.BucketUse] {
        (0..<count).map { .init(key: BucketKey(rawValue: UInt64($0)), microseconds: UInt64($0) << 20) }
    }

    private func report(_ uses: [LoadReport.BucketUse], backends: Int = 1) -> LoadReport {
        var report = LoadReport(
            counts: (0..<backends).map { .init(key: BackendKey(rawValue: UInt64($0)), inFlight: 9) }
        )
        report.bucketUses = uses
        return report
    }

    @Test("bucket usage round-trips with and without health reports", arguments: [0, 3], [nil, 70] as [UInt32?])
    func roundTrip(healthReports: Int, upFor: UInt32?) {
        let healthReports = (0..<healthReports).map {
            HealthReport(
                key: .init(rawValue: UInt64($0)),
                isUp: true,
                streak: 2,
                ageMilliseconds: 40,
                upForMilliseconds: upFor
            )
        }
        let most = [LoadReport.BucketUse(key: BucketKey(rawValue: .max), microseconds: .max)]
        let part = LoadMessage(sequence: 3, report: self.report(self.uses(5) + most), healthReports: healthReports)
        #expect(DecodedGossipMessage.all(.payload { $0.load(part) }) == [.load(part)])
    }

    @Test("older releases can read the preceding fields")
    func compatible() throws {
        func body(_ uses: [LoadReport.BucketUse]) throws -> [UInt8] {
            let payload = [UInt8].payload { $0.load(LoadMessage(sequence: 3, report: self.report(uses))) }
            var reader = try #require(PayloadReader(payload))
            _ = reader.nextMessageKind()
            return reader.body
        }
        let (untold, told) = (try body([]), try body(self.uses(2)))
        #expect(told.starts(with: untold) && told.count > untold.count)
    }

    @Test("each use is sent once to every member")
    func once() {
        var harness = GossipHarness.running(2)
        let effects = harness.step(.load(self.report(self.uses(7))))
        for member in 1...2 {
            #expect(effects.sent(to: member).compactMap(\.load).flatMap(\.report.bucketUses) == self.uses(7))
        }
        // Sending health reports may resend the previous load.
        harness.now += .seconds(2)
        let healthReport = HealthReport(key: .init(rawValue: 1), isUp: true, streak: 1, ageMilliseconds: 0)
        let later = harness.step(.healthReports([healthReport])).sent(to: 1).compactMap(\.load)
        #expect(!later.isEmpty && later.allSatisfy { $0.report.bucketUses.isEmpty })
    }

    @Test("balancing data takes priority, and packets stay within the size limit")
    func order() {
        var harness = GossipHarness.running(1)
        let effects = harness.step(.load(self.report(self.uses(64), backends: 200)))
        let parts = effects.sent(to: 1).compactMap(\.load)
        #expect(parts.first?.report.counts.isEmpty == false && parts.first?.report.bucketUses.isEmpty == true)
        #expect(parts.flatMap(\.report.bucketUses) == self.uses(64))
        #expect(parts.flatMap(\.report.counts).count == 200)
        #expect(effects.sizes.allSatisfy { $0 <= 1_100 })
    }
}
