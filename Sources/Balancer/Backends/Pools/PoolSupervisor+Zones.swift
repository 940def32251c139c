import ApusConfiguration
import Balancing
import Base

/// The state of one zone of a pool, for operators.
package struct ZoneStatus: Sendable {
    package enum SpillReason: String, Sendable {
        case unavailable, failures, overloaded, full
    }

    package let name: String
    package let roundTripMicroseconds: Int?
    package let share: Double
    /// Why requests pass this zone for a farther one, or nil if none do.
    package let spillReason: SpillReason?
}

/// The order of a pool's zones.
extension PoolSupervisor {
    /// How long a zone is shown as overloaded, since it spills in short bursts.
    private static let overloadDisplayTime: Duration = .seconds(5)
    /// The fraction of requests from which a zone is shown as being in use.
    static let minZoneShare: Double = 0.01

    func rankZones() {
        let pool: Pool = self.sharedPool.configuration
        guard let local = self.dependencies.zone, !local.isEmpty, self.policy.usesZones,
            case let names = Set(self.backends.lazy.map(\.zoneName)), names.count > 1
        else { return self.zoneMap = nil }
        self.zoneMap = self.zoneMap ?? ZoneMap()
        self.zoneMap?.rank(names, local: local, isByDistance: pool.zoneRouting == .nearest)
    }

    func record(roundTrip: Int?, ofBackend index: Int) {
        guard let roundTrip, self.zoneMap?.record(roundTrip: roundTrip, to: self.backends[index].zoneName) == true
        else { return }
        self.scheduleSnapshotUpdate(isUrgent: false)
    }

    /// The pool's zones in order of preference, or none if the pool does not route by zone.
    package var zoneStatuses: [ZoneStatus] {
        guard let map = self.zoneMap else { return [] }
        var entries: [BackendSelectionTable.Backend] = self.backupTiers(now: self.now()).activeBackends
        let byHealth: TierShares = TierShares(entries)
        for index in entries.indices { entries[index].rating = self.backends[index].rating }
        let byOutcomes: TierShares = TierShares(entries, spills: self.weigher?.spills ?? [])
        func reason(rank: Int) -> ZoneStatus.SpillReason? {
            func passes(_ shares: TierShares) -> Bool {
                shares.tiers.contains { $0.id.zoneRank > rank && $0.share > 0 }
            }
            if passes(byHealth) { return .unavailable }
            if passes(byOutcomes) { return .failures }
            guard map.zones.values.contains(where: { $0.rank > rank && map.share(of: $0) >= Self.minZoneShare })
            else { return nil }
            if let time = self.weigher?.spilledAt[rank], self.now() - time < Self.overloadDisplayTime {
                return .overloaded
            }
            let isFull: Bool = entries.indices.contains {
                entries[$0].zoneRank == rank
                    && entries[$0].load.inFlight + self.remoteInFlightCount(ofBackend: $0) >= entries[$0].maxConnections
                        ?? .max
            }
            return isFull ? .full : nil
        }
        return map.zones.sorted { ($0.value.rank, $0.key) < ($1.value.rank, $1.key) }.map { name, zone in
            ZoneStatus(
                name: name,
                roundTripMicroseconds: zone.distance,
                share: map.share(of: zone),
                spillReason: reason(rank: zone.rank)
            )
        }
    }
}

extension SupervisedBackend {
    var zoneName: String { self.configuration.zone ?? "" }
}
