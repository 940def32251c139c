import ApusConfiguration
import Balancing
import Base
import Health
import NIOConcurrencyHelpers

/// Derives the selection table from the state of the backends.
extension PoolSupervisor {
    func rebuildSelectionTable() {
        let (pool, now, wall) = (self.sharedPool.configuration, self.now(), WallClock.unixMilliseconds)
        for index in self.backends.indices {
            self.backends[index].state = self.backends[index].healthInputs.state
            self.backends[index].slowStartBeganAt = pool.slowStart == nil ? nil : self.backends[index].upSince
        }
        self.updateUsableBackends(now: now, unixMilliseconds: wall)
        for index in self.backends.indices {
            self.backends[index].keepsStickySessions = self.backends[index].mayKeepStickySessions(
                of: pool,
                policy: self.policy,
                unixMilliseconds: wall
            )
            self.backends[index].shouldCloseTCPStreams = self.backends[index].mustCloseTCPStreams(
                of: pool,
                unixMilliseconds: wall
            )
            self.backends[index].drainDeadlineMilliseconds = self.backends[index].sessionDrainDeadline(of: pool)
        }
        self.updateSilence(now: now)
        self.rankZones()
        let tiers: BackupTiers = self.backupTiers(now: now)
        var active: [BackendSelectionTable.Backend] = tiers.activeBackends
        self.rate(&active)
        self.updateLoadCoordinator(active, now: now)
        self.selectionTable = BackendSelectionTable(
            algorithm: self.policy.algorithm,
            backends: active,
            reusing: self.selectionTable,
            targetTrafficShares: self.loadCoordinator?.targetTrafficShares,
            hashLoadBound: self.sharedPool.hashLoadBound,
            spills: self.weigher?.spills ?? [],
            hasUnevenQueues: self.weigher?.hasUnevenQueues == true,
            spares: self.policy.retriesOnStandby ? tiers.standbyBackends : nil
        )
        let states = self.backends.map(\.state)
        self.isAnyBackendUp = states.contains(.up)
        // A switch of the active backend must not make all nodes unready at once.
        let isSwitching: Bool = self.hold == .all && self.activeStatus?.choice != nil
        let isServing = self.backends.contains {
            ($0.isUsable || isSwitching && $0.state == .up) && $0.state != .unchecked && !$0.isReportedUpOnlyByPeers
        }
        let unchecked = self.backends.count {
            $0.state == .unchecked && !$0.isRechecking || $0.state == .up && $0.isReportedUpOnlyByPeers
        }
        self.sharedPool.idleFlag.markActive()
        self.sharedPool.backendStates.withLockedValue { $0 = states }
        self.sharedPool.hasReachedUsableBackend.withLockedValue { $0 = isServing }
        self.sharedPool.uncheckedBackendCount.withLockedValue { $0 = unchecked }
    }

    var uncheckedStickyBackends: Set<Int> {
        Set(
            self.backends.indices.filter { self.backends[$0].keepsStickySessions && self.backends[$0].awaitsFirstCheck }
        )
    }

    /// Returns the entries for the selection table, without their ratings.
    func backupTiers(now: Duration) -> BackupTiers {
        BackupTiers(
            self.backends.indices.map { index in
                self.backends[index].selectionTableEntry(
                    slowStartFactor: self.slowStartFactor(ofBackend: index, now: now),
                    zone: self.zoneMap?.zones[self.backends[index].zoneName]
                )
            }
        )
    }

    /// Determines which backends may receive new traffic, and which clients must wait.
    private func updateUsableBackends(now: Duration, unixMilliseconds: UInt64) {
        let wasUsable = self.backends.contains(where: \.isUsable)
        switch self.policy.eligibility {
        case .singleActive: self.hold = self.restrictBackends(to: self.activeGate ?? ActiveGate()) ? .all : nil
        case .strict: self.hold = self.useCheckedBackends() ? .all : nil
        case .lenient: self.hold = self.useBackendsWithFallbacks()
        }
        self.applySelfDrains(now: now, unixMilliseconds: unixMilliseconds)
        if !self.backends.contains(where: \.isUsable) {
            self.sharedPool.outageTracker.beginOutage(now: now.nanoseconds)
        } else if !wasUsable {
            self.sharedPool.outageTracker.endOutage()
        }
    }

    /// Makes only backends that are up usable, and returns whether clients must wait for a first check instead.
    private func useCheckedBackends() -> Bool {
        let tier: Int? = self.backends.lazy.filter { $0.state == .up && $0.weight > 0 }.map(\.configuration.backupLevel)
            .min()
        let mustWait: Bool = self.backends.contains {
            $0.state == .unchecked && $0.weight > 0 && tier.map($0.isPreferredWhileUnchecked(overBackupTier:)) != false
        }
        for index in self.backends.indices {
            self.backends[index].isUsable = !mustWait && self.backends[index].state == .up
        }
        return mustWait
    }

    /// Makes the backends that are up usable, and returns which clients must wait for a first check.
    ///
    /// If there are none, it falls back to backends that are ejected, overloaded, newly added, or reported down only by
    /// other members.
    private func useBackendsWithFallbacks() -> PoolSnapshot.Hold? {
        let rule = PanicThreshold(maxDownPercent: self.sharedPool.configuration.panicThresholdPercent)
        let states: [BackendState] = self.backends.map { $0.isDrainedOnlyByItself ? .down : $0.state }
        for (index, isUsable) in rule.usabilityOfBackends(in: states).enumerated() {
            self.backends[index].isUsable = isUsable && !self.backends[index].isRechecking
        }
        let tierInUse = self.backends.lazy.filter { $0.isUsable && $0.weight > 0 }.map(\.configuration.backupLevel)
            .min()
        for index in self.backends.indices {
            let standsIn =
                tierInUse.map(self.backends[index].isPreferredWhileUnchecked(overBackupTier:))
                ?? self.backends[index].isUsableAsLastResort
            if standsIn, !self.backends[index].isRechecking { self.backends[index].isUsable = true }
            if self.backends[index].isUnresolved { self.backends[index].isUsable = false }
        }
        guard
            self.backends.contains(where: {
                $0.state == .unchecked && $0.weight > 0 && ($0.isUsable || tierInUse == nil)
            })
        else { return nil }
        let hasFallback: Bool = self.backends.contains { $0.isUsable && $0.weight > 0 }
        return !hasFallback && self.backends.contains { $0.isRechecking && $0.weight > 0 } ? .all : .tcp
    }
}
