package import Balancing
package import Health

/// An immutable view of a pool that the control plane publishes to the event loops.
///
/// It is a class so that the event loops share one copy.
package final class PoolSnapshot: Sendable {
    /// The clients that wait in the queue for a first health check or a switch of the active backend.
    package enum Hold: Sendable {
        case tcp
        case all
    }

    /// The exchanges that must leave a backend.
    package enum Failover: Sendable, Comparable {
        case none
        /// The backend is down but still responds, so it keeps its pending requests.
        case tunnels
        case all
    }

    /// The backend list that all indices in the snapshot refer to.
    package let backendList: PoolBackendList
    /// The load balancing table.
    package let selectionTable: BackendSelectionTable
    /// Whether each backend may receive new requests.
    package let isUsableByBackend: [Bool]
    /// Whether each backend is usable and has a nonzero weight.
    package let acceptsNewTrafficByBackend: [Bool]
    /// Whether each backend fails its health checks.
    ///
    /// Draining and ejection do not count as down.
    package let isDownByBackend: [Bool]
    /// Whether connections to each backend are pooled, for new requests or for its remaining sticky sessions.
    package let keepsIdleConnectionsByBackend: [Bool]
    /// Whether an operator is draining each backend.
    package let isDrainingByBackend: [Bool]
    /// Whether each backend's TCP streams must be closed.
    package let shouldCloseTCPStreamsByBackend: [Bool]
    /// The backends that keep their sticky sessions while their first health check is pending.
    package let uncheckedStickyBackends: Set<Int>
    /// The backends that are down but have responded recently.
    let respondingBackends: Set<Int>
    /// Whether the queue is adaptive and overloaded.
    package let servesNewestFirst: Bool
    /// Whether the pool routes by zone, so that event loops measure round-trip times.
    package let hasZones: Bool
    /// Whether traffic leaves a backend that is down even if no other is usable.
    let alwaysLeavesDownBackends: Bool
    /// Whether every backend is down or drained, as `pools_down` requires.
    package let areAllBackendsOut: Bool
    package let hold: Hold?
    /// The gate of a `single_active` pool, which the other properties already reflect.
    package let activeGate: ActiveGate?

    init(
        backendList: PoolBackendList,
        selectionTable: BackendSelectionTable,
        isUsableByBackend: [Bool],
        acceptsNewTrafficByBackend: [Bool],
        isDownByBackend: [Bool],
        keepsIdleConnectionsByBackend: [Bool],
        isDrainingByBackend: [Bool],
        shouldCloseTCPStreamsByBackend: [Bool],
        uncheckedStickyBackends: Set<Int> = [],
        respondingBackends: Set<Int> = [],
        servesNewestFirst: Bool = false,
        hasZones: Bool = false,
        alwaysLeavesDownBackends: Bool = false,
        areAllBackendsOut: Bool = false,
        hold: Hold? = nil,
        activeGate: ActiveGate? = nil
    ) {
        self.backendList = backendList
        self.selectionTable = selectionTable
        self.isUsableByBackend = isUsableByBackend
        self.acceptsNewTrafficByBackend = acceptsNewTrafficByBackend
        self.isDownByBackend = isDownByBackend
        self.keepsIdleConnectionsByBackend = keepsIdleConnectionsByBackend
        self.isDrainingByBackend = isDrainingByBackend
        self.shouldCloseTCPStreamsByBackend = shouldCloseTCPStreamsByBackend
        self.uncheckedStickyBackends = uncheckedStickyBackends
        self.respondingBackends = respondingBackends
        self.servesNewestFirst = servesNewestFirst
        self.hasZones = hasZones
        self.alwaysLeavesDownBackends = alwaysLeavesDownBackends
        self.areAllBackendsOut = areAllBackendsOut
        self.hold = hold
        self.activeGate = activeGate
    }

    /// Whether every backend is in service, so no in-flight request needs to fail over and no TCP stream needs closing.
    package var areAllBackendsInService: Bool {
        !self.keepsIdleConnectionsByBackend.contains(false) && !self.isDownByBackend.contains(true)
            && !self.shouldCloseTCPStreamsByBackend.contains(true)
    }

    /// Whether a backend could become usable without operator action, because it is unusable but not drained.
    package var hasRecoverableBackend: Bool {
        self.isUsableByBackend.isEmpty || zip(self.isUsableByBackend, self.isDrainingByBackend).contains { !$0 && !$1 }
    }

    /// Returns the exchanges that must leave a backend because it is down.
    package func failover(fromBackend index: Int) -> Failover {
        guard self.isDownByBackend[index], !self.isUsableByBackend[index],
            self.alwaysLeavesDownBackends || self.isUsableByBackend.contains(true)
        else { return .none }
        return self.respondingBackends.contains(index) ? .tunnels : .all
    }

    /// Whether a UDP session must leave a backend that accepts no new traffic while others do.
    ///
    /// That applies if the backend is down, past its drain deadline or has not responded for a while (`isBackendSilent`).
    package func shouldEndUDPSession(onBackend index: Int, isBackendSilent: Bool) -> Bool {
        guard !self.acceptsNewTrafficByBackend[index],
            isBackendSilent || self.isDownByBackend[index] || self.shouldCloseTCPStreamsByBackend[index]
        else {
            return false
        }
        return self.alwaysLeavesDownBackends && self.isDownByBackend[index]
            || self.acceptsNewTrafficByBackend.contains(true)
    }
}
