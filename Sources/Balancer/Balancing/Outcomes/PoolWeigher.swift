import Base

/// Rates the backends of one pool by their recent responses.
///
/// It performs no I/O. Its owner records the outcomes from all event loops and members, calls ``update(now:)``, and
/// builds a new ``BackendSelectionTable`` when that returns true. See `docs/development/balancing.md`.
package struct PoolWeigher: Sendable {
    package struct Settings: Sendable, Equatable {
        package var weighsFailures: Bool
        package var weighsTimes: Bool
        package var spillsToZones: Bool

        package init(weighsFailures: Bool = true, weighsTimes: Bool = false, spillsToZones: Bool = true) {
            (self.weighsFailures, self.weighsTimes, self.spillsToZones) = (weighsFailures, weighsTimes, spillsToZones)
        }
    }

    /// What is known about one backend.
    struct History: Sendable {
        /// The outcomes since the last update.
        var pending: BackendOutcomes = BackendOutcomes()
        /// The outcomes of a period that is the same for all backends, so that errors they share cancel out.
        var rate: FailureRate = FailureRate()
        /// The last few outcomes, however old.
        var latestRate: FailureRate = FailureRate()
        var times: ResponseTimes = ResponseTimes()
        /// This backend's part of the latest response times of its tier.
        var tierTimes: ResponseTimes = ResponseTimes()
        var baseline: Baseline?
        /// The failure factor before rounding.
        var factor: Double = 1
        var rating: BackendRating = BackendRating()
    }

    package static let updateInterval: Duration = .milliseconds(100)
    /// The range of the time constant with which outcomes are forgotten, in seconds.
    private static let memory: ClosedRange<Double> = 1...15
    /// The numbers of samples per backend above which the memory gets shorter.
    private static let (maxOutcomes, maxLatestOutcomes, maxTimes): (Double, Double, Double) = (100, 8, 10)
    /// The seconds in which a reduced share may double.
    private static let doublingTime: Double = 5

    package let settings: Settings
    package private(set) var spills: [TierSpill] = []
    /// When each zone rank last had permission to send its excess to a farther one.
    package private(set) var spilledAt: [Int: Duration] = [:]
    /// Whether any backend has failed recently.
    private(set) var hasFailures: Bool = false
    private(set) var backends: [BackendSelectionTable.Backend] = []
    var histories: [History] = []
    /// The indices of the backends that accept requests, by zone rank.
    private(set) var zones: [[Int]] = []
    private var updatedAt: Duration

    package init(_ settings: Settings, now: Duration) {
        (self.settings, updatedAt) = (settings, now)
    }

    /// Whether nothing can change before the next outcome.
    package var isSettled: Bool { spills.isEmpty && histories.allSatisfy { $0.rating == BackendRating() } }

    /// Whether outcomes can currently change a decision, in which case members share them.
    package var isComparing: Bool { hasFailures || settings.weighsTimes || zones.count > 1 }

    /// When the next update is due, which is later for large pools and for those with nothing to compare.
    package var nextUpdateAt: Duration {
        updatedAt + max(isComparing ? .zero : .seconds(1), .microseconds(100) * backends.count)
    }

    /// Sets the backends of the next table, and fills in their ratings.
    package mutating func rate(_ new: inout [BackendSelectionTable.Backend]) {
        if !new.elementsEqual(backends, by: { $0.load === $1.load }) {
            let known: [ObjectIdentifier: History] = Dictionary(
                zip(backends.map { ObjectIdentifier($0.load) }, histories)
            ) { $1 }
            histories = new.map { known[ObjectIdentifier($0.load)] ?? History() }
        }
        zones = Array(repeating: [], count: 1 + (new.lazy.map(\.zoneRank).max() ?? 0))
        for index in new.indices {
            new[index].rating = histories[index].rating
            if new[index].acceptsWork { zones[new[index].zoneRank].append(index) }
        }
        backends = new
    }

    package mutating func record(_ outcomes: BackendOutcomes, ofBackend index: Int) {
        histories[index].pending.add(outcomes)
        if outcomes.failures > 0, settings.weighsFailures { hasFailures = true }
    }

    /// Discards the history of a backend that has probably restarted.
    package mutating func reset(_ load: BackendLoad, at index: Int) {
        if backends.indices.contains(index), backends[index].load === load { histories[index] = History() }
    }

    /// Applies the recorded outcomes, and returns whether a rating or a spill changed.
    package mutating func update(now: Duration) -> Bool {
        let seconds: Double = max(0, (now - updatedAt) / .seconds(1))
        let before: ([BackendRating], [TierSpill]) = (histories.map(\.rating), spills)
        updatedAt = now
        addPendingOutcomes(after: seconds)
        if hasFailures { weighFailures(after: seconds) }
        if settings.weighsTimes { for zone in zones { weighTimes(of: zone) } }
        spills = planSpills(after: seconds)
        for spill in spills where spill.kind == .excess && spill.to.zoneRank > spill.from.zoneRank {
            spilledAt[spill.from.zoneRank] = now
        }
        for index in histories.indices { histories[index].pending = BackendOutcomes() }
        return before != (histories.map(\.rating), spills)
    }

    /// Returns the fraction of `count` samples that remains after `seconds`.
    static func retention(of count: Double, limit: Double, after seconds: Double, memory: ClosedRange<Double> = memory)
        -> Double
    {
        max(Math.exp(-seconds / memory.lowerBound), min(Math.exp(-seconds / memory.upperBound), limit / max(1, count)))
    }

    private mutating func addPendingOutcomes(after seconds: Double) {
        let meanCount: Double = histories.reduce(0) { $0 + $1.rate.count } / Double(max(1, histories.count))
        let kept: Double = Self.retention(of: meanCount, limit: Self.maxOutcomes, after: seconds)
        for index in histories.indices {
            var history: History = histories[index]
            let new: FailureRate = FailureRate(
                failures: Double(history.pending.failures),
                count: Double(history.pending.count)
            )
            history.rate = history.rate * kept + new
            history.latestRate = history.latestRate * Math.exp(-new.count / Self.maxLatestOutcomes) + new
            // A wait is only a lower bound on the response time, so it must not make a backend look faster.
            if history.times.count > 0, history.pending.waits.mean > history.times.mean {
                history.pending.times.add(history.pending.waits)
            }
            history.times.decay(by: Self.retention(of: history.times.count, limit: Self.maxTimes, after: seconds))
            history.times.add(history.pending.times)
            history.rating.speedFactor = 1
            histories[index] = history
        }
    }

    private mutating func weighFailures(after seconds: Double) {
        // A few running requests count as successes, or a pool of long streams would have nothing to compare with.
        let rates: [FailureRate] = histories.indices.map {
            histories[$0].rate + FailureRate(count: Double(min(10, backends[$0].load.inFlight)))
        }
        let healthy: [FailureRate] = histories.indices.map {
            histories[$0].rating.grade == .healthy ? rates[$0] : FailureRate()
        }
        let sums: [FailureRate] = zones.map { zone in zone.reduce(FailureRate()) { $0 + healthy[$1] } }
        let total: FailureRate = sums.reduce(FailureRate(), +)
        for (index, own) in rates.enumerated() {
            var factor: Double = min(1, histories[index].factor * Math.exp2(seconds / Self.doublingTime))
            if backends[index].acceptsWork {
                let (others, zone): (FailureRate, FailureRate) = (
                    total - healthy[index], sums[backends[index].zoneRank]
                )
                // Return traffic quickly if moving it has only moved the errors.
                if others.value > max(0.05, own.value * 0.75) { factor *= Math.exp2(4 * seconds) }
                factor = min(factor, own.factor(comparedWith: others), own.factor(comparedWith: total - zone))
            }
            histories[index].factor = max(BackendRating.minFactor, factor)
        }
        // Factors are relative, so the best backend in service always has its full share.
        let best: Double = zones.joined().lazy.map { [histories] in histories[$0].factor }.max() ?? 1
        for index in histories.indices {
            histories[index].factor = min(1, histories[index].factor / best)
            let factor: Float = BackendRating.step(histories[index].factor)
            histories[index].rating.failureFactor = factor
            histories[index].rating.grade =
                factor == 1 ? .healthy : histories[index].latestRate.value > 0.5 ? .failing : .degraded
        }
        hasFailures = histories.contains { $0.rate.failures > 0.25 || $0.factor < 1 }
    }

    private mutating func weighTimes(of zone: [Int]) {
        let timed: [Int] = zone.filter { histories[$0].times.count > 0.1 }
        let times: [ResponseTimes] = timed.map { histories[$0].times }
        guard times.count > 1 else { return }
        let variance: Double = max(0.1, times.map(\.variance).sorted()[times.count / 2])
        func margin(_ times: ResponseTimes) -> Double { 1.25 * (variance / times.count).squareRoot() }
        // In a large pool, the very fastest backends are fastest by chance.
        let fast: Double = times.map { $0.mean + margin($0) }.sorted()[times.count / 8]
        for (index, own) in zip(timed, times) {
            histories[index].rating.speedFactor = BackendRating.step(
                Math.exp(-3 * max(0, own.mean - margin(own) - fast))
            )
        }
    }
}
