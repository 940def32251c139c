/// Computes each backend's target share of this node's traffic from the in-flight counts of all cluster members.
///
/// Local counts are exact, so the node balances by least connections on them. Peers' counts are stale, so they only
/// adjust the target shares. Least connections on the sum of both would send all nodes to the same backend until the
/// next report (Mitzenmacher, "How Useful Is Old Information?", 2000).
///
/// The share of a backend is `max(0, weight * level - (R + a)) / M`, where:
///
/// - `R` is the reported load still at the backend: the sum over peers of `count * exp(-age / D)`.
/// - `W` is the load sent since: 1.5 times the sum over peers of `rate * S * (1 - exp(-(age + 50 ms) / S))`.
/// - `age` is the age of a peer's report; `D` and `S` are the backend's and the pool's mean request durations.
/// - `M` is the load to distribute: the local in-flight count + `W` + 1.
/// - `a` rises from 0 to 1 as the mean in-flight count per backend rises from 3 to 5.
/// - `level` makes the shares sum to 1 (water filling).
///
/// Selection takes the backend with the lowest `(local in flight + tie-breaker) / share`. The tie-breaker differs
/// between nodes (``LeastLoadTieBreakRanks``) and lets idle backends win in proportion to their shares
/// (``LeastLoadTieBreaker``). If no peer has reported for 3 s, selection uses plain least connections on local counts.
///
/// ``PoolLoadCoordinator`` drives one estimator per pool, on one thread. It supplies request durations, members and
/// their reports, publishes a report every gossip interval, and refreshes the shares every 5 to 20 ms.
///
/// A refresh takes O(backends + members) and a report O(backends). A full recomputation, every 250 ms and when members
/// change, takes O(backends * members). Memory is bounded by members * backends * 4 bytes.
package struct ClusterLoadEstimator: Sendable {
    /// The constants that the algorithm was tuned with.
    package struct TuningParameters: Sendable, Equatable {
        /// The multiplier for the work that peers are estimated to have sent since their last report.
        package var unreportedLoadFactor: Float = 1.5
        /// Added to a peer report's age when estimating the load sent since then; half a gossip interval by default.
        ///
        /// Without it, nodes that report at the same moment send their few requests to the same backends. With 50 such
        /// nodes the imbalance (max/mean in flight) was 1.57 without it and 1.25 with it; in other cases it does no
        /// harm.
        package var reportAgeOffset = Duration.milliseconds(50)
        /// A constant added to the in-flight total by which traffic shares are divided, which keeps it positive in an idle pool.
        package var extraLoad: Float = 1
        /// The interval between updates of the estimated request durations.
        package var durationUpdateInterval = Duration.milliseconds(250)
        /// The time over which arrival rates are smoothed.
        package var arrivalRateWindow = Duration.seconds(1)
        /// A peer's load report that is older than this is ignored.
        package var maxReportAge = Duration.seconds(3)

        package init() {}
    }

    /// The in-flight counts and request rate that a node reports to its peers for one pool.
    package struct Report: Sendable, Equatable {
        /// The reporting node's in-flight count at one backend.
        package struct BackendInFlight: Sendable, Equatable {
            /// The backend's index in the configuration.
            package var backendIndex: Int
            package var inFlight: Int

            package init(backendIndex: Int, inFlight: Int) {
                self.backendIndex = backendIndex
                self.inFlight = inFlight
            }
        }

        /// The member's absolute in-flight count per backend; an omitted backend keeps its previous count.
        package var counts: [BackendInFlight]
        /// The node's smoothed request rate per second, or nil to keep its previously reported rate.
        package var picksPerSecond: Double?
        /// Whether the report was sent immediately because an in-flight count changed, rather than periodically.
        package var isCountUpdate: Bool = false

        package init(counts: [BackendInFlight], picksPerSecond: Double? = nil) {
            self.counts = counts
            self.picksPerSecond = picksPerSecond
        }
    }

    let layout: BackendSIMDLayout
    let tuning: TuningParameters
    private let backendNames: [String]
    private let nodeName: String
    /// The effective backend weights, with 0 for backends that accept no new requests.
    private var effectiveWeights: [SIMD8<Float>]
    private var requestDurations: RequestDurationEstimator
    private var requestDurationsUpdatedAt: Duration?
    private var peerLoads: PeerLoadReports
    /// The peers' estimated in-flight request count at each backend, as of `lastDecayedAt`.
    private var decayedPeerInFlightCounts: [SIMD8<Float>]
    private var lastDecayedAt: Duration = .zero
    /// A scratch buffer for each backend's load from other nodes, kept so that recomputing traffic shares does not allocate.
    private var peerLoadScratchBuffer: [SIMD8<Float>]
    private var targetShares: [SIMD8<Float>]
    /// Each backend's lowest in-flight count reported by peers in the current and previous 250 ms windows.
    ///
    /// A count that stays high indicates long-running requests, so it limits how far the estimate of the peers' load
    /// decays.
    private var recentMinPeerInFlightCounts: (current: [SIMD8<Float>], previous: [SIMD8<Float>])
    /// The peers' in-flight counts that backend selection uses, in ``BackendSIMDLayout`` order.
    private(set) var peerInFlightCountsForSelection: [SIMD8<Float>]
    /// Whether this node reports each change of its in-flight counts to its peers immediately.
    var sendsInFlightUpdates: Bool = false
    /// Whether all nodes report each in-flight change immediately, so that the peers' counts need not be estimated.
    package private(set) var hasRealTimePeerInFlightCounts: Bool = false
    /// The smoothed number of backend selections per second on this node.
    package private(set) var smoothedArrivalRate: Double = 0
    private var lastReportBuiltAt: Duration?
    private var tieBreakRanking: LeastLoadTieBreakRanks
    private var tieBreakReshuffleNumber: UInt64 = 0

    /// The number of live members that accept new work, including this node.
    package private(set) var nodeCount = 1
    /// This node's rank for breaking ties between equally loaded backends (``LeastLoadTieBreakRanks``), per backend in
    /// configuration order.
    package private(set) var tieBreakRanks: [Int]
    /// Whether backend selection accounts for cluster-wide load, which requires a recent load report from at least one peer.
    package private(set) var usesClusterWideLoad = false

    /// Creates the state for a node with no known peers.
    ///
    /// - Parameters:
    ///   - nodeName: The node's name, unique in the cluster.
    ///   - backends: The backend names in configured order.
    ///   - zoneRanks: The zone rank of each backend, or nil without zones.
    ///   - constants: Tuning constants, overridden for evaluations.
    package init(
        nodeName: String,
        backends: [String],
        zoneRanks: [Int]? = nil,
        constants: TuningParameters = TuningParameters()
    ) {
        layout = BackendSIMDLayout(zoneRanks: zoneRanks ?? backends.map { _ in 0 })
        self.tuning = constants
        self.nodeName = nodeName
        backendNames = backends
        effectiveWeights = layout.packIntoVectors(backends.map { _ in 1 })
        requestDurations = RequestDurationEstimator(vectorCount: layout.vectorCount)
        peerLoads = PeerLoadReports(vectorCount: layout.vectorCount)
        decayedPeerInFlightCounts = Array(repeating: .zero, count: layout.vectorCount)
        peerLoadScratchBuffer = decayedPeerInFlightCounts
        peerInFlightCountsForSelection = decayedPeerInFlightCounts
        recentMinPeerInFlightCounts = (decayedPeerInFlightCounts, decayedPeerInFlightCounts)
        targetShares = decayedPeerInFlightCounts
        tieBreakRanks = Array(repeating: 0, count: backends.count)
        tieBreakRanking = LeastLoadTieBreakRanks(of: nodeName, among: [], backendNames: [])
    }

    package var backendCount: Int { backendNames.count }

    /// The mean duration of this node's requests, or 0 before the first has completed.
    package var meanRequestSeconds: Float { requestDurations.meanSeconds }

    // MARK: Input

    /// Sets the weights in configured order, scaled for slow start and response time.
    ///
    /// Zero means no new work.
    package mutating func setWeights(_ weightsByBackend: [Float]) {
        effectiveWeights = layout.packIntoVectors(weightsByBackend)
    }

    /// Sets the live members, with or without this node, and drops all other members' reports.
    package mutating func setMembers(_ members: [Member]) {
        let live = members.filter { $0.name != nodeName }
        peerLoads.setLiveMembers(live)
        // Forget the lowest in-flight counts that peers recently reported, since they may include the requests of a member that is gone.
        recentMinPeerInFlightCounts.current = Array(repeating: .zero, count: layout.vectorCount)
        let sharing = live.filter(\.acceptsNewRequests).map(\.name)
        nodeCount = sharing.count + 1
        tieBreakRanking = LeastLoadTieBreakRanks(of: nodeName, among: sharing, backendNames: backendNames)
        tieBreakRanks = tieBreakRanking.ranksByBackend(reshuffleNumber: tieBreakReshuffleNumber)
        recomputePeerEstimate()
    }

    /// The largest peer count × backend count at which nodes periodically reshuffle which backends they prefer in a tie.
    ///
    /// In larger setups, randomness alone evens out the load.
    private static let maxRankComparisons = 4_096

    /// Reshuffles which backends this node prefers when loads are equal, if that is due, and returns whether it did.
    mutating func reshuffleTieBreakRanks(wallClockMilliseconds: UInt64) -> Bool {
        let number =
            wallClockMilliseconds
            / LeastLoadTieBreakRanks.reshufflePeriodMilliseconds(meanRequestSeconds: requestDurations.meanSeconds)
        guard number != tieBreakReshuffleNumber, nodeCount > 1,
            tieBreakRanking.hashComparisonsPerRanking <= Self.maxRankComparisons
        else {
            return false
        }
        tieBreakReshuffleNumber = number
        tieBreakRanks = tieBreakRanking.ranksByBackend(reshuffleNumber: tieBreakReshuffleNumber)
        return true
    }

    /// Takes over the previous estimator's state after the backend list changes.
    ///
    /// Must be followed by ``setMembers(_:)``. `previousIndices` gives each backend's previous index, or nil if it is new.
    package mutating func inheritState(from old: ClusterLoadEstimator, previousIndices: [Int?]) {
        let layout = self.layout
        func remapToNewLayout(_ values: [SIMD8<Float>]) -> [SIMD8<Float>] {
            layout.remapVectors(values, from: old.layout, previousIndices: previousIndices)
        }
        requestDurations.inheritState(from: old.requestDurations, remapToNewLayout)
        peerLoads.inheritState(from: old.peerLoads, remapToNewLayout)
        (requestDurationsUpdatedAt, lastDecayedAt) = (old.requestDurationsUpdatedAt, old.lastDecayedAt)
        (smoothedArrivalRate, lastReportBuiltAt) = (old.smoothedArrivalRate, old.lastReportBuiltAt)
    }

    mutating func setOverdueMembers(_ names: Set<String>) {
        if peerLoads.setOverdueMembers(names) { recomputePeerEstimate() }
    }

    /// Drops the reports of a member that has restarted.
    package mutating func dropReports(from member: String) {
        peerLoads.dropReports(from: member)
        recomputePeerEstimate()
    }

    /// Applies a member's report, ignoring it unless the member is live.
    package mutating func receive(_ report: Report, from member: String, now: Duration) {
        decayPeerEstimates(to: now)
        peerLoads.receive(
            report,
            from: member,
            now: now,
            layout: layout,
            completionRates: requestDurations.completionRates,
            remoteInFlight: &decayedPeerInFlightCounts
        )
    }

    /// Records `count` requests that this node completed at the backend with the given index, whose durations sum to
    /// `seconds`.
    package mutating func recordDuration(backend: Int, seconds: Double, count: Int = 1) {
        guard count > 0 else { return }
        requestDurations.recordRequests(
            backendPosition: layout.positionsByBackend[backend],
            totalSeconds: Float(max(0, seconds)),
            count: count
        )
    }

    /// Builds this node's load report from its in-flight counts and the number of requests that arrived since the last
    /// report.
    package mutating func makeLoadReport(localInFlight: [Int], arrivalCount: Int, now: Duration) -> Report {
        if let last = lastReportBuiltAt, now > last {
            let seconds = (now - last) / .seconds(1)
            let weight = min(1, (now - last) / tuning.arrivalRateWindow)
            smoothedArrivalRate += weight * (Double(arrivalCount) / seconds - smoothedArrivalRate)
        }
        lastReportBuiltAt = now
        let counts = localInFlight.enumerated().map { Report.BackendInFlight(backendIndex: $0, inFlight: $1) }
        return Report(counts: counts, picksPerSecond: smoothedArrivalRate)
    }

    // MARK: Results

    /// Recomputes each backend's target share of traffic from the local in-flight counts, given in configured order.
    package mutating func refreshTargetShares(localInFlight: [Int], now: Duration) {
        decayPeerEstimates(to: now)
        if let last = requestDurationsUpdatedAt, now - last < tuning.durationUpdateInterval {
        } else {
            requestDurationsUpdatedAt = now
            requestDurations.recomputeCompletionRates()
            recentMinPeerInFlightCounts = (
                peerLoads.inFlightTotalsExcludingOverduePeers, recentMinPeerInFlightCounts.current
            )
            recomputePeerEstimate()
        }
        usesClusterWideLoad = nodeCount > 1 && peerLoads.hasReport(since: now - tuning.maxReportAge)
        hasRealTimePeerInFlightCounts =
            usesClusterWideLoad && sendsInFlightUpdates && peerLoads.hasRealTimeInFlightCounts
        guard usesClusterWideLoad else { return }
        // Three times the in-flight count per backend that the peers' request rate and the mean duration would explain.
        // Only load that stays above this is attributed to long-running requests.
        let steadyLoad: Float =
            3 * peerLoads.totalRequestsPerSecond * requestDurations.meanSeconds / Float(max(1, backendCount))
        for (number, reported) in peerLoads.inFlightTotalsExcludingOverduePeers.enumerated() {
            recentMinPeerInFlightCounts.current[number].replace(
                with: reported,
                where: reported .< recentMinPeerInFlightCounts.current[number]
            )
            let (current, previous) = (
                recentMinPeerInFlightCounts.current[number], recentMinPeerInFlightCounts.previous[number]
            )
            let lasting: SIMD8<Float> = current.replacing(with: previous, where: previous .< current) - steadyLoad
            peerInFlightCountsForSelection[number] =
                hasRealTimePeerInFlightCounts
                ? reported
                : lasting.replacing(
                    with: decayedPeerInFlightCounts[number],
                    where: decayedPeerInFlightCounts[number] .> lasting
                )
        }
        guard !hasRealTimePeerInFlightCounts else { return }
        let unseen = peerLoads.estimateUnreportedLoad(
            meanRequestSeconds: requestDurations.meanSeconds,
            now: now + tuning.reportAgeOffset
        )
        for (tier, vectors) in layout.tierVectorRanges.enumerated() {
            var mass = tuning.extraLoad + tuning.unreportedLoadFactor * unseen[tier]
            var (held, count) = (Float(0), Float(0))
            for position in vectors.lowerBound * 8..<vectors.upperBound * 8 {
                let index = layout.backendIndicesByLane[position]
                guard index >= 0, effectiveWeights[position / 8][position % 8] > 0 else { continue }
                mass += Float(localInFlight[index])
                held += peerInFlightCountsForSelection[position / 8][position % 8]
                count += 1
            }
            let next = Self.incomingRequestWeight(meanInFlight: (held + mass) / max(1, count))
            for number in vectors { peerLoadScratchBuffer[number] = peerInFlightCountsForSelection[number] + next }
            let level = WaterFillingLoadDistributor.fillLevel(
                addedLoad: mass,
                existingLoad: peerLoadScratchBuffer,
                weights: effectiveWeights,
                vectorRange: vectors
            )
            for number in vectors {
                let part = (effectiveWeights[number] * level - peerLoadScratchBuffer[number]) / mass
                // Clamp to positive zero: the reciprocal of -0 is -infinity, which would make this backend win every
                // selection.
                targetShares[number] = part.replacing(with: 0, where: .!(part .> 0))
            }
        }
    }

    /// Returns how much of the incoming request, from 0 to 1, counts toward each backend's load when backends are compared.
    ///
    /// `meanInFlight` is the mean in-flight count. Counting the request favors high-weight backends, which serve it sooner
    /// under heavy load. Under light load it is not counted, since low-weight backends would starve.
    static func incomingRequestWeight(meanInFlight: Float) -> Float { min(1, max(0, (meanInFlight - 3) / 2)) }

    /// Each backend's target share of this node's load, in configuration order; the shares sum to 1 for each zone rank.
    package var targetSharesByBackend: [Float] { layout.positionsByBackend.map { targetShares[$0 / 8][$0 % 8] } }

    /// The peers' estimated in-flight request count for each backend, in configuration order.
    package var estimatedPeerInFlightCounts: [Float] {
        layout.positionsByBackend.map { decayedPeerInFlightCounts[$0 / 8][$0 % 8] }
    }

    /// The sum of the in-flight counts that peers last reported for the backend at this index.
    package func reportedPeerInFlightCount(ofBackend backendIndex: Int) -> Int {
        let position = layout.positionsByBackend[backendIndex]
        return Int(peerLoads.reportedInFlightTotals[position / 8][position % 8])
    }

    /// Looks up members once, and returns a function for their latest in-flight counts at each backend.
    func reportedInFlightCounts(of members: Set<String>) -> (_ backendIndex: Int) -> [Int] {
        let (counts, positions): ([[SIMD8<Float>]], [Int]) =
            (peerLoads.inFlightCounts(of: members), layout.positionsByBackend)
        return { index in counts.map { Int($0[positions[index] / 8][positions[index] % 8]) } }
    }

    var targetShareVectors: [SIMD8<Float>] { targetShares }

    /// Decays the peers' estimated in-flight counts by the elapsed time.
    private mutating func decayPeerEstimates(to now: Duration) {
        let seconds = Float((now - lastDecayedAt) / .seconds(1))
        lastDecayedAt = max(now, lastDecayedAt)
        guard seconds > 0 else { return }
        for number in decayedPeerInFlightCounts.indices {
            decayedPeerInFlightCounts[number] *= exponential(requestDurations.completionRates[number] * -seconds)
        }
    }

    /// Recomputes the estimated load of all peers from their reports, so that rounding errors do not accumulate.
    private mutating func recomputePeerEstimate() {
        for number in decayedPeerInFlightCounts.indices { decayedPeerInFlightCounts[number] = .zero }
        peerLoads.addDecayedInFlight(
            to: &decayedPeerInFlightCounts,
            completionRates: requestDurations.completionRates,
            now: lastDecayedAt
        )
    }
}
