import TestTraits
import Testing

@testable import Node

@Suite("Probe interval estimation", .sockets)
struct ReadinessProbeRateTrackerTests {
    private let start = ContinuousClock.now

    @Test("the slowest peer counts, and instances see only their share of its probes")
    func slowestPeer() {
        var estimator = ReadinessProbeRateTracker()
        for second in 0...60 {
            estimator.recordProbe(from: "fast", instancesSharingSocket: 2, at: self.start + .seconds(second))
            if second % 20 == 0 {
                estimator.recordProbe(from: "slow", instancesSharingSocket: 2, at: self.start + .seconds(second))
            }
        }
        #expect(estimator.longestInterval(at: self.start + .seconds(61)) == .seconds(10))
        #expect(estimator.longestInterval(at: self.start + .seconds(600)) == nil)
    }

    @Test("two requests do not establish an interval")
    func occasionalRequests() {
        var estimator = ReadinessProbeRateTracker()
        for second in [0, 60] {
            estimator.recordProbe(from: "operator", instancesSharingSocket: 1, at: self.start + .seconds(second))
        }
        #expect(estimator.longestInterval(at: self.start + .seconds(61)) == nil)
    }
}
