import Testing

@testable import Cluster

@Suite("The schedule of load reports")
struct ReportScheduleTests {
    /// Returns the times of the reports after one at `start`.
    private func times(from start: UInt64, interval: Int, offset: UInt64, usesRelays: Bool) -> [UInt64] {
        let schedule = ReportSchedule(interval: .milliseconds(interval), relayOffset: offset)
        var now = start
        return (0..<4).map { _ in
            now += UInt64((schedule.delay(wallMilliseconds: now, usesRelays: usesRelays) / .milliseconds(1)).rounded())
            return now
        }
    }

    @Test("members align within two reports, and no gap exceeds the interval", arguments: [1, 20, 33, 100, 1_000])
    func alignment(interval: Int) {
        for start in UInt64(1_700_000_000_000)..<1_700_000_000_000 + UInt64(interval) {
            let times = self.times(from: start, interval: interval, offset: start &* 7, usesRelays: false)
            let gaps = zip(times, [start] + times).map { Int($0 - $1) }
            #expect(gaps.allSatisfy { max(1, interval / 2)...interval ~= $0 }, "\(gaps)")
            #expect(times.dropFirst().allSatisfy { $0.isMultiple(of: UInt64(interval)) }, "\(times)")
        }
    }

    @Test("members of a cluster with relays report at different times")
    func relays() {
        let last = (0..<100).map { self.times(from: 5_000, interval: 100, offset: $0, usesRelays: true)[3] % 100 }
        #expect(Set(last).count == 100)
    }
}
