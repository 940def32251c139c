import ApusConfiguration
import Base
import Gossip
import Health
import Logging

/// Active health checks: assigns backends to this node and combines the results of all members.
extension PoolSupervisor {
    /// Recomputes which backends this node checks, and starts or stops checkers accordingly.
    func assignHealthChecks() {
        guard self.isRunning, self.sharedPool.configuration.healthCheck != nil else { return }
        if self.assignHealthChecks(ofBackends: self.backends.indices) {
            self.publishSnapshot()
        } else {
            self.scheduleNextEvent()
        }
    }

    /// Recomputes whether this node health-checks the given backends, and returns whether any health state changed.
    @discardableResult
    func assignHealthChecks(ofBackends backendIndices: some Collection<Int>) -> Bool {
        guard self.isRunning, self.sharedPool.configuration.healthCheck != nil, !backendIndices.isEmpty else {
            return false
        }
        let assignment = HealthCheckerAssignment(members: self.healthCheckingMembers)
        var isChanged = false
        for index in backendIndices {
            let key = self.backendList.gossipIDs[index].rawValue
            let checkers = assignment.checkerNames(forBackend: key, count: HealthCheckerAssignment.candidatesPerBackend)
            let isNew = self.updateHealthState(ofBackend: index) {
                $0.setCheckerCandidates(to: checkers, excludingFaulty: self.faultyMembers, now: $1)
            }
            if isNew { isChanged = true }
            // Restart this node's health checks after a reload, which carries over a backend's health state but not its running checker.
            if self.backends[index].healthState?.isCheckingLocally == true { self.startHealthChecks(ofBackend: index) }
        }
        return isChanged
    }

    /// Whether this node must check a backend even if other members do.
    private func alwaysChecks(backend index: Int) -> Bool {
        // A node that loses its route to a backend would otherwise notice only when new connections fail.
        self.policy.checksOnEveryNode || self.backends[index].hasConnectionFailures
    }

    /// Applies an event to a backend's health state.
    ///
    /// Returns true if the state changed; the caller must then publish a snapshot.
    func updateHealthState(
        ofBackend backendIndex: Int,
        reason: String = "reported down by other members",
        _ applyEvent: (inout BackendHealthConsensus, Duration) -> BackendHealthConsensus.Change
    ) -> Bool {
        let now = self.now()
        let drain: SelfDrain? = self.backends[backendIndex].selfDrain
        let alwaysChecks: Bool = self.alwaysChecks(backend: backendIndex)
        self.backends[backendIndex].healthState?.alwaysChecks = alwaysChecks
        guard let change = self.backends[backendIndex].updateHealthState(now: now, applyEvent) else { return false }
        self.perform(change.checkAction, backend: backendIndex)
        self.logSelfDrain(ofBackend: backendIndex, previous: drain)
        switch change.transition {
        case .unchanged: return drain != self.backends[backendIndex].selfDrain
        case .becameUp:
            self.backends[backendIndex].downCauses.clearCheckFailure()
            self.forgetFailures(ofBackend: backendIndex)
            if !self.backends[backendIndex].drainsItself { self.log(backendIndex: backendIndex, "backend is up", [:]) }
            // End any ejection when the backend comes back up: it is often a new process, so earlier failures no longer
            // count.
            if self.backends[backendIndex].ejection?.endEjection(now: now) == true {
                self.ejectionEnded(forBackend: backendIndex)
            }
        case .becameDown:
            self.backends[backendIndex].downCauses.recordCheckFailure(reason, now: now)
            // A backend is usually drained in order to be stopped.
            let level: Logger.Level = self.backends[backendIndex].overrides.isDraining ? .notice : .warning
            self.log(backendIndex: backendIndex, "backend is down", ["reason": "\(reason)"], level: level)
        }
        return true
    }

