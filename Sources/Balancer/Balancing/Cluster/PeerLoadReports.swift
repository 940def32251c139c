extension ClusterLoadEstimator {
    package struct Member: Sendable, Hashable {
        package var name: String
        /// Whether the member accepts new requests.
        ///
        /// A draining member affects balancing only through its in-flight counts.
        package var acceptsNewRequests: Bool

        package init(name: String, acceptsNewRequests: Bool = true) {
            self.name = name
            self.acceptsNewRequests = acceptsNewRequests
        }
    }
}

/// The other live members' load reports for one pool.
struct PeerLoadReports: Sendable {
    /// One peer's latest load report for the pool.
    private struct Entry: Sendable {
        let name: String
        /// In-flight counts by position in the ``BackendSIMDLayout``; empty before the first report.
        var inFlightCounts: [SIMD8<Float>] = []
        var arrivalRate: Float = 0
        /// When the member's last load report arrived.
        var receivedAt: Duration?
        /// The share of the member's exchanges that go to each zone rank.
        var zoneShares: SIMD8<Float> = .one
        /// The fraction of the member's recent periodic load reports that revealed an in-flight count change not already sent.
        var missedChangeRate: Float = 0
    }

    /// The largest in-flight count accepted from a peer.
    ///
    /// A `Float` represents every integer up to it exactly.
    private static let maxInFlightCount = 1 << 24
    /// The highest request rate per second accepted in a peer's load report.
    private static let maxArrivalRate = 1e9

    private var entries: [Entry] = []
    /// The sum of the peers' latest in-flight counts for each backend, regardless of the reports' age.
    private(set) var reportedInFlightTotals: [SIMD8<Float>]
    /// The sum of in-flight counts for each backend over the peers whose load reports are not overdue.
    private(set) var inFlightTotalsExcludingOverduePeers: [SIMD8<Float>]
    private var overdueMembers: Set<String> = []
    private var indicesByName: [String: Int] = [:]

    init(vectorCount: Int) {
        reportedInFlightTotals = Array(repeating: .zero, count: vectorCount)
        inFlightTotalsExcludingOverduePeers = reportedInFlightTotals
    }

    /// The peers' combined request rate per second.
    var totalRequestsPerSecond: Float { entries.reduce(0) { $0 + $1.arrivalRate } }

    /// Whether the peers' in-flight counts are current because they report most changes immediately.
    ///
    /// It becomes false when a peer's counts change faster than it is allowed to send updates.
    var hasRealTimeInFlightCounts: Bool {
        entries.allSatisfy { $0.missedChangeRate < 0.5 || overdueMembers.contains($0.name) }
    }

    /// Sets the members whose load reports are overdue and thus left out of load estimates; returns whether the set changed.
    mutating func setOverdueMembers(_ names: Set<String>) -> Bool {
        guard names != overdueMembers else { return false }
        overdueMembers = names
        recomputeTotals()
        return true
    }

    /// Takes over the peers' load reports after the backend list changes, using `remapToNewLayout` to reorder per-backend values.
    mutating func inheritState(from old: PeerLoadReports, _ remapToNewLayout: ([SIMD8<Float>]) -> [SIMD8<Float>]) {
        indicesByName = old.indicesByName
        entries = old.entries.map { entry in
            var entry = entry
            // Remap the counts of every peer that has reported, even if they are empty because the pool had no backends then.
            if entry.receivedAt != nil { entry.inFlightCounts = remapToNewLayout(entry.inFlightCounts) }
            return entry
        }
        recomputeTotals()
    }

    /// Drops members that are not alive any more, and adds new ones.
    mutating func setLiveMembers(_ live: [ClusterLoadEstimator.Member]) {
        entries = live.map { member in
            indicesByName[member.name].map { entries[$0] } ?? Entry(name: member.name)
        }
        indicesByName = Dictionary(entries.enumerated().map { ($1.name, $0) }, uniquingKeysWith: { first, _ in first })
        recomputeTotals()
    }

    /// Discards a member's load reports and recomputes the totals.
    mutating func dropReports(from member: String) {
        if let slot = indicesByName[member] { entries[slot] = Entry(name: member) }
        recomputeTotals()
    }

    private mutating func recomputeTotals() {
        let active: [Entry] = entries.filter { !$0.inFlightCounts.isEmpty && !overdueMembers.contains($0.name) }
        for number in reportedInFlightTotals.indices {
            reportedInFlightTotals[number] = entries.reduce(.zero) {
                $1.inFlightCounts.isEmpty ? $0 : $0 + $1.inFlightCounts[number]
            }
            inFlightTotalsExcludingOverduePeers[number] = active.reduce(.zero) { $0 + $1.inFlightCounts[number] }
        }
    }

