/// One node's share of a cluster-wide `max_connections`: its reported count plus an equal part of the free slots.
///
///     limit = reported + ceil((max - others - reported) / N)
///
/// This is the fallback for when no ``ConnectionSlotQuota`` is enforced.
///
/// The limit is approximate, since nodes take free slots without asking each other. Nodes that take the last slots at
/// the same time may together exceed `max`. Shares are rounded up so that the last slots are usable, which allows an
/// overshoot of at most N - 1. A backend with `max_connections` 1 and a free slot thus gets up to N concurrent
/// exchanges, and a full one gets no more. Conversely, a node may exhaust its share while others have not. Each report
/// then gives it part of the remainder.
///
/// `reported` is the lower of the last two reports, since nodes report at different times. Combining its newest count
/// with older peer reports would let a node take a second share of slots that peers are still claiming, and overshoot
/// `max` by up to half.
///
/// A busy node would keep its slots forever, so it also leaves room for *saturated* peers, which have run out of slots.
///
/// Measured with load that starts and ends on all nodes at once, reports every 100 ms, and a `max` of 10 and of 100: 3
/// nodes overshot by at most 2 and by 0.1 to 0.3 on average, and 10 nodes by at most 9 and by 0.3 to 0.6. With 10 % of
/// reports lost, the overshoot was up to 20 of 100.
package struct ClusterConnectionLimitShare: Sendable {
    /// The last two in-flight counts that this node reported to its peers for the backend.
    private var inFlightCountsSentToPeers: (last: Int, before: Int) = (0, 0)

    package init() {}

    /// Records the in-flight count that this node reported to its peers.
    package mutating func recordInFlightCountSentToPeers(_ inFlight: Int) {
        inFlightCountsSentToPeers = (inFlight, inFlightCountsSentToPeers.last)
    }

    /// Returns the in-flight count that this node may reach now, and the count at which waiting for a larger share is futile.
    ///
    /// - Parameters:
    ///   - limit: The cluster-wide limit.
    ///   - peersInFlight: The sum of the peers' last reported counts.
    ///   - saturatedPeers: The counts of the saturated ones among them.
    ///   - nodeCount: The number of live nodes that accept new work, including this one.
    ///   - groupSize: The number of those nodes that use this share together.
    ///   - arePeerCountsKnown: If false, each node gets an equal share.
    /// - Returns: Two counts of at least 0, of which `share` is not the greater.
    package func localLimit(
        clusterLimit limit: Int,
        peersInFlight: Int,
        saturatedPeers: [Int] = [],
        nodeCount: Int,
        groupSize: Int = 1,
        arePeerCountsKnown: Bool
    ) -> (share: Int, fullAt: Int) {
        // Draining members are not included in `nodeCount`, but their in-flight requests still count towards the limit.
        let available: Int = max(0, limit - peersInFlight)
        guard nodeCount > 1 else { return (available, available) }
        func part(of slots: Int) -> Int { (slots * groupSize + nodeCount - 1) / nodeCount }
        guard arePeerCountsKnown else { return (part(of: limit), part(of: limit)) }
        let fair: Int = max(limit / nodeCount, saturatedPeers.reduce(available, +) / (saturatedPeers.count + groupSize))
        // The room for a peer doubles as it is used, so that a peer with few requests leaves few slots idle.
        let reserved: Int = saturatedPeers.reduce(0) { $0 + max(0, min(fair - $1, $1 + 2)) }
        let fullAt: Int = min(available, max(fair * groupSize, available - reserved))
        let own: Int = min(inFlightCountsSentToPeers.last, inFlightCountsSentToPeers.before)
        return (min(fullAt, own + part(of: max(0, available - own))), fullAt)
    }
}
