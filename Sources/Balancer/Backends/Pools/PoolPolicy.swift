import ApusConfiguration
package import Balancing
package import Health

/// The rules by which a pool chooses backends, resolved once from its configuration.
///
/// Other code reads these properties instead of testing the algorithm, `strict_health` or `single_active`.
package struct PoolPolicy: Sendable, Equatable {
    /// The rule for which backends may get new traffic.
    package enum Eligibility: Sendable {
        /// The backends that are up, or else those that panic mode or the last resorts allow.
        case lenient
        /// Only the backends that pass their health checks.
        case strict
        /// Only the backend that the cluster has chosen, while it passes its health checks.
        case singleActive
    }

    package let eligibility: Eligibility
    package let algorithm: BalancingAlgorithm
    /// How ejections adapt to the load, or nil if failures eject no backend.
    package let ejectionMode: EjectionRule.Mode?
    /// Whether a backend that fails more than the others gets less traffic.
    package let weighsFailures: Bool
    /// Whether a backend that responds more slowly than the others gets less traffic.
    package let weighsTimes: Bool
    /// Whether backends in nearer zones are preferred.
    package let usesZones: Bool
    /// Whether a pick depends on in-flight counts, and so on those of the other members.
    package let usesPeerCounts: Bool
    /// Whether a request that has tried all active backends may go on to the standby backups.
    package let retriesOnStandby: Bool
    /// Whether traffic leaves a backend that is down even if no other is usable.
    package let alwaysLeavesDownBackends: Bool
    /// Whether each node checks every backend itself.
    package let checksOnEveryNode: Bool
    /// Whether sticky sessions stay on a backend that is draining or has weight 0.
    package let keepsDrainingSessions: Bool
    package let isSticky: Bool
    /// Whether a sticky session waits for its backend while that is full.
    package let sessionsWait: Bool
    /// Whether a sticky session that cannot wait any longer moves to another backend.
    package let sessionsMove: Bool

    /// Whether consecutive failures may eject a backend.
    package var ejects: Bool { self.ejectionMode != nil }

    init(_ pool: Pool) {
        self.eligibility = pool.singleActive != nil ? .singleActive : pool.isStrict ? .strict : .lenient
        self.isSticky = pool.stickySessions != nil
        self.sessionsWait = self.isSticky && pool.stickySessions?.onFull != .move
        self.sessionsMove = pool.stickySessions?.onFull != .wait
        let trustsOnlyChecks: Bool
        switch self.eligibility {
        case .lenient: (trustsOnlyChecks, self.keepsDrainingSessions) = (false, true)
        case .strict: (trustsOnlyChecks, self.keepsDrainingSessions) = (true, true)
        case .singleActive: (trustsOnlyChecks, self.keepsDrainingSessions) = (true, false)
        }
        switch pool.algorithm {
        case .roundRobin: (self.algorithm, self.weighsTimes) = (.roundRobin, false)
        case .leastConnections: (self.algorithm, self.weighsTimes) = (.leastConnections, false)
        case .leastTime: (self.algorithm, self.weighsTimes) = (.leastConnections, true)
        case .random: (self.algorithm, self.weighsTimes) = (.random, false)
        case .ipHash: (self.algorithm, self.weighsTimes) = (.ipHash, false)
        case .consistentHash: (self.algorithm, self.weighsTimes) = (.consistentHash, false)
        case .maglev: (self.algorithm, self.weighsTimes) = (.maglev, false)
        }
        let isHashBased: Bool = self.algorithm.isHashBased
        // Weighing times alone would favor a backend that fails fast.
        self.weighsFailures = self.weighsTimes || !isHashBased && !trustsOnlyChecks && pool.passiveHealth != nil
        if let health = pool.passiveHealth, health.maxEjectedPercent > 0, !trustsOnlyChecks {
            let hasAffinity: Bool = isHashBased || self.isSticky
            self.ejectionMode = health.hasExplicitTimes ? .fixed : hasAffinity ? .affine : .weighted
        } else {
            self.ejectionMode = nil
        }
        self.usesZones = !isHashBased
        // A request that has none of the listed hash keys goes to the least loaded backend.
        self.usesPeerCounts =
            self.algorithm.comparesLoad || pool.hashBalanceFactor != nil || !pool.hashKeyCandidates.isEmpty
        self.checksOnEveryNode = trustsOnlyChecks
        self.retriesOnStandby = !trustsOnlyChecks
        self.alwaysLeavesDownBackends = trustsOnlyChecks
    }
}
