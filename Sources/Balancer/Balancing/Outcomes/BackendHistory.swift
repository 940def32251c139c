import Base

/// What a ``PoolWeigher`` knows about one backend.
struct BackendHistory: Sendable {
    /// The number of response times above which older ones fade faster.
    private static let maxTimes: Double = 10
    /// The time constants of `settledInFlight` and `concurrency`, in seconds.
    private static let (inFlightMemory, concurrencyMemory): (Double, Double) = (60, 3)
    /// The range of the seconds between the trials of a demoted backend, which grow with the length of its fault.
    private static let trialInterval: ClosedRange<Double> = 1...4

    /// The outcomes since the last update, on all nodes and on this one.
    var (pending, pendingLocal): (BackendOutcomes, BackendOutcomes) = (BackendOutcomes(), BackendOutcomes())
    /// The errors on all nodes.
    var errors: FailureHistory = FailureHistory()
    /// The losses and the inconclusive requests on this node.
    var (losses, inconclusive): (FailureHistory, FailureHistory) = (FailureHistory(), FailureHistory())
    var strain: BackendStrain = BackendStrain()
    var times: ResponseTimes = ResponseTimes()
    /// This backend's part of the latest response times of its zone.
    var tierTimes: ResponseTimes = ResponseTimes()
    var baseline: PoolWeigher.Baseline?
    var rating: BackendRating = BackendRating()
    var trafficReason: FailureEvidence.TrafficReason = .probing
    /// Whether the healthy backends need this demoted one, and it serves enough requests to even out the load.
    var takesExcess: Bool = false
    /// Whether traffic had been moved for some time when the backend was last healthy.
    var hasTakenMovedTraffic: Bool = false
    /// The mean number of requests that await a response head, on all nodes.
    private(set) var concurrency: Double = 0
    /// The recent growth of this node's in-flight requests, whose outcomes the failure rates still lack.
    private(set) var unfinished: Double = 0
    /// How long the `losses` waited that were timeouts or departing clients.
    private var waits: ResponseTimes = ResponseTimes()
    private var settledInFlight: Double = 0
    private var secondsUnused: Double = 0
    private(set) var secondsDemoted: Double = 0

    var failureFactor: Double { max(BackendRating.minFactor, errors.factor * losses.factor) }
    var relativeSuccess: Double { (errors.relativeSuccess ?? 1) * (losses.relativeSuccess ?? 1) }
    var risk: Double { 1 - (1 - errors.risk) * (1 - losses.risk) }
    var isFailing: Bool { errors.isFailing || losses.isFailing }
    var hasSuccesses: Bool { errors.rate.successes > 0.1 }

    /// The microseconds after which requests time out or their clients leave, or infinity if that is unknown.
    ///
    /// Only a backend that fails mainly in this way reveals it. The others lose just the few clients that leave early.
    var deadline: Double {
        errors.factor == 1 && waits.count > losses.rate.failures / 2 ? Math.exp(waits.mean) : .infinity
    }

    /// Whether the backend completes much less than the others, or nothing but errors.
    var isUnproductive: Bool {
        inconclusive.relativeSuccess != nil && inconclusive.rate.value > 0.1
            || !hasSuccesses && errors.rate.failures > 2
    }

    var isHealthy: Bool { failureFactor == 1 && !isUnproductive }

    /// Whether the backend shows how the pool copes with moved traffic.
    ///
    /// That includes one that began to lose some requests only under this traffic.
    var showsStrain: Bool { isHealthy || hasTakenMovedTraffic && errors.factor == 1 && !isFailing && !isUnproductive }

    /// Whether a request should test the backend; only queued requests keep the interval from growing without bound.
    func isTrialDue(isQueueing: Bool) -> Bool {
        secondsUnused >= max(Self.trialInterval.lowerBound, secondsDemoted / 3)
            || isQueueing && secondsUnused >= Self.trialInterval.upperBound
    }

    /// Applies the pending outcomes.
    ///
    /// - Parameters:
    ///   - kept: The fractions of the earlier outcomes that remain.
    ///   - areUsual: Whether the outcomes belong in the baseline for overload.
    ///   - inFlight: This node's requests at the backend.
    ///   - seconds: The time since the last update.
    mutating func update(
        keeping kept: (all: Double, local: Double),
        areUsual: Bool,
        inFlight: Int,
        after seconds: Double
    ) {
        let local: BackendOutcomes = pendingLocal
        errors.add(FailureRate(failures: pending.errors, successes: pending.successes), keeping: kept.all)
        losses.add(
            FailureRate(failures: local.losses + local.overtaken, successes: local.successes),
            keeping: kept.local
        )
        waits.decay(by: kept.local)
        // An overtaken attempt waited for its hedge, not for a deadline.
        if local.overtaken == 0 { waits.add(local.waits) }
        inconclusive.add(FailureRate(failures: local.inconclusive, successes: local.successes), keeping: kept.local)
        secondsUnused = pending.count > 0 || inFlight > 0 ? 0 : secondsUnused + seconds
        secondsDemoted = failureFactor < 1 ? secondsDemoted + seconds : 0
        unfinished = max(0, Double(inFlight) - settledInFlight)
        settledInFlight += (Double(inFlight) - settledInFlight) * min(1, seconds / Self.inFlightMemory)

        // A wait is only a lower bound on the response time, so it must not make a backend look faster.
        if times.count > 0, pending.waits.mean > times.mean { pending.times.add(pending.waits) }
        times.decay(by: PoolWeigher.retention(of: times.count, limit: Self.maxTimes, after: seconds))
        times.add(pending.times)
        concurrency *= Math.exp(-seconds / Self.concurrencyMemory)
        concurrency += Double(pending.successes) * Math.exp(times.mean) / 1e6 / Self.concurrencyMemory

        var allTimes: ResponseTimes = pending.times
        allTimes.add(pending.unweightedTimes)
        strain.add(allTimes, local, inFlight: inFlight, areUsual: areUsual && failureFactor == 1, after: seconds)
    }

    mutating func forgetFailures() {
        (pending, pendingLocal) = (BackendOutcomes(), BackendOutcomes())
        (errors, losses, inconclusive) = (FailureHistory(), FailureHistory(), FailureHistory())
        (times, tierTimes, waits, rating) = (ResponseTimes(), ResponseTimes(), ResponseTimes(), BackendRating())
    }
}
