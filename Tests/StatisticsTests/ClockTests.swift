import Base
import Testing

@testable import Statistics

@Suite("Histories of nodes whose clocks differ")
struct ClockTests {
    /// Returns a history up to `now` whose request rate rises by one with each step.
    private func history(until now: UInt64) -> TrafficHistory {
        let subjects = TrafficStatsKeyList([TrafficStatsKey(.node)])
        var history = TrafficHistory()
        let last = TrafficHistory.lastCompleteTimeStep(at: now)
        for index in 0..<20 {
            history.add(
                [TrafficStats(requestsPerSecond: Double(index))],
                forKeys: subjects,
                timeStep: last - 19 + UInt64(index)
            )
        }
        return history
    }

    @Test(
        "each step is added to the one that happened at the same time",
        arguments: [0, 300, -300, 4_000, -4_000, 47_000, -47_000, 3_600_000, -3_600_000, 86_400_000_000] as [Int64]
    )
    func aligned(ahead: Int64) throws {
        // Both clocks at the time of the query, one second after a local step was recorded.
        let own: UInt64 = 1_700_000_002_500
        let member = UInt64(Int64(own) + ahead)
        let request = StatisticsQuery(
            .timeSeries,
            afterStep: TrafficHistory.lastCompleteTimeStep(at: own) - 10,
            requesterUnixMilliseconds: own
        )
        let read = try #require(BinaryPacker.decode(StatisticsQuery.self, in: BinaryPacker.encode(request)))
        let shift = read.requesterClockOffsetInSteps(now: member)
        let points =
            self.history(until: member).timeSeries(
                of: nil,
                afterTimeStep: read.lastKnownTimeStep,
                clockOffsetInSteps: shift
            ).allSeries.first?.points
            ?? []
        // No completed local step is missing, and each is aligned to within one step.
        let last = try #require(points.last { $0.stepNumber <= TrafficHistory.lastCompleteTimeStep(at: own) })
        #expect(last.stepNumber == TrafficHistory.lastCompleteTimeStep(at: own))
        #expect((9...11).contains(points.count))
        #expect(last.trafficPerMinute.requestsPerSecond >= 18)
    }

    @Test("a query without a clock gets unshifted steps")
    func withoutClock() {
        #expect(StatisticsQuery(.timeSeries, afterStep: 7).requesterClockOffsetInSteps(now: 1_700_000_000_000) == 0)
    }
}
