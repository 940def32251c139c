import ApusConfiguration
import Backends
import Balancing
import Base
import Gossip
import Statistics

extension BackendReport {
    mutating func setWeightFactors(_ rating: BackendRating, slowStart: Double) {
        let factors: [(reason: String, value: Double)] = [
            ("failures", Double(rating.failureFactor)), ("response_time", Double(rating.speedFactor)),
            ("slow_start", slowStart),
        ]
        self.slowStartPercent = Int(slowStart * 100)
        self.weightPercent = max(1, Int(factors.reduce(100) { $0 * $1.value }.rounded()))
        self.weightReason = self.weightPercent < 100 ? factors.min { $0.value < $1.value }?.reason : nil
    }

    /// Creates a backend's status report with only its configuration and its number of in-flight requests.
    init(_ configured: Pool.Backend, _ shared: SharedBackendState) {
        self.init()
        self.name = configured.name
        self.configuredEntryName = configured.parentEntryName
        let own = configured.parentEntryName == nil ? nil : configured.resolvedAddresses.first
        self.address = (own ?? configured.address).text
        if case .host = configured.address {
            self.otherAddresses = (own == nil ? configured.resolvedAddresses : [configured.address]).map(\.text)
        }
        self.zone = configured.zone
        self.backupLevel = configured.backupLevel > 0 ? configured.backupLevel : nil
        self.configuredWeight = configured.weight
        self.maxConnections = configured.maxConnections
        let inFlight = shared.load.inFlight
        self.inFlight = InFlightCounts(local: inFlight, cluster: inFlight)
    }
}

extension PoolReport {
    /// Records that no route uses the pool, which explains the backends that have no other reason to be idle.
    mutating func markUnrouted() {
        self.isUnrouted = true
        for index in self.backends.indices where self.backends[index].idleReason == nil {
            self.backends[index].idleReason = BackendIdleReason.noRoute.rawValue
        }
    }
}

extension FailureReport {
    init(_ evidence: FailureEvidence, last: BackendFailure?) {
        self.init()
        self.percent = max(1, Int(UInt32(clamping: (evidence.failureRate * 100).rounded())))
        self.lastError = last?.message
        self.trafficReason =
            switch evidence.trafficReason {
            case nil: nil
            case .probing: "to detect its recovery"
            case .partlyServing: "because it serves some requests"
            case .othersSlow: "because the others have become slow"
            case .othersLosing: "because requests time out at the others"
            case .othersShedding: "because the others reject requests"
            case .noHealthyBackend: "because no backend is healthy"
            case .hashing: "because only an ejection moves hash keys"
            }
    }
}

extension BackendReport.CumulativeCounters {
    init(_ counts: BackendTrafficCounts, _ checks: HealthCheckCounters) {
        self.init()
        self.requests = Int(clamping: counts.requests)
        self.failures = Int(clamping: counts.failures)
        self.responses = counts.responses
        self.connects = Int(clamping: counts.connects)
        self.connectFailures = Int(clamping: counts.connectFailures)
        self.retries = Int(clamping: counts.retries)
        self.ejections = Int(clamping: checks.ejections)
        self.healthCheckSuccesses = Int(clamping: checks.successes)
        self.healthCheckFailures = Int(clamping: checks.failures)
    }
}

extension BackendReport.ActiveOverride {
    /// Describes a backend override for a status report, or returns nil if the override was cleared.
    init?(_ backendOverride: Gossip.BackendOverride, now: UInt64, value: (UInt32) -> Value) {
        guard let number = backendOverride.value else { return nil }
        let seconds = backendOverride.remainingMilliseconds(at: now).map { Double($0) / 1_000 }
        self.init(value: value(number), originNode: backendOverride.originNodeName, secondsUntilExpiry: seconds)
    }
}
