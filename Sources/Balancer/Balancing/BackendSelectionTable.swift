package import Base
import Synchronization

/// An immutable snapshot of a pool's backends, from which all event loops pick without locks.
///
/// The control plane publishes a new table whenever weights, health or backends change. The only mutable state is in
/// the atomics of ``BackendLoad`` and ``RoundRobinCursor``, which carry over between tables.
///
/// A pick does not allocate. Backends that are down, have weight 0, were tried or are at `max_connections` are skipped
/// in favour of the algorithm's next candidate.
package final class BackendSelectionTable: Sendable {
    /// The settings and state of one backend, from which the table is built.
    package struct Backend: Sendable {
        /// The name, unique in the pool.
        ///
        /// With the weight, it determines which keys hash to this backend.
        package var name: String
        /// The relative weight after overrides, 0...256.
        ///
        /// Zero gets no traffic.
        package var weight: Int
        /// Whether the backend is up and neither ejected nor draining.
        package var isUsable: Bool
        /// The in-flight counter, shared by all snapshots.
        package var load: BackendLoad
        /// The in-flight limit, at least 1, or nil for none.
        ///
        /// In a cluster, ``TargetTrafficShares`` lowers it by the slots that other nodes use.
        package var maxConnections: Int?
        /// The weight multiplier, from 0.01 to 1, which is reduced during slow start.
        ///
        /// Hash algorithms ignore it, to avoid remapping keys temporarily.
        package var weightFactor: Float
        /// The position of the backend's zone in order of distance, counted from 0 without gaps.
        ///
        /// Hash algorithms ignore it.
        package var zoneRank: Int
        /// The round-trip time to the backend's zone in microseconds, or 0 if it is unknown.
        package var distance: Int = 0
        package var rating: BackendRating = BackendRating()
        /// Whether the backend serves existing sticky sessions while it accepts no new work.
        package var servesStickySessions = false
        /// The backup tier, or 0 for a primary backend (``BackupTiers``).
        package var backupTier = 0
        /// Whether the backend, although unusable, takes the requests that have tried all others.
        package var takesLastRetries: Bool = false

        package init(
            name: String,
            weight: Int,
            isUsable: Bool,
            load: BackendLoad,
            maxConnections: Int? = nil,
            weightFactor: Float = 1,
            zoneRank: Int = 0
        ) {
            self.name = name
            self.weight = weight
            self.isUsable = isUsable
            self.load = load
            self.maxConnections = maxConnections
            self.weightFactor = weightFactor
            self.zoneRank = zoneRank
        }

        /// The backend's weight multiplied by ``weightFactor`` and the factors of its ``rating``.
        package var effectiveWeight: Float {
            Float(weight) * min(1, max(0.01, weightFactor * rating.failureFactor * rating.speedFactor))
        }

        var tier: TierID { TierID(zoneRank: zoneRank, grade: rating.grade) }

        var acceptsWork: Bool { isUsable && weight > 0 }
    }

    /// The maximum backend weight, which bounds the size of the round-robin schedule.
    package static let maxWeight = 256

    package let algorithm: BalancingAlgorithm
    /// The round-robin position, shared across successive tables.
    package let roundRobinCursor: RoundRobinCursor
    /// Each backend's traffic share and connection limit, derived from cluster-wide load; nil if only local counts are used.
    package let targetTrafficShares: TargetTrafficShares?

    /// All backends in configured order; unusable ones have a limit of 0.
    let backendLoadsAndWeights: [WeightedLoad]
    /// Each backend's reciprocal weight, ignoring ``Backend/weightFactor`` so that hash keys are not remapped
    /// temporarily.
    let reciprocalWeights: [Float]
    /// The in-flight limit of each backend that serves only its existing sticky sessions.
    ///
    /// Empty if there is no such backend.
    let stickyOnlyInFlightLimits: [Int32]
    /// The usable backends, in order of preference; never empty.
    let tiers: [BackendTier]
    /// The first tier, stored inline because most pools have no other.
    let firstTier: BackendTier
    /// Whether a pick has to choose between tiers.
    let isTiered: Bool
    /// How many backends may take new work.
    package let usableBackendCount: Int
    let hashTables: ConsistentHashTables
    let hashLoadBound: ConsistentHashLoadBound?
    /// Scores backends against their target shares of traffic.
    ///
    /// Empty unless the pool uses least connections in a cluster.
    let leastLoadedScanner: LeastLoadedBackendScanner
    let targetSharesView: TargetTrafficSharesView?
    /// The table of standby backups, if any, used once a request has tried all active backends.
    let standbyTable: BackendSelectionTable?
    /// Retains the backends' in-flight counters, to which ``backendLoadsAndWeights`` holds only unsafe pointers.
    private let loads: [BackendLoad]

    /// Builds a table for a pool's backends.
    ///
    /// The cost is O(sum of weights * log(count)) for round robin and O(count) for least connections and random. Hash
    /// algorithms cost O(table size), unless names and weights match `previous`.
    ///
    /// - Parameters:
    ///   - algorithm: The balancing algorithm.
    ///   - backends: All backends in configured order, which ``BalancingAlgorithmResult/backend(_:)`` indexes.
    ///   - previous: The pool's previous table, whose unchanged parts are reused.
    ///   - cursor: The round-robin position. Defaults to the previous table's, or a new one.
    ///   - targetTrafficShares: The targets of the ``PoolLoadCoordinator`` for these backends, or nil without a cluster.
    ///   - hashLoadBound: The bound on each backend's load under a hash algorithm, or nil for none.
    ///   - spills: Where the excess of overloaded tiers may go.
    ///   - hasUnevenQueues: Whether round robin must prefer the less loaded backends of a tier.
    ///   - spares: All backends, with only the standby backups usable (``BackupTiers/standbyBackends``).
    package init(
        algorithm: BalancingAlgorithm,
        backends: [Backend],
        reusing previous: BackendSelectionTable? = nil,
        cursor: RoundRobinCursor? = nil,
        targetTrafficShares: TargetTrafficShares? = nil,
        hashLoadBound: ConsistentHashLoadBound? = nil,
        spills: [TierSpill] = [],
        hasUnevenQueues: Bool = false,
        spares: [Backend]? = nil
    ) {
        precondition(backends.allSatisfy { 0...Self.maxWeight ~= $0.weight }, "weight must be 0 to 256")
        precondition(
            targetTrafficShares.map { $0.backendCount == backends.count } ?? true,
            "load targets must have one entry per backend"
        )
        self.algorithm = algorithm
        self.roundRobinCursor = cursor ?? previous?.roundRobinCursor ?? RoundRobinCursor()
        self.targetTrafficShares = targetTrafficShares
        self.hashLoadBound = hashLoadBound
        loads = backends.map(\.load)
        let slots = backends.map {
            WeightedLoad($0, weight: algorithm.isHashBased ? Float($0.weight) : $0.effectiveWeight)
        }
        self.backendLoadsAndWeights = slots
        reciprocalWeights = backends.map { 1 / Float($0.weight) }
        let servesStickySessions = backends.contains { $0.servesStickySessions }
        stickyOnlyInFlightLimits =
            servesStickySessions
            ? backends.map { $0.servesStickySessions ? Int32(clamping: $0.maxConnections ?? .max) : 0 } : []
        // The better of two random backends follows the weights too, and gives no backend over twice its share.
        let inTiers: BalancingAlgorithm = algorithm == .roundRobin && hasUnevenQueues ? .random : algorithm
        tiers = Self.makeTiers(inTiers, backends, slots: slots, spills: spills, previous: previous?.tiers ?? [])
        firstTier = tiers[0]
        isTiered = tiers.count > 1 || tiers[0].id.grade != .healthy
        usableBackendCount = backends.count(where: \.acceptsWork)
        hashTables = ConsistentHashTables(algorithm, backends, previous: previous?.hashTables)
        leastLoadedScanner = LeastLoadedBackendScanner(
            slots: slots,
            isHealthy: { backends[$0].rating.grade == .healthy },
            targetTrafficShares: algorithm.followsTargetShares ? targetTrafficShares : nil
        )
        targetSharesView = targetTrafficShares?.readOnlyView
        standbyTable = spares.map { spares in
            let tiers = BackupTiers(spares)
            return BackendSelectionTable(
                algorithm: algorithm,
                backends: tiers.activeBackends,
                reusing: previous?.standbyTable,
                targetTrafficShares: targetTrafficShares,
                hashLoadBound: hashLoadBound,
                spares: tiers.standbyBackends
            )
        }
    }

    package var backendCount: Int { backendLoadsAndWeights.count }

    /// Picks a backend for a request and increments its in-flight count.
    ///
    /// - Parameters:
    ///   - key: The key for hash algorithms, such as ``ClientAddressHash/key(address:)``.
    ///   - random: The calling event loop's generator.
    ///   - tried: The backends to skip because this request already tried them.
    /// - Returns: The backend, or the reason why there is none, in which case no counter changes.
    package func acquire(
        key: UInt64,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices = TriedBackendIndices()
    ) -> BalancingAlgorithmResult {
        let pick = acquireActiveBackend(key: key, random: &random, tried: tried)
        guard pick == .none, let standbyTable else { return pick }
        return standbyTable.acquire(key: key, random: &random, tried: tried)
    }

    @inline(__always)
    private func acquireActiveBackend(key: UInt64, random: inout FastRandomGenerator, tried: TriedBackendIndices)
        -> BalancingAlgorithmResult
    {
        switch algorithm {
        case .consistentHash, .ipHash, .maglev: return acquireByHash(key: key, random: &random, tried: tried)
        case .leastConnections, .roundRobin, .random: break
        }
        let index =
            isTiered
            ? acquireFromTiers(random: &random, tried: tried) : acquire(from: firstTier, random: &random, tried: tried)
        return index.map(BalancingAlgorithmResult.backend) ?? failureResult(tried: tried)
    }

    /// Decrements the in-flight count of a backend picked from this table.
    package func release(backendAt index: Int) {
        loads[index].decrementInFlight()
    }

    /// A backend's current in-flight count.
    ///
    /// Faster than ``load(ofBackend:)`` with thousands of backends, because the counter pointers are contiguous.
    package func inFlightCount(ofBackend index: Int) -> Int { backendLoadsAndWeights[index].inFlight }

    /// The in-flight counter of the backend at this index in the pool's configuration.
    package func load(ofBackend index: Int) -> BackendLoad {
        loads[index]
    }

    /// This node's current in-flight limit for a backend.
    func inFlightLimit(ofBackend index: Int) -> Int32 {
        let limit = backendLoadsAndWeights[index].maxInFlight
        guard let targetSharesView, limit != .max else { return limit }
        return min(limit, targetSharesView.inFlightLimit(ofBackend: index))
    }

    /// Increments a backend's in-flight count unless it was tried, is unusable or is full.
    func tryAcquire(backendAt index: Int, tried: TriedBackendIndices) -> Bool {
        !tried.contains(index) && backendLoadsAndWeights[index].tryAcquire(maxInFlight: inFlightLimit(ofBackend: index))
    }

    /// Whether an untried backend accepts new work, even if it is currently full.
    package func hasUntriedBackend(excluding tried: TriedBackendIndices) -> Bool {
        hasUntriedActiveBackend(excluding: tried) || standbyTable?.hasUntriedBackend(excluding: tried) ?? false
    }

    private func hasUntriedActiveBackend(excluding tried: TriedBackendIndices) -> Bool {
        usableBackendCount > tried.count || tiers.contains { $0.usableBackends.hasUntriedBackend(excluding: tried) }
    }

    /// Returns the backends that a request could get if none were full.
    package func candidateBackends(excluding tried: TriedBackendIndices) -> [Int] {
        let active: [Int] = backendLoadsAndWeights.indices.filter { acceptsNewRequests($0) && !tried.contains($0) }
        return active.isEmpty ? standbyTable?.candidateBackends(excluding: tried) ?? [] : active
    }

    /// Whether an untried backend is below its in-flight limit.
    package func hasFreeSlot(tried: TriedBackendIndices) -> Bool {
        guard hasUntriedActiveBackend(excluding: tried) else { return standbyTable?.hasFreeSlot(tried: tried) ?? false }
        return backendLoadsAndWeights.indices.contains {
            !tried.contains($0) && inFlightCount(ofBackend: $0) < Int(inFlightLimit(ofBackend: $0))
        }
    }

    /// Undoes the side effects of selecting a backend for a request that must then queue, so that selecting again does
    /// not skew round robin.
    package func undoSelection(ofBackend index: Int, key: UInt64, tried: TriedBackendIndices) {
        guard acceptsNewRequests(index) else {
            return standbyTable?.undoSelection(ofBackend: index, key: key, tried: tried) ?? ()
        }
        if isTiered { roundRobinCursor.rewind(RoundRobinCursor.tierChoice) }
        if algorithm.takesTurns,
            let tier = tiers.first(where: { $0.usableBackends.configuredBackendIndices.contains(UInt32(index)) }),
            tier.id.grade == .healthy
        {
            roundRobinCursor.rewind(tier.id.zoneRank)
        }
        if let hashLoadBound, key != Self.noHashKey,
            firstAvailableBackend(hash: HashMixer.mix(key), tried: tried) != index
        {
            hashLoadBound.decrementDivertedRequestCount()
        }
    }

    /// The reason why no backend was picked.
    func failureResult(tried: TriedBackendIndices) -> BalancingAlgorithmResult {
        guard hasUntriedActiveBackend(excluding: tried) else { return .none }
        return tiers.contains {
            ($0.id.grade.takesOverflow || $0.id == firstTier.id) && mayGetShare(in: $0, tried: tried)
        } ? .awaitingShare : .full
    }

    /// Whether a backend has free slots beyond this node's share.
    package func mayGetShare(ofBackend index: Int) -> Bool {
        targetSharesView != nil && inFlightCount(ofBackend: index) < loads[index].fullAt.load(ordering: .relaxed)
    }

    func mayGetShare(in tier: BackendTier, tried: TriedBackendIndices) -> Bool {
        targetSharesView != nil
            && tier.usableBackends.configuredBackendIndices.contains {
                !tried.contains(Int($0)) && mayGetShare(ofBackend: Int($0))
            }
    }
}
