package import Balancing
import Gossip

/// This node's state for the `max_connections` of one backend or pool.
///
/// It derives the local quota from the coordinator's grants, and reports local usage as claims.
package final class LocalConnectionLimit {
    package let limitKey: UInt64
    package let slots: ConnectionSlotQuota
    package var maxConnections: Int
    /// The number of requests queued for a connection slot, and the ``QueueRank`` of the first one that this limit
    /// could admit.
    package var queuedRequests: (count: Int, firstRank: Microseconds)?
    /// The mean duration of the pool's requests, or 0 if it is unknown.
    package var meanRequestDuration: Microseconds = 0
    /// The same over a longer time, which is known at lower request rates too.
    package var smoothedRequestDuration: Microseconds = 0
    /// Whether the connection limit was removed from the configuration.
    ///
    /// It stays registered with the coordinator until its last request ends.
    package var isRemovedFromConfiguration: Bool = false
    var slotClaimID: Int = 0
    var serverKey: Int = 0
    private var grant = ConnectionSlotGrant()
    private var slotQuota: Int = 0
    private var lastClaim = ConnectionSlotClaim()

    /// Whether this node or the coordinator stalls too much for requests of this duration to wait for grants.
    private var isStalling: Bool = false

    init(limitKey: UInt64, slots: ConnectionSlotQuota, maxConnections: Int) {
        (self.limitKey, self.slots, self.maxConnections) = (limitKey, slots, maxConnections)
    }

    /// Whether the connection limit is only approximately enforced, because a member's latency to the coordinator is
    /// too high.
    package var isEnforcedApproximately: Bool { grant.isLimitApproximate || grant.hasSlowMembers }

    /// Whether all connection slots of this limit are known to be in use across the cluster.
    package var isFull: Bool { slots.inUse + grant.slotsUsedByOthers >= maxConnections }

    func apply(_ newGrant: ConnectionSlotGrant) {
        guard newGrant.claimID == slotClaimID else { return }
        if newGrant.sequenceNumber > grant.sequenceNumber { slotQuota = newGrant.slotQuota }
        grant = newGrant
    }

    /// Resets what was last exchanged with the coordinator, because a new coordinator session knows nothing about this
    /// connection limit.
    func resetForNewCoordinatorSession() {
        (grant.sequenceNumber, grant.slotsUsedByOthers, lastClaim) = (0, 0, ConnectionSlotClaim())
    }

    func dropSlotQuota() { (slotQuota, grant.mayKeepIdleSlots) = (0, false) }

    /// The mean wait for stalls above which exactness costs too much, because slots are idle for as long when they move.
    var tolerableStallWait: Microseconds {
        smoothedRequestDuration > 0 ? max(LimitTiming.harmlessStallWait, smoothedRequestDuration / 20) : .max
    }

    /// Decides with hysteresis whether stalls rule out grants, and returns whether that has changed.
    func updateStalling(_ stalls: StallMeter) -> Bool {
        let wait: Microseconds = isStalling ? 2 * stalls.meanWait : stalls.recurringWait
        return exchange(&isStalling, with: wait > tolerableStallWait) != isStalling
    }

    /// Sends the last claim again, only to have it acknowledged.
    func repeatClaim(over link: inout CoordinatorLink<ConnectionSlotClaim>) {
        link.send(lastClaim, forLimit: limitKey, priority: .urgent)
    }

    /// Publishes this node's connection quota to the event loops, and reports its usage to the coordinator if needed.
    func publishQuotaAndReportUsage(isEnforced: Bool, over link: inout CoordinatorLink<ConnectionSlotClaim>) {
        var claim = ConnectionSlotClaim()
        claim.serverKey = serverKey
        if isEnforced, !grant.isLimitApproximate {
            let cutoff: Microseconds = rankCutoff
            let hasEligibleWaiter: Bool = queuedRequests.map { $0.firstRank <= cutoff } ?? false
            if !grant.mayKeepIdleSlots, !hasEligibleWaiter { slotQuota = min(slotQuota, slots.inUse) }
            let selectionLimit: Int = max(0, maxConnections - grant.slotsUsedByOthers)
            claim.slotsInUse = slots.enforce(
                quota: slotQuota,
                rankCutoff: grant.mayKeepIdleSlots ? .max : cutoff,
                inFlightLimits: selectionLimit...selectionLimit
            )
            if let (count, rank) = queuedRequests {
                claim.waitingRequestCount = min(count, maxConnections)
                claim.oldestWaiterArrivalMicroseconds = QueueRank.position(of: rank)
                claim.priority = QueueRank.priority(of: rank).wireValue
            }
        } else {
            slots.stopEnforcingQuota(minLocalLimit: 1)
            claim.slotsInUse = slots.inUse
        }
        (claim.id, claim.limit, claim.slotQuota, claim.lastAppliedGrantSequence) = (
            slotClaimID, maxConnections, slotQuota, grant.sequenceNumber
        )
        claim.isCoordinatorRTTTooHigh =
            isStalling
            || isCoordinatorLinkTooSlow(
                roundTrip: link.peerClock.roundTrip,
                packetInterval: link.packetRateLimiter.tokenRefillInterval
            )
        // Do not report usage changes while at most half of the reserved quota is in use, since they do not affect the
        // allocation.
        if grant.mayKeepIdleSlots, max(claim.slotsInUse, lastClaim.slotsInUse) * 2 <= slotQuota {
            claim.slotsInUse = lastClaim.slotsInUse
        }
        guard claim != lastClaim else { return }
        // Acknowledging a larger quota is not urgent: queued requests are about to take the new connection slots, which
        // triggers another update to the coordinator.
        link.send(claim, forLimit: limitKey, priority: claim.slotQuota > lastClaim.slotQuota ? .low : .urgent)
        lastClaim = claim
    }

    /// The highest ``QueueRank`` that may use the granted slots.
    private var rankCutoff: Microseconds {
        QueueRank.microseconds(
            QueuePriority(wireValue: grant.priority),
            position: grant.requestArrivalCutoffMicroseconds
        )
    }

    /// Whether the round trip to the coordinator exceeds a tenth of the time that a request holds a slot, with
    /// hysteresis.
    private func isCoordinatorLinkTooSlow(roundTrip: Microseconds, packetInterval: Microseconds) -> Bool {
        // Moving a connection slot between nodes takes four packets. In a large cluster, the packet rate limit delays
        // them more than network latency does.
        let roundTrip: Microseconds = max(
            lastClaim.isCoordinatorRTTTooHigh ? roundTrip * 3 / 2 : roundTrip,
            4 * packetInterval
        )
        return meanRequestDuration > 0 && roundTrip > max(LimitTiming.fastRoundTrip, meanRequestDuration / 10)
    }
}
