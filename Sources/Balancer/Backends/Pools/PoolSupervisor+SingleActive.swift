import ApusConfiguration
import Base
import EventLoops
package import Health

/// The local side of `single_active`, which reports the backends' states and follows the cluster's choice.
extension PoolSupervisor {
    /// The pool's input to the choice of its active backend.
    package var activeInput: ActiveStateMachine.Input {
        let pool: Pool = self.sharedPool.configuration
        // Old sessions end early enough for the first queued client to be served.
        let limit: Duration = pool.queue.timeout - min(.seconds(1), pool.queue.timeout / 2)
        let ordered: [SupervisedBackend] = self.backends.sorted {
            $0.configuration.backupLevel < $1.configuration.backupLevel
        }
        var input: ActiveStateMachine.Input = ActiveStateMachine.Input(
            pool: pool.name,
            votes: ordered.map { ActiveReport.Vote($0.target, $0.vote) },
            failsBack: pool.singleActive?.failsBack == true,
            drainTime: min(pool.drainDeadline ?? limit, limit)
        )
        (input.quorum, input.signature) = (pool.singleActive?.quorum, pool.healthCheck?.signature ?? 0)
        for backend in ordered {
            input.signature = HashMixer.combine(input.signature, HashMixer.hash(backend.configuration.address.text))
            input.checks[backend.sharedState.name] = (backend.checkCounts.successes, backend.checkCounts.failures)
            if backend.configuration.isDiscovered { input.discovered.insert(backend.sharedState.name) }
        }
        if ordered.isEmpty { input.signature = 0 }
        if pool.singleActive?.usesWitnesses == true, let check = pool.healthCheck {
            let servers: [SupervisedBackend] = ordered.filter { $0.weight > 0 && !$0.overrides.isDraining }
            input.witnesses = ActiveStateMachine.Witnesses(
                checks: Dictionary(servers.map { ($0.sharedState.name, $0.latestCheck) }) { $1 },
                interval: check.interval,
                timeout: check.timeout
            )
        }
        return input
    }

    /// The gate that the pool follows, or nil without `single_active`.
    package var activeGate: ActiveGate? {
        switch self.policy.eligibility {
        case .lenient, .strict: nil
        case .singleActive: self.activeStatus?.gate ?? ActiveGate()
        }
    }

    package func setActiveStatus(_ status: ActiveStateMachine.Status?) {
        guard let gate = self.activeGate else { return }
        self.activeStatus = status
        if gate != self.activeGate { self.publishSnapshot() }
        for backend in self.backends where status?.dueChecks.contains(backend.sharedState.name) == true {
            backend.checker?.checkNow()
        }
    }

    /// Records whether a server responded to its check.
    ///
    /// A refused connection is no response, since a firewall may have rejected it.
    func recordWitness(backend index: Int, failure: HealthCheckStateMachine.Failure?) {
        guard self.policy.eligibility == .singleActive else { return }
        self.backends[index].latestCheck = ActiveStateMachine.LatestCheck(
            endedAt: BootClock.now,
            didRespond: failure != .connect && failure != .timeout
        )
    }

    /// Makes at most the chosen backend usable, and returns whether new clients must wait.
    func restrictBackends(to gate: ActiveGate) -> Bool {
        let chosen: Int? = self.backends.firstIndex { $0.target == gate.target }
        let state: BackendState? = chosen.map { self.backends[$0].vote }
        for index in self.backends.indices {
            self.backends[index].isUsable = index == chosen && state == .up && gate.phase == .open
            // After a reload, the gate has the backend's old name or address until the next step.
            let target: ActiveTarget = self.backends[index].target
            let isOther: Bool = target.name != gate.backend && target.server != gate.target?.server
            self.backends[index].isReplaced = gate.phase == .fenced || isOther && gate.phase != .draining
        }
        if gate.phase == .fenced { return false }
        if gate.phase == .open, state == .up || state == .down { return false }
        return self.backends.contains { $0.vote == .up || $0.vote == .unchecked }
    }
}

extension HealthCheck {
    /// A hash of the parts that tell a check for one server role from a check for another.
    fileprivate var signature: UInt64 {
        func text(_ content: Content?) -> String {
            switch content {
            case .bytes(let bytes): String(decoding: bytes, as: UTF8.self)
            case .regex(let regex): regex
            case nil: ""
            }
        }
        func stepText(_ step: Step) -> String {
            // The bytes to send may contain a password.
            if case .expect(let content) = step { text(content) } else { "" }
        }
        let role: String =
            switch self.kind {
            case .tcp: ""
            case .steps(let steps): steps.map(stepText).joined()
            case .udp(_, let expected): text(.bytes(expected))
            case .http(let request):
                request.path + text(request.expectedBody) + "\(request.expectedStatuses.first?.lowerBound ?? 0)"
            case .grpc(let service): service
            }
        return HashMixer.combine(HashMixer.hash(role), UInt64(self.port ?? 0))
    }
}

extension PoolBackendList {
    /// Returns the index of the backend on the gate's server, whatever it is called now.
    package func index(of gate: ActiveGate) -> Int? {
        gate.target?.index(in: self.configuredBackends.map(\.activeTarget))
    }
}

extension Pool.Backend {
    /// Whether the backend can leave the pool without an operator.
    fileprivate var isDiscovered: Bool { self.isFromSource || self.parentEntryName != nil }

    fileprivate var activeTarget: ActiveTarget { ActiveTarget(name: self.name, server: self.server.canonical.text) }
}

extension SupervisedBackend {
    fileprivate var target: ActiveTarget { self.configuration.activeTarget }

    /// The state that counts for the choice, in which a failure overrides a drain and weight 0 is a drain.
    fileprivate var vote: BackendState { self.isDown ? .down : self.weight == 0 ? .draining : self.state }
}
