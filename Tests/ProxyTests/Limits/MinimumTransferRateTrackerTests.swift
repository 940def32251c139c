import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct MinimumTransferRateTrackerTests {
    private static let second: UInt64 = 1_000_000_000

    /// Simulates a client that stalls for ten seconds before each chunk.
    private func tracker(_ parts: Int) -> MinimumTransferRateTracker {
        var tracker = MinimumTransferRateTracker(minBytesPerSecond: 100, gracePeriod: 30 * Self.second)
        for part in 0..<parts {
            let now = UInt64(part) * 10 * Self.second
            tracker.endWaitingForClient(now: now)
            tracker.beginWaitingForClient(now: now)
        }
        return tracker
    }

    @Test func a_trickle_is_too_slow_once_the_grace_is_over() {
        #expect(!self.tracker(4).isTooSlow(transferredBytes: 0))
        #expect(self.tracker(5).isTooSlow(transferredBytes: 999))
        #expect(!self.tracker(5).isTooSlow(transferredBytes: 1_000))
        #expect(self.tracker(6).isTooSlow(transferredBytes: 1_999))
    }

    @Test func time_spent_waiting_for_the_backend_does_not_count() {
        var tracker = MinimumTransferRateTracker(minBytesPerSecond: 100, gracePeriod: Self.second)
        tracker.beginWaitingForClient(now: 0)
        tracker.endWaitingForClient(now: Self.second)
        // The backend is slow.
        tracker.endWaitingForClient(now: 1_000 * Self.second)
        #expect(!tracker.isTooSlow(transferredBytes: 0))
        tracker.beginWaitingForClient(now: 1_000 * Self.second)
        tracker.beginWaitingForClient(now: 1_001 * Self.second)
        tracker.endWaitingForClient(now: 1_002 * Self.second)
        #expect(tracker.isTooSlow(transferredBytes: 199) && !tracker.isTooSlow(transferredBytes: 200))
    }
}
