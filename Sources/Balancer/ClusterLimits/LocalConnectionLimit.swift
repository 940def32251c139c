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
    var request: SlotRequest = SlotRequest()
    var slotClaimID: Int = 0
    var serverKey: Int = 0
    private var grant = ConnectionSlotGrant()
    private var slotQuota: Int = 0
    private var lastClaim = ConnectionSlotClaim()

    init(limitKey: UInt64, slots: ConnectionSlotQuota, maxConnections: Int) {
        (self.limitKey, self.slots, self.maxConnections) = (limitKey, slots, maxConnections)
    }

    /// Whether the coordinator leaves a distant member to its approximate share.
    package var isEnforcedApproximately: Bool { grant.isLimitApproximate || grant.hasSlowMembers }

    /// Whether all connection slots of this limit are known to be in use across the cluster.
    package var isFull: Bool { slots.inUse + grant.slotsUsedByOthers >= maxConnections }

    /// The slots that this node holds, counting one if it can get them without taking another member's last.
    var heldSlots: Int { access == .taken ? 0 : max(1, slotQuota) }

    var access: ConnectionSlotGrant.Access { grant.access }

    func apply(_ newGrant: ConnectionSlotGrant) {
        guard newGrant.claimID == slotClaimID else { return }
        if newGrant.sequenceNumber > grant.sequenceNumber { slotQuota = newGrant.slotQuota }
        grant = newGrant
    }

    /// Resets what was last exchanged with the coordinator, because a new coordinator session knows nothing about this
    /// connection limit.
    func resetForNewCoordinatorSession() {
        (grant.sequenceNumber, grant.slotsUsedByOthers, lastClaim) = (0, 0, ConnectionSlotClaim())
        grant.access = .open
    }

    func dropSlotQuota() { (slotQuota, grant.mayKeepIdleSlots) = (0, false) }

    /// Publishes this node's connection quota to the event loops, and reports its usage to the coordinator if needed.
    func publishQuotaAndReportUsage(isEnforced: Bool, over link: inout CoordinatorLink<ConnectionSlotClaim>) {
        var claim = ConnectionSlotClaim()
        claim.serverKey = serverKey
        if isEnforced, !grant.isLimitApproximate {
            let cutoff: Microseconds = rankCutoff
            let hasEligibleWaiter: Bool = queuedRequests.map { $0.firstRank <= cutoff } ?? false
            if !grant.mayKeepIdleSlots, !hasEligibleWaiter { slotQuota = min(slotQuota, slots.inUse) }
            let room: Int = max(0, maxConnections - grant.slotsUsedByOthers)
            let share: Int = grant.access == .open ? room : min(slotQuota, room)
            claim.slotsInUse = slots.enforce(
                quota: slotQuota,
                rankCutoff: grant.mayKeepIdleSlots ? .max : cutoff,
                inFlightLimits: share...(request.isOverloaded ? share : room)
            )

            let urgency: SlotRequest.Urgency = access == .taken ? request.urgency : .normal
            if let (count, rank) = queuedRequests, urgency != .withheld {
                claim.waitingRequestCount = min(count, maxConnections)
                claim.oldestWaiterArrivalMicroseconds =
                    urgency == .low ? LimitTiming.lastInLine : QueueRank.position(of: rank)
                claim.priority = QueueRank.priority(of: rank).wireValue
            }
        } else {
            slots.stopEnforcingQuota(minLocalLimit: 1)
            claim.slotsInUse = slots.inUse
        }
        (claim.id, claim.limit, claim.slotQuota, claim.lastAppliedGrantSequence) = (
            slotClaimID, maxConnections, slotQuota, grant.sequenceNumber
        )
        claim.isCoordinatorRTTTooHigh = isDistant(over: link)

        // Usage of up to half of the reserved quota matters only to a share, which follows it slowly.
        var previous: ConnectionSlotClaim = lastClaim
        if grant.mayKeepIdleSlots, max(claim.slotsInUse, lastClaim.slotsInUse) * 2 <= slotQuota {
            if grant.access != .open {
                previous.slotsInUse = claim.slotsInUse
            } else {
                claim.slotsInUse = lastClaim.slotsInUse
            }
        }
        guard claim != lastClaim else { return }

        // Acknowledging a larger quota is not urgent: queued requests are about to take the new connection slots, which
        // triggers another update to the coordinator.
        let isUrgent: Bool = claim != previous && claim.slotQuota <= lastClaim.slotQuota
        link.send(claim, forLimit: limitKey, priority: isUrgent ? .urgent : .low)
        lastClaim = claim
    }

    /// The highest ``QueueRank`` that may use the granted slots.
    private var rankCutoff: Microseconds {
        QueueRank.microseconds(
            QueuePriority(wireValue: grant.priority),
            position: grant.requestArrivalCutoffMicroseconds
        )
    }

    /// Whether the coordinator's responses take over a tenth of the time that a request holds a slot, with hysteresis.
    private func isDistant(over link: CoordinatorLink<ConnectionSlotClaim>) -> Bool {
        func isTooLong(_ delay: Microseconds, for duration: Microseconds) -> Bool {
            duration > 0 && delay > max(LimitTiming.fastRoundTrip, duration / 10)
        }

        // Moving a connection slot between nodes takes four packets. In a large cluster, the packet rate limit delays
        // them more than network latency does.
        let factor: Double = lastClaim.isCoordinatorRTTTooHigh ? 1.5 : 1
        let roundTrip: Microseconds = max(
            Int(Double(link.peerClock.roundTrip) * factor),
            4 * link.packetRateLimiter.tokenRefillInterval
        )
        return isTooLong(roundTrip, for: meanRequestDuration)
            || isTooLong(Int(link.lateness * factor), for: smoothedRequestDuration)
    }
}
