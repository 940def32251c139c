import ApusConfiguration
import Balancing
import Health

/// Why a backend gets no new traffic from this node.
///
/// The raw values are those of `idle_reason` in the admin API.
package enum BackendIdleReason: String, Sendable {
    case down, unchecked, drained, removed
    case zeroWeight = "weight_0"
    /// Another backend of a `single_active` pool is active.
    case standby
    /// A `single_active` pool is switching, lacks a quorum, or its chosen backend is unavailable.
    case noActiveBackend = "no_active_backend"
    /// A strict pool waits for the first health check of a preferred backend.
    case awaitingChecks = "awaiting_checks"
    case backup, full
    case poolFull = "pool_full"
    case otherZone = "other_zone"
    case noRoute = "no_route"
}

/// Explains the current selection table to operators.
extension PoolSupervisor {
    /// For each backend, why it gets no new traffic, or nil if it may get some.
    package var idleReasons: [BackendIdleReason?] {
        let counts: [Int] = self.inFlightCountsAgainstLimits
        let isPoolFull: Bool = counts.reduce(0, &+) >= self.sharedPool.configuration.maxConnections ?? .max
        let hasUsableBackend: Bool = self.backends.contains(where: \.isUsable)
        var reasons: [BackendIdleReason?] = self.backends.indices.map { (index: Int) -> BackendIdleReason? in
            guard self.selectionTable.acceptsNewRequests(index) else {
                return self.exclusionReason(of: self.backends[index], hasUsableBackend: hasUsableBackend)
            }
            if counts[index] >= self.backends[index].configuration.maxConnections ?? .max { return .full }
            return isPoolFull ? .poolFull : nil
        }
        guard let map = self.zoneMap else { return reasons }
        let preferred: Set<Int> = self.selectionTable.backendsWithShare
        // Farther zones take the overflow of full backends.
        guard preferred.contains(where: { reasons[$0] == nil }) else { return reasons }
        for index in reasons.indices where reasons[index] == nil && !preferred.contains(index) {
            // Spills come in short bursts, which only the measured share shows.
            let share: Double = map.zones[self.backends[index].zoneName].map(map.share) ?? 0
            if share < Self.minZoneShare { reasons[index] = .otherZone }
        }
        return reasons
    }

    /// Each backend's in-flight count on this node and on the members that share its limits.
    private var inFlightCountsAgainstLimits: [Int] {
        var counts: [Int] = self.backends.indices.map(self.selectionTable.inFlightCount)
        for (member, theirs) in self.inFlightCountsByMember where !self.membersExcludedFromLimits.contains(member) {
            for (index, count) in zip(counts.indices, theirs) { counts[index] &+= count }
        }
        return counts
    }

    /// Returns why the selection table leaves out a backend.
    private func exclusionReason(of backend: SupervisedBackend, hasUsableBackend: Bool) -> BackendIdleReason? {
        switch backend.state {
        case .draining: return .drained
        case .down, .ejected: return .down
        case .unchecked: return .unchecked
        case .up: break
        }
        if backend.weight == 0 { return .zeroWeight }
        // A new weight reaches the table with the next snapshot.
        if backend.isUsable { return backend.configuration.backupLevel > 0 ? .backup : nil }
        guard self.policy.eligibility == .singleActive else { return .awaitingChecks }
        return hasUsableBackend ? .standby : .noActiveBackend
    }
}
