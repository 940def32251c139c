import ApusConfiguration
import Balancing
import Base
import Gossip
import Logging

/// Weights by failures and response times, from the outcomes of live requests.
extension PoolSupervisor {
    /// The settings of the pool's weigher, or nil if the pool needs none.
    var weigherSettings: PoolWeigher.Settings? {
        let pool: Pool = self.sharedPool.configuration
        guard !BalancingAlgorithm(pool.algorithm).isHashBased, self.backends.count > 1 else { return nil }
        // Without its failures, `least_time` would prefer a backend that fails fast.
        let isTimed: Bool = pool.algorithm == .leastTime
        return PoolWeigher.Settings(
            weighsFailures: pool.passiveHealth != nil && !pool.isStrict || isTimed,
            weighsTimes: isTimed,
            spillsToZones: pool.zoneRouting == .nearest
        )
    }

    func record(_ observation: BackendObservation, ofBackend index: Int) {
        if observation.hasSuccess { self.backends[index].recentFailures = nil }
        if observation.failureStreak > 0, let last = observation.lastFailure {
            let earlier: Int = self.backends[index].recentFailures?.count ?? 0
            self.backends[index].recentFailures = (earlier + observation.failureStreak, last)
        }
        if self.zoneMap != nil {
            self.record(roundTrip: observation.roundTrip, ofBackend: index)
            self.zoneMap?.count(
                requests: observation.outcomes.count,
                in: self.backends[index].zoneName,
                now: self.now()
            )
        }
        var outcomes: BackendOutcomes = observation.outcomes
        outcomes.failures += observation.connectFailures
        self.record(outcomes, ofBackend: index)
    }

    func record(_ outcomes: BackendOutcomes, ofBackend index: Int) {
        // The weigher is created on first use, since thousands of pools may get no traffic.
        if self.weigher == nil, let settings = self.weigherSettings {
            var entries: [BackendSelectionTable.Backend] = self.backupTiers(now: self.now()).activeBackends
            self.weigher = PoolWeigher(settings, now: self.now())
            self.weigher?.rate(&entries)
        }
        self.weigher?.record(outcomes, ofBackend: index)
    }

    /// Updates the weights if that is due, and returns whether they need further updates without new outcomes.
    func updateWeights() -> Bool {
        let now: Duration = self.now()
        guard let due = self.weigher?.nextUpdateAt else { return false }
        guard now >= due else { return true }
        if self.weigher?.update(now: now) == true { self.publishSnapshot() }
        return self.weigher?.isSettled == false
    }

    /// Adds the ratings to the entries of the next selection table.
    func rate(_ entries: inout [BackendSelectionTable.Backend]) {
        if self.weigher?.settings != self.weigherSettings { self.weigher = nil }
        self.weigher?.rate(&entries)
        for index in entries.indices {
            let isNewlyDegraded: Bool =
                self.backends[index].rating.grade == .healthy && entries[index].rating.grade != .healthy
            self.backends[index].rating = entries[index].rating
            guard isNewlyDegraded, self.degradedLog.allow(self.backendList.gossipIDs[index], at: self.now()) else {
                continue
            }
            self.log(backendIndex: index, "backend gets less traffic: it fails more than the others", [:])
        }
    }

    /// Forgets the failures of a backend that has probably restarted.
    func forgetFailures(ofBackend index: Int) {
        self.backends[index].recentFailures = nil
        self.weigher?.reset(self.backends[index].sharedState.load, at: index)
    }
}
