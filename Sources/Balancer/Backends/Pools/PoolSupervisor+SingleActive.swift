import ApusConfiguration
package import Health

/// The local side of `single_active`, which reports the backends' states and follows the cluster's choice.
extension PoolSupervisor {
    /// The pool's input to the choice of its active backend.
    package var activeInput: ActiveStateMachine.Input {
        let pool: Pool = self.sharedPool.configuration
        // Old sessions end early enough for the first queued client to be served.
        let limit: Duration = pool.queue.timeout - min(.seconds(1), pool.queue.timeout / 2)
        return ActiveStateMachine.Input(
            pool: pool.name,
            votes: self.backends.sorted { $0.configuration.backupLevel < $1.configuration.backupLevel }.map {
                ActiveReport.Vote($0.sharedState.name, $0.vote)
            },
            failsBack: pool.singleActive?.failsBack == true,
            drainTime: min(pool.drainDeadline ?? limit, limit)
        )
    }

    /// The gate that the pool follows, or nil without `single_active`.
    package var activeGate: ActiveGate? {
        self.sharedPool.configuration.singleActive == nil ? nil : self.activeStatus?.gate ?? ActiveGate()
    }

    package func setActiveStatus(_ status: ActiveStateMachine.Status?) {
        guard let gate = self.activeGate else { return }
        self.activeStatus = status
        if gate != self.activeGate { self.publishSnapshot() }
    }

    /// Makes at most the chosen backend usable, and returns whether new clients must wait.
    func restrictBackends(to gate: ActiveGate) -> Bool {
        let chosen: Int? = self.backends.firstIndex { $0.sharedState.name == gate.backend }
        let state: BackendState? = chosen.map { self.backends[$0].vote }
        for index in self.backends.indices {
            self.backends[index].isUsable = index == chosen && state == .up && gate.phase == .open
            self.backends[index].isReplaced = index != chosen && gate.phase != .draining
        }
        if gate.phase == .open, state == .up || state == .down { return false }
        return self.backends.contains { $0.vote == .up || $0.vote == .unchecked }
    }
}

extension SupervisedBackend {
    /// The state that counts for the choice, in which a failure overrides a drain and weight 0 is a drain.
    fileprivate var vote: BackendState { self.isDown ? .down : self.weight == 0 ? .draining : self.state }
}
