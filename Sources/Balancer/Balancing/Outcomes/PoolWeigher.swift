import Base

/// Rates the backends of one pool by their recent responses.
///
/// It performs no I/O. Its owner records the outcomes from all event loops and members, calls ``update(under:now:)``, and
/// builds a new ``BackendSelectionTable`` when that returns true. See `docs/development/balancing.md`.
package struct PoolWeigher: Sendable {
    package struct Settings: Sendable, Equatable {
        package var weighsFailures: Bool
        package var weighsTimes: Bool
        package var spillsToZones: Bool
        /// Whether the algorithm prefers idle backends, and so also those that reject requests quickly.
        package var comparesLoad: Bool

        package init(weighsFailures: Bool, weighsTimes: Bool, spillsToZones: Bool, comparesLoad: Bool) {
            (self.weighsFailures, self.weighsTimes) = (weighsFailures, weighsTimes)
            (self.spillsToZones, self.comparesLoad) = (spillsToZones, comparesLoad)
        }
    }

    /// The state of the pool that outcomes do not show.
    package struct Conditions: Sendable {
        package var hasEjections: Bool = false
        /// Whether the healthy backends are so near their `max_connections` that these bound their response times.
        package var isNearLimits: Bool = false
        /// Whether requests wait for a slot at those backends.
        package var isQueueing: Bool = false
        /// The number of requests in the pool's queue on this node.
        package var queued: Int = 0

        package init() {}
    }

    package static let updateInterval: Duration = .milliseconds(100)
    /// The range of the time constant with which outcomes are forgotten, in seconds.
    private static let memory: ClosedRange<Double> = 1...15
    /// The number of outcomes per backend above which the memory gets shorter.
    private static let maxOutcomes: Double = 100
    /// The time within which backends that share a fault are usually all demoted.
    private static let detectionSpread: Duration = .seconds(2)

    package let settings: Settings
    package private(set) var spills: [TierSpill] = []
    /// When each zone rank last had permission to send its excess to a farther one.
    package private(set) var spilledAt: [Int: Duration] = [:]
    /// Whether any backend has failed recently.
    private(set) var hasFailures: Bool = false
    private(set) var backends: [BackendSelectionTable.Backend] = []
    var histories: [BackendHistory] = []
    /// The indices of the backends that accept requests, by zone rank.
    private(set) var zones: [[Int]] = []
    private(set) var overload: PoolOverload = PoolOverload()
    /// Since when some backend has been demoted or ejected.
    private var trafficMovedAt: Duration?
    private var updatedAt: Duration

    package init(_ settings: Settings, now: Duration) {
        (self.settings, updatedAt) = (settings, now)
    }

    /// Whether nothing can change before the next outcome.
    package var isSettled: Bool {
        spills.isEmpty && overload.strain == 0 && histories.allSatisfy { $0.rating == BackendRating() }
    }

    /// Whether the healthy backends are so overloaded that a backend with this failure rate should relieve them.
    package func needsBackend(withFailureRate rate: Double) -> Bool { overload.relief(atFailureRate: rate).factor > 0 }

    /// Whether moved traffic has left queues at some backends, which taking turns would not drain.
    package var hasUnevenQueues: Bool { settings.weighsFailures && overload.strain > 0 }

    /// The usual number of requests from this node that await a response head.
    package var usualConcurrency: Double {
        histories.reduce(0) { $0 + $1.strain.backlog.usualRate * Math.exp($1.strain.usualTimes.mean) / 1e6 }
    }

    /// Whether the backends get at least about three requests a second each.
    package var isBusy: Bool { meanCount(of: \.errors) >= Self.maxOutcomes / 3 }

    /// Whether outcomes can currently change a decision, in which case members share them.
    package var isComparing: Bool { hasFailures || settings.weighsTimes || zones.count > 1 }

    /// When the next update is due, which is later for large pools and for those with nothing to compare.
    package var nextUpdateAt: Duration {
        updatedAt + max(isComparing || trafficMovedAt != nil ? .zero : .seconds(1), .microseconds(100) * backends.count)
    }

    /// Sets the backends of the next table, and fills in their ratings.
    package mutating func rate(_ new: inout [BackendSelectionTable.Backend]) {
        if !new.elementsEqual(backends, by: { $0.load === $1.load }) {
            let known: [ObjectIdentifier: BackendHistory] = Dictionary(
                zip(backends.map { ObjectIdentifier($0.load) }, histories)
            ) { $1 }
            histories = new.map { known[ObjectIdentifier($0.load)] ?? BackendHistory() }
        }
        zones = Array(repeating: [], count: 1 + (new.lazy.map(\.zoneRank).max() ?? 0))
        for index in new.indices {
            new[index].rating = histories[index].rating
            if new[index].acceptsWork { zones[new[index].zoneRank].append(index) }
        }
        backends = new
    }

    package mutating func record(_ outcomes: BackendOutcomes, ofBackend index: Int, isLocal: Bool) {
        histories[index].pending.add(outcomes)
        if isLocal { histories[index].pendingLocal.add(outcomes) }
        if outcomes.errors + outcomes.losses + outcomes.overtaken > 0, settings.weighsFailures { hasFailures = true }
    }

    /// Discards the failures of a backend that has probably restarted.
    package mutating func reset(_ load: BackendLoad, at index: Int) {
        if backends.indices.contains(index), backends[index].load === load { histories[index].forgetFailures() }
    }

    /// Returns the facts behind a backend's share, or nil unless it fails more than the others.
    package func evidence(ofBackend index: Int) -> FailureEvidence? {
        guard histories.indices.contains(index), histories[index].failureFactor < 1 else { return nil }
        let history: BackendHistory = histories[index]
        let reason: FailureEvidence.TrafficReason =
            history.rating.failureFactor < 1 ? history.trafficReason : .noHealthyBackend
        return FailureEvidence(
            failureRate: 1 - history.errors.decisiveSuccessRate * history.losses.decisiveSuccessRate,
            trafficReason: backends[index].acceptsWork ? reason : nil
        )
    }

    /// Applies the recorded outcomes, and returns whether the selection table must change.
    package mutating func update(under conditions: Conditions, now: Duration) -> Bool {
        let seconds: Double = max(0, (now - updatedAt) / .seconds(1))
        let before: ([BackendRating], [TierSpill], Bool) = (histories.map(\.rating), spills, hasUnevenQueues)
        updatedAt = now
        addPendingOutcomes(after: seconds)
        if settings.weighsFailures { compareBackends() }
        measureOverload(under: conditions, after: seconds)
        if settings.weighsFailures { weighFailures(under: conditions) }
        if settings.weighsTimes { for zone in zones { weighTimes(of: zone) } }
        spills = zones.count > 1 ? planSpills(after: seconds) : []
        for spill in spills where spill.kind == .excess && spill.to.zoneRank > spill.from.zoneRank {
            spilledAt[spill.from.zoneRank] = now
        }
        if settings.weighsFailures { spills += spillsToDemoted() }
        for index in histories.indices {
            (histories[index].pending, histories[index].pendingLocal) = (BackendOutcomes(), BackendOutcomes())
        }
        hasFailures = hasFailures && histories.contains { $0.errors.rate.failures + $0.losses.rate.failures > 0.25 }
        return before != (histories.map(\.rating), spills, hasUnevenQueues)
    }

    /// Returns the fraction of `count` samples that remains after `seconds`.
    static func retention(of count: Double, limit: Double, after seconds: Double, memory: ClosedRange<Double> = memory)
        -> Double
    {
        max(Math.exp(-seconds / memory.lowerBound), min(Math.exp(-seconds / memory.upperBound), limit / max(1, count)))
    }

    private func meanCount(of history: (BackendHistory) -> FailureHistory) -> Double {
        histories.reduce(0) { $0 + history($1).rate.count } / Double(max(1, histories.count))
    }

    private mutating func addPendingOutcomes(after seconds: Double) {
        let kept: (all: Double, local: Double) = (
            Self.retention(of: meanCount(of: \.errors), limit: Self.maxOutcomes, after: seconds),
            Self.retention(of: meanCount(of: \.losses), limit: Self.maxOutcomes, after: seconds)
        )
        let keptStrain: (times: Double, failures: Double) = overload.retention(after: seconds)
        let areUsual: Bool = trafficMovedAt == nil || overload.isUsual
        for index in histories.indices {
            let inFlight: Int = backends[index].load.inFlight
            histories[index].strain.decay(times: keptStrain.times, failures: keptStrain.failures)
            histories[index].update(keeping: kept, areUsual: areUsual, inFlight: inFlight, after: seconds)
            histories[index].rating = BackendRating()
        }
    }

    private mutating func measureOverload(under conditions: Conditions, after seconds: Double) {
        let isMoved: Bool = conditions.hasEjections || zones.joined().contains { !histories[$0].isHealthy }
        trafficMovedAt = isMoved ? trafficMovedAt ?? updatedAt : nil
        let hasLasted: Bool = trafficMovedAt.map { updatedAt - $0 > Self.detectionSpread } ?? false
        for index in histories.indices where histories[index].isHealthy {
            histories[index].hasTakenMovedTraffic = hasLasted
        }
        overload.update(
            healthy: zones.joined().compactMap { histories[$0].showsStrain ? histories[$0].strain : nil },
            queued: conditions.queued,
            isTrafficMoved: isMoved,
            after: seconds
        )
    }

    private mutating func weighTimes(of zone: [Int]) {
        let timed: [Int] = zone.filter { histories[$0].times.count > 0.1 }
        let times: [ResponseTimes] = timed.map { histories[$0].times }
        guard times.count > 1 else { return }
        let variance: Double = max(0.1, times.map(\.variance).sorted()[times.count / 2])
        func margin(_ times: ResponseTimes) -> Double { 1.25 * (variance / times.count).squareRoot() }
        // In a large pool, the very fastest backends are fastest by chance.
        let fast: Double = times.map { $0.mean + margin($0) }.sorted()[times.count / 8]
        // While backends are mostly idle, only a steep weight keeps requests from a slow one. Once they are busy, least
        // connections does that too, and a steep weight would leave needed capacity unused.
        let concurrency: Double = timed.reduce(0) { $0 + histories[$1].concurrency } / Double(timed.count)
        let exponent: Double = min(3, max(1, 4 - concurrency))
        for (index, own) in zip(timed, times) {
            histories[index].rating.speedFactor = BackendRating.step(
                Math.exp(-exponent * max(0, own.mean - margin(own) - fast))
            )
        }
    }
}