    /// Replaces a member's report and its contribution to the `remoteInFlight` estimate.
    mutating func receive(
        _ report: ClusterLoadEstimator.Report,
        from member: String,
        now: Duration,
        layout: BackendSIMDLayout,
        completionRates rates: [SIMD8<Float>],
        remoteInFlight: inout [SIMD8<Float>]
    ) {
        guard let slot = indicesByName[member] else { return }
        if entries[slot].inFlightCounts.isEmpty {
            entries[slot].inFlightCounts = Array(repeating: .zero, count: layout.vectorCount)
        }
        let age = entries[slot].receivedAt.map { Float((now - $0) / .seconds(1)) } ?? 0
        let wasSilent: Bool = overdueMembers.remove(member) != nil
        var hasChanged: Bool = false
        for number in remoteInFlight.indices {
            reportedInFlightTotals[number] -= entries[slot].inFlightCounts[number]
            guard !wasSilent else { continue }
            // Floating-point rounding must not make the peers' estimated in-flight count negative.
            let rest =
                remoteInFlight[number] - entries[slot].inFlightCounts[number]
                * exponential(rates[number] * -max(0, age))
            remoteInFlight[number] = rest.replacing(with: 0, where: rest .< 0)
            inFlightTotalsExcludingOverduePeers[number] -= entries[slot].inFlightCounts[number]
        }
        for count in report.counts where layout.positionsByBackend.indices.contains(count.backendIndex) {
            let position = layout.positionsByBackend[count.backendIndex]
            let inFlight = Float(min(max(0, count.inFlight), Self.maxInFlightCount))
            if entries[slot].inFlightCounts[position / 8][position % 8] != inFlight { hasChanged = true }
            entries[slot].inFlightCounts[position / 8][position % 8] = inFlight
        }
        if !report.isCountUpdate {
            entries[slot].missedChangeRate += ((hasChanged ? 1 : 0) - entries[slot].missedChangeRate) / 4
        }
        for number in remoteInFlight.indices {
            remoteInFlight[number] += entries[slot].inFlightCounts[number]
            reportedInFlightTotals[number] += entries[slot].inFlightCounts[number]
            inFlightTotalsExcludingOverduePeers[number] += entries[slot].inFlightCounts[number]
        }
        if let rate = report.picksPerSecond, rate >= 0 {
            entries[slot].arrivalRate = Float(min(rate, Self.maxArrivalRate))
        }
        entries[slot].receivedAt = now
        entries[slot].zoneShares = Self.zoneShares(of: entries[slot].inFlightCounts, layout: layout)
    }

    private static func zoneShares(of inFlightCounts: [SIMD8<Float>], layout: BackendSIMDLayout) -> SIMD8<Float> {
        guard layout.tierVectorRanges.count > 1 else { return .one }
        var sums: SIMD8<Float> = .zero
        for (rank, vectors) in layout.tierVectorRanges.enumerated() {
            for number in vectors { sums[rank] += inFlightCounts[number].sum() }
        }
        return sums.sum() > 0 ? sums / sums.sum() : .one / Float(layout.tierVectorRanges.count)
    }

    /// Adds each peer's reported in-flight counts to `remoteInFlight`, decayed by the age of its load report.
    func addDecayedInFlight(to remoteInFlight: inout [SIMD8<Float>], completionRates: [SIMD8<Float>], now: Duration) {
        for entry in entries where !overdueMembers.contains(entry.name) {
            guard let at = entry.receivedAt else { continue }
            let age = Float(max(.zero, now - at) / .seconds(1))
            for number in remoteInFlight.indices {
                remoteInFlight[number] += entry.inFlightCounts[number] * exponential(completionRates[number] * -age)
            }
        }
    }

    /// Returns the latest counts of these members, omitting those without a report.
    func inFlightCounts(of members: Set<String>) -> [[SIMD8<Float>]] {
        members.compactMap { name in
            indicesByName[name].flatMap { entries[$0].inFlightCounts.isEmpty ? nil : entries[$0].inFlightCounts }
        }
    }

    /// Whether any member has reported at or after a time.
    func hasReport(since time: Duration) -> Bool {
        entries.contains { entry in entry.receivedAt.map { $0 >= time } ?? false }
    }

    /// Estimates the requests that peers have sent since their last load reports and that are still in flight, for
    /// each zone rank.
    func estimateUnreportedLoad(meanRequestSeconds: Float, now: Duration) -> SIMD8<Float> {
        guard meanRequestSeconds > 0 else { return .zero }
        var sums: SIMD8<Float> = .zero
        for entry in entries where !overdueMembers.contains(entry.name) {
            guard let at = entry.receivedAt else { continue }
            let age = Float(max(.zero, now - at) / .seconds(1))
            let sent = entry.arrivalRate * meanRequestSeconds * (1 - exponential(-age / meanRequestSeconds))
            sums += sent * entry.zoneShares
        }
        return sums
    }
}
