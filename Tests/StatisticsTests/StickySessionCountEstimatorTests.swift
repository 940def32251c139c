import Base
import Testing

@testable import Statistics

@Suite("Sticky session counts")
struct StickySessionCountEstimatorTests {
    /// Counts sessions whose keys these numbers stand for.
    private func count(_ numbers: Range<UInt64>) -> StickySessionCountEstimator {
        var count = StickySessionCountEstimator()
        for number in numbers { count.insert(HashMixer.mix(number)) }
        return count
    }

    @Test("a few are counted exactly, and many within some per cent", arguments: [0, 1, 3, 100, 1_000, 8_000])
    func numbers(number: Int) {
        let counted = count(0..<UInt64(number)).estimate
        #expect(abs(counted - number) <= number / 12)
    }

    @Test("a session seen by two members counts once")
    func union() {
        let both = count(0..<300).merged(with: count(100..<400))
        #expect(both == count(0..<400))
        #expect(
            StickySessionCountEstimator().merged(with: both) == both
                && both.merged(with: StickySessionCountEstimator()) == both
        )
    }

    @Test("the bitmap round-trips, and a reported count needs none")
    func exchange() {
        let some = count(0..<50)
        #expect(BinaryPacker.decode(StickySessionCountEstimator.self, in: BinaryPacker.encode(some)) == some)
        #expect(StickySessionCountEstimator(reportedCount: 7).estimate == 7)
    }

    @Test("sessions are forgotten after two minutes without a request")
    func recent() {
        var recent = RecentStickySessions()
        #expect(recent.combinedEstimator(now: 600) == nil)
        recent.insert(1, unixSeconds: 600)
        recent.insert(2, unixSeconds: 660)
        #expect(recent.combinedEstimator(now: 660)?.estimate == 2)
        #expect(recent.combinedEstimator(now: 719)?.estimate == 2)
        #expect(recent.combinedEstimator(now: 720)?.estimate == 1)
        #expect(recent.combinedEstimator(now: 780) == nil)
    }
}