    /// Starts, repeats or stops this node's checks of a backend.
    private func perform(_ action: BackendHealthConsensus.CheckAction, backend: Int) {
        switch action {
        case .unchanged: break
        case .startChecking: self.startHealthChecks(ofBackend: backend)
        case .checkNow:
            self.startHealthChecks(ofBackend: backend)
            self.backends[backend].checker?.checkNow()
        case .checkSoon: self.backends[backend].checker?.scheduleFastRecheck()
        case .stopChecking:
            self.backends[backend].checker?.stop()
            self.backends[backend].checker = nil
        }
    }

    /// Checks an undrained backend before it gets traffic, since it may run a new release.
    func recheck(backend index: Int) {
        guard self.backends[index].healthState != nil else { return }
        self.perform(.stopChecking, backend: index)
        self.backends[index].downCauses.clearCheckFailure()
        _ = self.updateHealthState(ofBackend: index) { health, _ in health.recheck() }
    }

    /// Restarts the running checks of backends whose check port or address has changed.
    func restartRetargetedChecks() {
        guard let check = self.sharedPool.configuration.healthCheck else { return }
        for index in self.backends.indices {
            guard let checker = self.backends[index].checker,
                checker.target != check.target(for: self.backends[index].configuration)
            else { continue }
            self.perform(.stopChecking, backend: index)
            self.perform(.startChecking, backend: index)
        }
    }

    /// Makes this node health-check every backend itself while the pool has no healthy backend.
    func checkAllBackendsIfNoneUp(isAnyUp: Bool) {
        for index in self.backends.indices where self.backends[index].healthState?.isPoolDown == isAnyUp {
            _ = self.updateHealthState(ofBackend: index) { $0.setPoolDown(!isAnyUp, now: $1) }
        }
    }

    /// Fires the due timers of the backends' health states, and returns whether any state changed.
    func fireHealthStateTimers(now: Duration) -> Bool {
        var isChanged = false
        for index in self.backends.indices {
            guard let next = self.backends[index].healthState?.nextEvaluationAt, next <= now else { continue }
            if self.updateHealthState(ofBackend: index, { $0.expireReportsAndReevaluate(now: $1) }) { isChanged = true }
        }
        return isChanged
    }

    private func startHealthChecks(ofBackend backendIndex: Int) {
        guard self.isRunning, self.backends[backendIndex].checker == nil,
            let check = self.sharedPool.configuration.healthCheck
        else { return }
        let shared = self.backends[backendIndex].sharedState
        let checker = HealthChecker(
            eventLoop: self.eventLoop,
            scheduler: self.dependencies.checkScheduler.scheduler(on: self.eventLoop),
            backend: shared,
            check: check,
            target: check.target(for: self.backends[backendIndex].configuration),
            expecting: self.sharedPool.expectedBody,
            script: self.sharedPool.checkScript,
            proxyProtocolVersion: self.sharedPool.settings.proxyProtocolVersion,
            tls: self.sharedPool.allTLS,
            isHTTP2: self.sharedPool.settings.isHTTP2,
            history: self.backends[backendIndex].healthState?.state ?? .unchecked,
            seed: self.random.next(),
            closeIdleConnections: { [closeKept = self.loopCallbacks.closeIdleConnections] in closeKept(shared, $0) },
            reportOutcome: { [weak self] in self?.checkCompleted(for: shared, outcome: $0) }
        )
        self.backends[backendIndex].checker = checker
        checker.measuresRoundTrip = self.zoneMap != nil
        checker.sourceAddresses = self.sharedPool.settings.sourceAddresses
        if check.hasDrainStatuses {
            checker.acceptsDrainStatus = { [weak self] in
                guard let self, let index = self.backendList.index(of: shared) else { return false }
                return self.backends[index].healthState?.acceptsDrainStatus == true
            }
        }
        checker.start()
    }

