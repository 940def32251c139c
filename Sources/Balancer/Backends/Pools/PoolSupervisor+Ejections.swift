import ApusConfiguration
import Balancing
import Base
import Gossip
import Health
import Logging

/// Passive health checks, which eject a backend after consecutive failures.
extension PoolSupervisor {
    /// How long an ejection lasts even though requests are queued for the other backends, if weights cannot replace it.
    private static let minEjectionWhileQueueing: Duration = .seconds(2)
    /// How long a backend of a busy pool must respond with errors before it is ejected, if weights cannot replace that.
    private static let gracePeriod: Duration = .seconds(5)

    /// Whether ejections adapt to the pool's load, because the configuration sets no times for them.
    var hasDefaultEjections: Bool { self.sharedPool.configuration.passiveHealth?.hasExplicitTimes == false }

    /// Whether a reduced weight keeps requests from a backend, which it does not for hash keys and sticky sessions.
    private var weightsSuffice: Bool { self.policy.weighsFailures && !self.policy.isSticky }

    private func needsAllBackends(under conditions: PoolWeigher.Conditions) -> Bool {
        self.weigher?.isOverloaded == true || conditions.isQueueing && self.weightsSuffice
    }

    /// Handles a backend that has reached the threshold of consecutive failures.
    package func failureThresholdReached(backend backendState: SharedBackendState, lastFailure: BackendFailure) {
        guard let backend = self.backendList.index(of: backendState) else { return }
        // Trigger an active check to see whether the backend fails for all requests.
        _ = self.updateHealthState(ofBackend: backend) { $0.recordFailureThresholdReached(now: $1) }
        guard let limits = self.ejectionLimits else { return }
        if self.hasDefaultEjections, self.needsAllBackends(under: self.weigherConditions) { return }
        let now = self.now()
        if case .status = lastFailure, self.defersEjection(ofBackend: backend, now: now) { return }
        let ejected = self.backends.count(where: \.isEjected)
        let isAllowed = ejected < limits.maxEjected(of: self.backends.count)
        var ejection = self.backends[backend].ejection ?? PassiveEjection()
        let outcome = ejection.handleFailureThreshold(
            limits,
            mayEject: isAllowed,
            cause: lastFailure.ejectionCause,
            lastSuccessAt: self.backends[backend].healthState?.lastRequestSuccessAt,
            now: now
        )
        self.backends[backend].ejection = ejection
        switch outcome {
        case .ejected(let until):
            self.backends[backend].checkCounts.ejections &+= 1
            let seconds = (until - now).nanoseconds / 1_000_000_000
            let metadata: Logger.Metadata = ["seconds": "\(seconds)", "reason": "\(lastFailure.message)"]
            self.log(backendIndex: backend, "backend ejected: too many consecutive failures", metadata, level: .warning)
            let count = self.backendList.passiveHealthRules?.consecutiveFailureThreshold ?? 0
            self.backends[backend].downCauses.recordEjection(
                "\(count) consecutive failures, last: \(lastFailure.message)",
                now: now
            )
            self.scheduleSnapshotUpdate(isUrgent: true)
        case .limitReached:
            guard self.ejectionLimitLog.allow(self.backendList.gossipIDs[backend], at: now) else { break }
            self.log(
                backendIndex: backend,
                "failing backend not ejected: ejection limit reached",
                ["reason": "\(lastFailure.message)", "remedy": "repair the backends, or raise max_ejected_percent"],
                level: .warning
            )
        case .alreadyEjected:
            break
        }
    }

    /// Whether to wait out a brief fault, because an ejection moves all sessions and hash keys, which may overload the others.
    private func defersEjection(ofBackend index: Int, now: Duration) -> Bool {
        guard self.hasDefaultEjections, !self.weightsSuffice else { return false }
        if let since = self.backends[index].ejectionDeferredAt { return now - since < Self.gracePeriod }
        let othersInFlight: Int = self.backends.indices.reduce(0) {
            $1 == index
                ? $0 : $0 + self.selectionTable.inFlightCount(ofBackend: $1) + self.remoteInFlightCount(ofBackend: $1)
        }
        guard othersInFlight > 1 else { return false }
        self.backends[index].ejectionDeferredAt = now
        return true
    }

    /// The limits on ejections; nil where no backend may be ejected.
    private var ejectionLimits: PassiveEjection.Limits? {
        guard self.backendList.canEjectBackends, let health = self.sharedPool.configuration.passiveHealth else {
            return nil
        }
        // In a busy pool, another try costs a tiny fraction of the requests.
        let isRetryCheap: Bool =
            self.weigher?.isBusy == true && self.weightsSuffice
        return PassiveEjection.Limits(
            baseDuration: health.baseEjectionTime,
            maxDuration: self.hasDefaultEjections && isRetryCheap ? health.baseEjectionTime : health.maxEjectionTime,
            maxEjectedPercent: health.maxEjectedPercent
        )
    }

    /// Ends expired ejections and returns whether there were any.
    func endExpiredEjections(now: Duration) -> Bool {
        var isChanged = false
        for index in self.backends.indices where self.backends[index].ejection?.endIfExpired(now: now) == true {
            self.forgetFailures(ofBackend: index)
            self.ejectionEnded(forBackend: index)
            isChanged = true
        }
        return isChanged
    }

    /// Ends default ejections if the other backends cannot absorb the traffic, and returns whether there were any.
    ///
    /// The backends keep their reduced weights, so they take only the excess.
    func endEjectionsIfOverloaded(under conditions: PoolWeigher.Conditions, now: Duration) -> Bool {
        let isOverloaded: Bool = self.needsAllBackends(under: conditions)
        guard conditions.hasEjections, self.hasDefaultEjections, isOverloaded || conditions.isQueueing else {
            return false
        }
        var isChanged: Bool = false
        for index in self.backends.indices {
            guard let since = self.backends[index].ejection?.ejectedAt,
                isOverloaded || now - since >= Self.minEjectionWhileQueueing,
                self.backends[index].ejection?.endEjection(now: now) == true
            else { continue }
            self.ejectionEnded(forBackend: index, ["reason": "the other backends are overloaded"])
            isChanged = true
        }
        return isChanged
    }

    /// Ends an ejection early if a passed health check proves recovery.
    ///
    /// Returns whether it did.
    func endEjectionIfRecovered(ofBackend backendIndex: Int) -> Bool {
        guard !self.backends[backendIndex].isDown,
            self.backends[backendIndex].ejection?.endEjectionOnPassingCheck(now: self.now()) == true
        else {
            return false
        }
        self.forgetFailures(ofBackend: backendIndex)
        self.ejectionEnded(forBackend: backendIndex)
        return true
    }

    /// Resets a backend's failure streak after its ejection.
    func ejectionEnded(forBackend backendIndex: Int, _ metadata: Logger.Metadata = [:]) {
        self.backends[backendIndex].sharedState.failureStreak.recordSuccess()
        // Resetting the failure streak with `recordSuccess()` also flags a successful request. Clear that flag, since there was none.
        _ = self.backends[backendIndex].sharedState.failureStreak.takeSucceededSinceLastCall()
        self.backends[backendIndex].downCauses.clearEjection()
        self.log(backendIndex: backendIndex, "backend ejection ended", metadata)
    }
}
