import Testing

@testable import Gossip

@Suite struct HybridClockTests {
    @Test func timestamps_are_monotonic() {
        var clock = HybridClock()
        var last = HybridTime(milliseconds: 0)
        for wall in [100, 100, 100, 90, 5, 101, 100, UInt64.max, 7] as [UInt64] {
            let next = clock.nextTimestamp(wallMilliseconds: wall, after: nil)
            #expect(next > last)
            last = next
        }
    }

    @Test func the_counter_orders_what_happens_in_a_millisecond() {
        var clock = HybridClock()
        #expect(clock.nextTimestamp(wallMilliseconds: 5, after: nil) == HybridTime(milliseconds: 5))
        #expect(clock.nextTimestamp(wallMilliseconds: 5, after: nil) == HybridTime(milliseconds: 5, counter: 1))
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: nil) == HybridTime(milliseconds: 6))
        let full = HybridTime(milliseconds: 9, counter: .max)
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: full) == HybridTime(milliseconds: 10))
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: nil) == HybridTime(milliseconds: 6, counter: 1))
        let last = HybridTime(milliseconds: .max, counter: .max)
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: last).milliseconds == .max)
    }

    @Test func remote_timestamps_are_accepted_up_to_an_hour_ahead() {
        var clock = HybridClock()
        let isTaken = clock.observe(HybridTime(milliseconds: 3_600_005), wallMilliseconds: 5)
        #expect(isTaken)
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: nil) == HybridTime(milliseconds: 3_600_005, counter: 1))
        let isTakenBeyond = clock.observe(HybridTime(milliseconds: 3_600_100), wallMilliseconds: 6)
        #expect(!isTakenBeyond)
        #expect(clock.nextTimestamp(wallMilliseconds: 6, after: nil) == HybridTime(milliseconds: 3_600_005, counter: 2))
    }
}