    private func checkCompleted(for backendState: SharedBackendState, outcome: HealthCheckStateMachine.CheckOutcome) {
        guard let backend = self.backendList.index(of: backendState) else { return }
        if outcome.failure == nil {
            self.backends[backend].checkCounts.successes &+= 1
            self.backends[backend].lastPassedCheckAt = self.now()
        } else {
            self.backends[backend].checkCounts.failures &+= 1
        }
        guard let checker = self.backends[backend].checker else { return }
        let now = self.now()
        self.record(roundTrip: checker.roundTrip.take(), ofBackend: backend)
        checker.measuresRoundTrip = self.zoneMap != nil
        if outcome.failure == nil { self.backends[backend].checkPassed(atTrafficAddress: checker.target == nil) }
        self.backends[backend].healthCheckEnded(timeoutPhase: checker.lastTimeoutPhase, now: now)
        self.backends[backend].didFailCheckQuickly = outcome.failure != nil && outcome.failure != .timeout
        self.backends[backend].didRejectCheck = checker.wasRejected
        self.recordWitness(backend: backend, failure: outcome.failure)
        let reason = outcome.failure?.message(detail: checker.failureReason)
        if let reason { self.backends[backend].downCauses.updateCheckFailure(reason) }
        self.applyCheckHistory(checker.history, ofBackend: backend, reason: reason ?? "reported down by other members")
        self.updateLastResortUsability(ofBackend: backend)
    }

    /// With no backend up, decides from recent request outcomes whether a down backend still serves as a last resort.
    func updateLastResortUsability(ofBackend backendIndex: Int) {
        guard self.backends[backendIndex].state == .down, self.sharedPool.configuration.panicThresholdPercent == nil,
            self.backends[backendIndex].isUsable != self.backends[backendIndex].isUsableAsLastResort,
            !self.isAnyBackendUp
        else { return }
        self.scheduleSnapshotUpdate(isUrgent: true)
    }

    /// Applies the result of this node's health checks of a backend.
    func applyCheckHistory(_ history: HealthCheckHistory, ofBackend backendIndex: Int, reason: String) {
        let (wasUnverifiedUp, wasUnverifiedDown) = (
            self.backends[backendIndex].isReportedUpOnlyByPeers, self.backends[backendIndex].isReportedDownOnlyByPeers
        )
        let wasUp: Bool? = self.backends[backendIndex].healthState?.localObservation(now: self.now())?.isUp
        let wasDraining: Bool = self.backends[backendIndex].drainsItself
        let isChanged = self.updateHealthState(ofBackend: backendIndex, reason: reason) {
            $0.recordCheck(history, now: $1)
        }
        let isDrainChanged: Bool = wasDraining != self.backends[backendIndex].drainsItself
        if isDrainChanged || wasUp != self.backends[backendIndex].healthState?.localObservation(now: self.now())?.isUp {
            self.onHealthReportChanged()
        }
        let isBack = history.lastCheckPassed && self.endEjectionIfRecovered(ofBackend: backendIndex)
        let (isUnverifiedUp, isUnverifiedDown) = (
            self.backends[backendIndex].isReportedUpOnlyByPeers, self.backends[backendIndex].isReportedDownOnlyByPeers
        )
        // Also rebuild the pool snapshot when the backend's health starts or stops resting on other members' reports
        // alone, since that affects whether it is usable.
        if isChanged || isBack || wasUnverifiedUp != isUnverifiedUp || wasUnverifiedDown != isUnverifiedDown {
            let isUrgent = self.backends[backendIndex].isDown || !self.isAnyBackendUp
            self.scheduleSnapshotUpdate(isUrgent: isUrgent)
        } else {
            self.scheduleNextEvent(forBackend: backendIndex)
        }
    }
}

extension HealthCheckStateMachine.Failure {
    /// Describes the failure for logs and reports, preferring the checker's `detail`.
    fileprivate func message(detail: String?) -> String {
        switch self {
        case .connect: detail ?? "connection failed"
        case .timeout: detail ?? "response timeout"
        case .status(let status): "status \(status)"
        case .invalidResponse: detail ?? "invalid response"
        }
    }
}
