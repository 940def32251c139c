import Balancing
import Base
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct PoolMetricsTests {
    @Test func durations_count_up_to_their_bound() {
        for (index, bound) in DurationHistogram.bucketBoundsMicroseconds.map({ UInt64($0) }).enumerated() {
            var histogram = DurationHistogram()
            histogram.record(nanoseconds: bound * 1_000)
            histogram.record(nanoseconds: bound * 1_000 + 1_000)
            #expect(histogram.bucketCounts[index] == 1 && histogram.bucketCounts[index + 1] == 1)
            #expect(histogram.sumMicroseconds == 2 * bound + 1)
        }
    }

    @Test func bounds_rise() {
        let bounds = DurationHistogram.bucketBoundsMicroseconds
        #expect(zip(bounds, bounds.dropFirst()).allSatisfy { $0 < $1 })
        #expect(DurationHistogram().bucketCounts.count == bounds.count + 1)
    }

    @Test func responses_count_by_status() {
        var metrics = PoolMetrics()
        for status in [200, 599, 100, 200, 99, 1000, 0] { metrics.countResponse(status: status) }
        #expect(
            metrics.responsesByStatus.entries.map { [$0.number, Int($0.count)] } == [[100, 1], [200, 2], [599, 1]]
        )
    }

    @Test(arguments: 0..<20)
    func merged_loops_count_as_one(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        var loops = (0..<4).map { _ in PoolMetrics() }
        var whole = PoolMetrics()
        for _ in 0..<random.nextIntBelow(60) {
            let (loop, status) = (random.nextIntBelow(4), 100 + random.nextIntBelow(500))
            let nanoseconds = UInt64(random.nextIntBelow(1 << 30)) / 1_000 * 1_000
            func count(_ metrics: inout PoolMetrics) {
                metrics.countResponse(status: status)
                metrics.errorsByReason.increment(status % 7)
                metrics.requestDurations.record(nanoseconds: nanoseconds)
                metrics.requestBytes += 7
                metrics.responseBytes += 8
            }
            count(&loops[loop])
            count(&whole)
        }
        var merged = PoolMetrics()
        for loop in loops { merged.merge(loop) }
        // A loop that saw nothing changes nothing.
        merged.merge(PoolMetrics())
        #expect("\(merged)" == "\(whole)")
    }
}
