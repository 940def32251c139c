import Testing

@testable import Proxy

@Suite struct MinimumRateTrackerTests {
    private static let second: UInt64 = 1_000_000_000

    /// Simulates a client that stalls for ten seconds before each chunk.
    private func pace(_ parts: Int) -> MinimumRateTracker {
        var pace = MinimumRateTracker(rate: 100, grace: 30 * Self.second)
        for part in 0..<parts {
            let now = UInt64(part) * 10 * Self.second
            pace.waitEnded(now: now)
            pace.waitBegan(now: now)
        }
        return pace
    }

    @Test func a_trickle_is_too_slow_once_the_grace_is_over() {
        #expect(!self.pace(4).isTooSlow(bytes: 0))
        #expect(self.pace(5).isTooSlow(bytes: 999))
        #expect(!self.pace(5).isTooSlow(bytes: 1_000))
        #expect(self.pace(6).isTooSlow(bytes: 1_999))
    }

    @Test func time_in_which_others_were_waited_for_does_not_count() {
        var pace = MinimumRateTracker(rate: 100, grace: Self.second)
        pace.waitBegan(now: 0)
        pace.waitEnded(now: Self.second)
        // The backend is slow.
        pace.waitEnded(now: 1_000 * Self.second)
        #expect(!pace.isTooSlow(bytes: 0))
        pace.waitBegan(now: 1_000 * Self.second)
        pace.waitBegan(now: 1_001 * Self.second)
        pace.waitEnded(now: 1_002 * Self.second)
        #expect(pace.isTooSlow(bytes: 199) && !pace.isTooSlow(bytes: 200))
    }
}
