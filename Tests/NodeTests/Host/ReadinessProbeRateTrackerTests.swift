import Proxy
import TestTraits
import Testing

@testable import Node

@Suite("Probe interval estimation", .sockets)
struct ReadinessProbeRateTrackerTests {
    private let start = ContinuousClock.now

    private func probe(_ address: String, of target: ReadinessProbe.Target = .node, isShared: Bool = false)
        -> ReadinessProbe
    {
        ReadinessProbe(from: address, of: target, isSocketShared: isShared)
    }

    @Test(
        "the long gap survives extra probes and ignores one pause",
        arguments: [([0, 5, 10], 5), ([0, 5, 6, 10, 15, 16], 5), ([0, 2, 4, 40, 42], 2)]
    )
    func longGap(seconds: [Int], gap: Int) {
        var estimator = ReadinessProbeRateTracker()
        for second in seconds {
            estimator.record(probe("front"), instancesSharingSocket: 1, at: self.start + .seconds(second))
        }
        #expect(estimator.longestGap(includingSharedSockets: false, at: self.start + .seconds(45)) == .seconds(gap))
        #expect(estimator.longestGap(includingSharedSockets: false, at: self.start + .seconds(600)) == nil)
    }

    @Test("the probes of each service are a separate series, and those on shared sockets can be left out")
    func services() {
        var estimator = ReadinessProbeRateTracker()
        for second in 0..<30 {
            let next = probe("front", of: .pool("pool-\(second % 5)"), isShared: true)
            estimator.record(next, instancesSharingSocket: 2, at: self.start + .seconds(second))
        }
        #expect(estimator.longestGap(includingSharedSockets: true, at: self.start + .seconds(30)) == .seconds(5))
        #expect(estimator.longestGap(includingSharedSockets: false, at: self.start + .seconds(30)) == nil)
    }

    @Test("the slowest peer counts, and instances see only their share of its probes")
    func slowestPeer() {
        var estimator = ReadinessProbeRateTracker()
        for second in 0...60 {
            estimator.record(probe("fast"), instancesSharingSocket: 2, at: self.start + .seconds(second))
            if second % 20 == 0 {
                estimator.record(probe("slow"), instancesSharingSocket: 2, at: self.start + .seconds(second))
            }
        }
        #expect(estimator.longestInterval(at: self.start + .seconds(61)) == .seconds(10))
        #expect(estimator.longestInterval(at: self.start + .seconds(600)) == nil)
    }

    @Test("two requests do not establish an interval")
    func occasionalRequests() {
        var estimator = ReadinessProbeRateTracker()
        for second in [0, 60] {
            estimator.record(probe("operator"), instancesSharingSocket: 1, at: self.start + .seconds(second))
        }
        #expect(estimator.longestInterval(at: self.start + .seconds(61)) == nil)
        #expect(estimator.longestGap(includingSharedSockets: true, at: self.start + .seconds(61)) == nil)
    }
}
