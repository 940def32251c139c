import Synchronization

/// Coordinates the balancing of one pool on this node with the other nodes.
///
/// It reads the event loops' counters, lets ``ClusterLoadEstimator`` compute targets, and publishes them. All its functions
/// are called on one thread, that of the control side:
///
///     var pool = PoolLoadCoordinator(node: "a", backends: backends)             // for a list of backends and zones
///     let table = BackendSelectionTable(algorithm: .leastConnections, backends: backends, targetTrafficShares: pool.targetTrafficShares)
///     pool.setMembers([.init(name: "a"), .init(name: "b")])                 // when members change
///     pool.setBackends(backends)                                            // with every new table
///     let report = pool.publish(now: now)                                   // every gossip interval: send to peers
///     pool.receive(report, from: "b", now: now)                             // a report from a peer
///     pool.refresh(now: now)                                                // every 5 to 20 ms
///
/// while loops pick with ``BackendSelectionTable/acquire(key:random:tried:)`` and end exchanges with
/// ``BackendLoad/recordCompletion(nanoseconds:isFailure:)``, from which hold times and arrival rates follow.
package struct PoolLoadCoordinator: Sendable {
    /// Each backend's target share of traffic and in-flight limit, which this pool's ``BackendSelectionTable`` reads.
    package let targetTrafficShares: TargetTrafficShares
    /// The estimator that computes each backend's target share from the cluster's load reports.
    package private(set) var loadEstimator: ClusterLoadEstimator
    private var backends: [BackendSelectionTable.Backend]
    private var connectionLimits: [ClusterConnectionLimitShare]
    /// The indices of the backends that have a `max_connections` limit.
    private var limitedBackendIndices: [Int] = []
    private var localInFlightCounts: [Int]
    private var lastCompletionTotals: [BackendLoad.Totals]
    /// This node's total number of backend selections at the time of its last load report.
    private var backendSelectionsAtLastReport: Int
    /// Whether this node had no in-flight or newly completed requests for the pool when traffic shares were last
    /// recomputed.
    package private(set) var isIdle = true
    private var hadRequestsSinceRefresh = false
    /// The peers that have run out of slots in this pool.
    package var saturatedMembers: Set<String> = []

    /// Creates a coordinator that balances on local counts until it learns of peers.
    ///
    /// `backends` is in configured order, and its names, zones and count must not change. `constants` overrides the
    /// defaults for evaluations.
    package init(
        node: String,
        backends: [BackendSelectionTable.Backend],
        constants: ClusterLoadEstimator.TuningParameters = ClusterLoadEstimator.TuningParameters()
    ) {
        loadEstimator = ClusterLoadEstimator(
            nodeName: node,
            backends: backends.map(\.name),
            zoneRanks: backends.map(\.zoneRank),
            constants: constants
        )
        targetTrafficShares = TargetTrafficShares(loadEstimator.layout)
        self.backends = backends
        connectionLimits = backends.map { _ in ClusterConnectionLimitShare() }
        localInFlightCounts = backends.map(\.load.inFlight)
        lastCompletionTotals = backends.map(\.load.totals)
        backendSelectionsAtLastReport = 0
        backendSelectionsAtLastReport = totalBackendSelections
        setBackends(backends)
        writeTieBreakers()
    }

    /// Whether ``setBackends(_:)`` accepts these backends, because their zones have the same order as before.
    package func hasSameZoneRanks(as others: [BackendSelectionTable.Backend]) -> Bool {
        backends.elementsEqual(others) { $0.zoneRank == $1.zoneRank }
    }

    // MARK: Input

    /// Updates weights, shares, health and limits.
    ///
    /// The backends, their order and their ``BackendLoad`` must be unchanged.
    package mutating func setBackends(_ backends: [BackendSelectionTable.Backend]) {
        self.backends = backends
        loadEstimator.setWeights(backends.map { $0.isUsable && $0.rating.grade == .healthy ? $0.effectiveWeight : 0 })
        limitedBackendIndices = backends.indices.filter { backends[$0].maxConnections != nil }
        for (index, backend) in backends.enumerated() where backend.maxConnections == nil {
            targetTrafficShares.write(inFlightLimit: .max, forBackend: index)
        }
        publishInFlightLimits()
    }

    /// Inherits the state of the pool's previous coordinator after a configuration change.
    ///
    /// `indices` gives each backend's previous index, or nil if it is new. `members` lists all live members, with or
    /// without this node.
    package mutating func inheritState(
        from old: PoolLoadCoordinator,
        previousIndices indices: [Int?],
        members: [ClusterLoadEstimator.Member],
        now: Duration
    ) {
        for (index, oldIndex) in indices.enumerated() {
            guard let oldIndex else { continue }
            (connectionLimits[index], localInFlightCounts[index], lastCompletionTotals[index]) = (
                old.connectionLimits[oldIndex], old.localInFlightCounts[oldIndex], old.lastCompletionTotals[oldIndex]
            )
        }
        loadEstimator.inheritState(from: old.loadEstimator, previousIndices: indices)
        // Carry over the backend selections made since the last load report, so that the next report includes them.
        backendSelectionsAtLastReport =
            totalBackendSelections &- max(0, old.totalBackendSelections &- old.backendSelectionsAtLastReport)
        hadRequestsSinceRefresh = old.hadRequestsSinceRefresh || !old.isIdle
        setMembers(members)
        refreshTargetShares(now: now)
        publishInFlightLimits()
    }

    /// The number of in-flight and completed requests over all current backends, as of the last read of their counters.
    private var totalBackendSelections: Int {
        zip(localInFlightCounts, lastCompletionTotals).reduce(0) { $0 &+ $1.0 &+ $1.1.completedCount }
    }

    /// Sets the live members, with or without this node, and drops all other members' reports.
    ///
    /// - Returns: Whether a backend's limit rose, so that queued requests should retry.
    @discardableResult
    package mutating func setMembers(_ members: [ClusterLoadEstimator.Member]) -> Bool {
        loadEstimator.setMembers(members)
        writeTieBreakers()
        return publishInFlightLimits()
    }

    /// Drops the reports of a restarted member and returns whether a backend's limit rose.
    @discardableResult
    package mutating func dropReports(from member: String) -> Bool {
        loadEstimator.dropReports(from: member)
        return publishInFlightLimits()
    }

    /// Applies a member's load report and returns whether this node's in-flight limit rose for any backend.
    @discardableResult
    package mutating func receive(_ report: ClusterLoadEstimator.Report, from member: String, now: Duration) -> Bool {
        loadEstimator.receive(report, from: member, now: now)
        // Recompute the traffic shares without waiting for the periodic refresh if balancing has used only local counts
        // so far, or if it relies on real-time counts from peers.
        let hasMoreCapacity =
            (!loadEstimator.usesClusterWideLoad || loadEstimator.hasRealTimePeerInFlightCounts)
            && refreshTargetShares(now: now)
        return publishInFlightLimits() || hasMoreCapacity
    }

    /// Sets the members whose reports are overdue, and whose requests therefore no longer affect balancing.
    package mutating func setOverdueMembers(_ names: Set<String>) { loadEstimator.setOverdueMembers(names) }

    /// Sets whether this node reports each change of its in-flight counts to its peers immediately.
    package mutating func setSendsInFlightUpdates(_ isSending: Bool) { loadEstimator.sendsInFlightUpdates = isSending }

    /// Reshuffles which backends this node prefers when loads are equal, if due, so that a light load reaches all backends.
    ///
    /// Call this on every refresh: a node that reshuffles later than its peers may prefer the same backends as they do.
    package mutating func reshuffleTieBreakRanks(wallClockMilliseconds: UInt64) {
        if loadEstimator.reshuffleTieBreakRanks(wallClockMilliseconds: wallClockMilliseconds) { writeTieBreakers() }
    }

    // MARK: Results

    /// Returns this node's load report for all backends, and whether any backend's in-flight limit rose.
    package mutating func makeLoadReport(now: Duration) -> (report: ClusterLoadEstimator.Report, hasMoreCapacity: Bool)
    {
        sampleBackendLoads()
        let total = totalBackendSelections
        let report = loadEstimator.makeLoadReport(
            localInFlight: localInFlightCounts,
            arrivalCount: max(0, total &- backendSelectionsAtLastReport),
            now: now
        )
        backendSelectionsAtLastReport = total
        for index in limitedBackendIndices {
            connectionLimits[index].recordInFlightCountSentToPeers(localInFlightCounts[index])
        }
        return (report, publishInFlightLimits())
    }

    /// Recomputes and publishes the backends' target traffic shares, and returns whether any backend's in-flight limit
    /// rose.
    @discardableResult
    package mutating func refreshTargetShares(now: Duration) -> Bool {
        sampleBackendLoads()
        isIdle = !hadRequestsSinceRefresh
        hadRequestsSinceRefresh = false
        let wasCoordinated = loadEstimator.usesClusterWideLoad
        loadEstimator.refreshTargetShares(localInFlight: localInFlightCounts, now: now)
        if loadEstimator.usesClusterWideLoad {
            let (targets, left) = (loadEstimator.targetShareVectors, loadEstimator.peerInFlightCountsForSelection)
            for number in targets.indices {
                // A backend with a target share of 0 gets an infinite reciprocal, and thus the worst possible load
                // score.
                targetTrafficShares.block(number).writeReciprocalTargetShares(1 / targets[number])
                targetTrafficShares.block(number).writePeerInFlightCounts(left[number])
            }
        }
        targetTrafficShares.publishSelectionMode(
            usesClusterWideLoad: loadEstimator.usesClusterWideLoad,
            hasRealTimePeerCounts: loadEstimator.hasRealTimePeerInFlightCounts,
            nodeCount: loadEstimator.nodeCount
        )
        return loadEstimator.usesClusterWideLoad == wasCoordinated ? false : publishInFlightLimits()
    }

    /// Reads each backend's in-flight count and completion totals, which the event loops update.
    private mutating func sampleBackendLoads() {
        for index in backends.indices {
            localInFlightCounts[index] = max(0, backends[index].load.inFlight)
            let totals = backends[index].load.totals
            let (ended, held) = (
                totals.completedCount &- lastCompletionTotals[index].completedCount,
                totals.totalNanoseconds &- lastCompletionTotals[index].totalNanoseconds
            )
            if ended > 0 { loadEstimator.recordDuration(backend: index, seconds: Double(held) * 1e-9, count: ended) }
            if ended > 0 || localInFlightCounts[index] > 0 { hadRequestsSinceRefresh = true }
            lastCompletionTotals[index] = totals
        }
    }

    /// Publishes this node's in-flight limit for each backend, and returns whether any limit rose.
    @discardableResult
    package func publishInFlightLimits() -> Bool {
        guard !limitedBackendIndices.isEmpty else { return false }
        var hasMoreCapacity = false
        let saturatedCounts: (Int) -> [Int] = loadEstimator.reportedInFlightCounts(of: saturatedMembers)
        for index in limitedBackendIndices {
            guard let max = backends[index].maxConnections else { continue }
            let approximate: (share: Int, fullAt: Int) = connectionLimits[index].localLimit(
                clusterLimit: max,
                peersInFlight: loadEstimator.reportedPeerInFlightCount(ofBackend: index),
                saturatedPeers: saturatedCounts(index),
                nodeCount: loadEstimator.nodeCount,
                arePeerCountsKnown: loadEstimator.usesClusterWideLoad
            )
            let (limit, ceiling): (Int, Int) = backends[index].load.connectionQuota.selectionLimits(
                approximate: approximate
            )
            // Requests that wait for a larger share must also learn that there will be none.
            let awaitable: Int = ceiling > limit ? ceiling : 0
            if backends[index].load.fullAt.exchange(awaitable, ordering: .relaxed) > 0, awaitable == 0 {
                hasMoreCapacity = true
            }
            if targetTrafficShares.write(inFlightLimit: Int32(clamping: limit), forBackend: index) {
                hasMoreCapacity = true
            }
        }
        return hasMoreCapacity
    }

    private func writeTieBreakers() {
        let ties = loadEstimator.tieBreakRanks.map {
            LeastLoadTieBreaker.tieBreakValue(uniformRandomValue: Float($0) / Float(loadEstimator.nodeCount))
        }
        for (number, vector) in targetTrafficShares.layout.packIntoVectors(ties).enumerated() {
            targetTrafficShares.block(number).writeTieBreakers(vector)
        }
    }
}
