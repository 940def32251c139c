import Testing

@testable import Balancing

/// The share of a sick backend after a change at the healthy ones.
@Suite struct ReliefTests {
    enum Change { case none, delay(milliseconds: UInt64), errors, throttling, hedges, losses(Int) }

    private func weigher(failing percent: Int, _ change: Change) -> PoolWeigher {
        weigher(sick: BackendOutcomes(successes: 100 - percent, errors: percent), change)
    }

    /// Runs a pool of five, in which the first backend fails from 2 s and the others change for the last 2 s.
    private func weigher(sick: BackendOutcomes, _ change: Change, seconds: Int = 14) -> PoolWeigher {
        var backends = (0..<5).map {
            BackendSelectionTable.Backend(name: "\($0)", weight: 1, isUsable: true, load: BackendLoad())
        }
        var weigher = PoolWeigher(
            .init(weighsFailures: true, weighsTimes: false, spillsToZones: false, comparesLoad: true),
            now: .zero
        )
        weigher.rate(&backends)
        for step in 1...10 * seconds {
            weigher.record(step > 20 ? sick : .init(successes: 100), ofBackend: 0, isLocal: true)
            var (outcomes, time) = (BackendOutcomes(), UInt64(80))
            switch step > 10 * (seconds - 2) ? change : .none {
            case .none: break
            case .delay(let milliseconds): time += milliseconds
            case .errors: outcomes.errors = 20
            case .throttling: (outcomes.inconclusive, outcomes.throttled) = (12, 12)
            case .hedges: outcomes.overtaken = 20
            case .losses(let count): outcomes.losses = count
            }
            outcomes.successes = 100 - outcomes.count
            for _ in 0..<10 { outcomes.times.record(nanoseconds: time * 1_000_000) }
            for index in 1..<5 { weigher.record(outcomes, ofBackend: index, isLocal: true) }
            _ = weigher.update(under: .init(), now: PoolWeigher.updateInterval * step)
        }
        return weigher
    }

    private static let cases: [(Int, Change, FailureEvidence.TrafficReason)] = [
        (100, .delay(milliseconds: 900), .probing), (100, .delay(milliseconds: 1_500), .othersSlow),
        (40, .delay(milliseconds: 300), .partlyServing), (40, .delay(milliseconds: 900), .othersSlow),
        (100, .errors, .probing), (100, .throttling, .probing), (100, .hedges, .probing),
        (40, .errors, .othersShedding), (40, .throttling, .othersShedding), (100, .losses(10), .othersLosing),
    ]

    @Test(arguments: cases)
    func the_share_follows_the_price_of_its_failures(
        percent: Int,
        change: Change,
        reason: FailureEvidence.TrafficReason
    ) throws {
        let weigher = weigher(failing: percent, change)
        let evidence = try #require(weigher.evidence(ofBackend: 0))
        #expect(evidence.trafficReason == reason)
        #expect(abs(100 * evidence.failureRate - Double(percent)) < 1)
        #expect((weigher.histories[0].rating.failureFactor < 0.1) == [.probing, .partlyServing].contains(reason))
    }

    @Test func a_new_fault_has_a_lower_price() {
        let weigher = weigher(sick: BackendOutcomes(errors: 100), .delay(milliseconds: 900), seconds: 6)
        #expect(weigher.evidence(ofBackend: 0)?.trafficReason == .othersSlow)
    }

    @Test func only_a_short_deadline_lowers_the_price() {
        func factor(losses: Int = 0, errors: Int = 0, overtaken: Int = 0, waits: Int, seconds: UInt64 = 1) -> Float {
            var sick = BackendOutcomes(errors: errors)
            (sick.losses, sick.overtaken) = (losses, overtaken)
            for _ in 0..<waits { sick.waits.record(nanoseconds: seconds * 1_000_000_000) }
            return weigher(sick: sick, .delay(milliseconds: 250)).histories[0].rating.failureFactor
        }
        #expect(factor(losses: 100, waits: 100) > 0.9)
        #expect(factor(losses: 100, waits: 100, seconds: 2) < 0.1)
        // A few clients leave a backend that resets connections, or one that sends errors.
        #expect(factor(losses: 100, waits: 5) < 0.1)
        #expect(factor(losses: 5, errors: 95, waits: 5) < 0.1)
        #expect(factor(overtaken: 100, waits: 100) < 0.1)
    }

    @Test(arguments: [(Change.delay(milliseconds: 9_000), false), (.losses(10), false), (.losses(40), true)])
    func only_many_losses_lift_the_limit_on_its_share(change: Change, isLifted: Bool) {
        #expect((weigher(failing: 100, change).histories[0].rating.grade == .healthy) == isLifted)
    }
}
