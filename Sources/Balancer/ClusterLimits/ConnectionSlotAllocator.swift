import Balancing
import Gossip

/// Divides the slots of one `max_connections` limit into member quotas, on the coordinator.
///
/// Far from the limit, all slots are reserved for members in advance. Near the limit, members keep only the slots that
/// they use, and free slots go to the members with the oldest waiters. In both cases a member gets a slot only after
/// its previous holder has confirmed giving it up.
final class ConnectionSlotAllocator {
    private final class MemberAllocation {
        let member: LimitCoordinatorMemberSession
        var claim = ConnectionSlotClaim()
        var grant = ConnectionSlotGrant()
        /// The largest connection quota granted to the member but not yet acknowledged by it.
        var unconfirmedQuota: Int = 0
        /// The number of connection slots that the coordinator plans to grant the member.
        var targetQuota: Int = 0
        var hasNewClaim: Bool = true

        init(_ member: LimitCoordinatorMemberSession) { self.member = member }

        var isConfirmed: Bool { claim.lastAppliedGrantSequence == grant.sequenceNumber }
        /// An upper bound on the number of connection slots that the member is using.
        var maxSlotsInUse: Int { max(claim.slotsInUse, claim.slotQuota, unconfirmedQuota) }
        var demand: Int { claim.slotsInUse + claim.waitingRequestCount }
        var isNewestFirst: Bool { QueueRank.isNewestFirst(claim.oldestWaiterArrivalMicroseconds) }
        /// How much older the member's requests count in newest-first order, because of the slots that it holds.
        ///
        /// Otherwise a busy member would always have the newest request, and keep every slot.
        var handicap: Microseconds {
            isNewestFirst
                ? Int(4 * Double(member.queueJumpTolerance) * min(1, Double(claim.slotsInUse) / Double(claim.limit)))
                : 0
        }
        /// The ``QueueRank`` of the member's next request, on the coordinator's clock.
        var rank: Microseconds {
            QueueRank.shift(claim.oldestWaiterArrivalMicroseconds, by: member.link.peerClock.peerToLocalClockOffset)
                + handicap
        }
    }

    private let limitKey: UInt64
    private var allocations: [MemberAllocation] = []
    private var reservesSlotsInAdvance: Bool = true

    init(limitKey: UInt64) { self.limitKey = limitKey }

    var isEmpty: Bool { allocations.isEmpty }
    var hasWaiters: Bool { allocations.contains { $0.claim.waitingRequestCount > 0 } }

    func record(_ claim: ConnectionSlotClaim, of member: LimitCoordinatorMemberSession) {
        guard claim.limit > 0 else { return remove(member) }
        let account: MemberAllocation =
            allocations.first { $0.member === member && $0.claim.id == claim.id } ?? addAllocation(for: member)
        (account.claim, account.grant.claimID, account.hasNewClaim) = (claim, claim.id, true)
        if account.isConfirmed { account.unconfirmedQuota = 0 }
    }

    func remove(_ member: LimitCoordinatorMemberSession) { allocations.removeAll { $0.member === member } }

    private func addAllocation(for member: LimitCoordinatorMemberSession) -> MemberAllocation {
        remove(member)
        let account = MemberAllocation(member)
        allocations.append(account)
        return account
    }

    /// Recomputes each member's connection quota and queues the changes for sending.
    ///
    /// `mayStartReserving` allows a switch to granting slots in advance. It is true only once per heartbeat, so that a
    /// busy limit does not change mode with every request.
    func allocateQuotas(mayStartReservingInAdvance mayStartReserving: Bool, now: Microseconds) {
        for account in allocations where !account.member.isReachable {
            account.targetQuota = 0
            issue(account.grant, quota: 0, to: account)
        }
        let active: [MemberAllocation] = allocations.filter { $0.member.isReachable }
        // The highest limit applies, so that a mistake in one node's configuration does not throttle the others.
        guard let limit = active.lazy.map({ $0.claim.limit }).max() else { return }
        reservesSlotsInAdvance =
            (reservesSlotsInAdvance || mayStartReserving) && reserveSlots(for: active, limit: limit)
        let inUse: Int = active.reduce(0) { $0 + $1.claim.slotsInUse }
        let unserved: [MemberAllocation] =
            reservesSlotsInAdvance ? [] : assignSlotsToWaiters(for: active, freeSlots: max(0, limit - inUse))
        let isApproximate: Bool = active.contains { $0.claim.isCoordinatorRTTTooHigh }
        var maxSlotsInUse: Int = active.reduce(0) { $0 + $1.maxSlotsInUse }
        for account in active {
            var grant: ConnectionSlotGrant = account.grant
            let isWaiting: Bool = account.claim.waitingRequestCount > 0
            grant.isLimitApproximate = isApproximate
            // Tell only members with queued requests that the connection limit is full. Keep reporting it as full while
            // freed slots go to other members' older requests, since toggling the status would cost two packets per
            // member and request.
            let staysFull: Bool =
                grant.slotsUsedByOthers > 0 && isWaiting && !reservesSlotsInAdvance
                && account.targetQuota == account.claim.slotsInUse
            let isFull: Bool = staysFull || inUse >= limit && (isWaiting || grant.slotsUsedByOthers > 0)
            grant.slotsUsedByOthers = isFull ? max(0, account.claim.limit - account.claim.slotsInUse) : 0
            if isWaiting, !reservesSlotsInAdvance, account.targetQuota > 0 {
                let competitor: Microseconds =
                    unserved.first { $0 !== account }?.rank ?? (account.isNewestFirst ? QueueRank.last : now)
                let cutoff: Microseconds = competitor + account.member.queueJumpTolerance - account.handicap
                grant.requestArrivalCutoffMicroseconds = max(
                    0,
                    QueueRank.shift(cutoff, by: -account.member.link.peerClock.peerToLocalClockOffset)
                )
                if account.targetQuota > account.claim.slotsInUse {
                    grant.requestArrivalCutoffMicroseconds = max(
                        grant.requestArrivalCutoffMicroseconds,
                        account.claim.oldestWaiterArrivalMicroseconds
                    )
                }
            }
            maxSlotsInUse -= account.maxSlotsInUse
            issue(grant, quota: max(0, min(account.targetQuota, limit - maxSlotsInUse)), to: account)
            maxSlotsInUse += account.maxSlotsInUse
        }
    }

    /// Reserves for each member the slots it needs plus an equal share of the free ones; returns false if too few are
    /// free.
    private func reserveSlots(for activeAllocations: [MemberAllocation], limit: Int) -> Bool {
        let spare: Int = (limit - activeAllocations.reduce(0) { $0 + $1.demand }) / activeAllocations.count
        guard spare > 0 else { return false }
        let unassigned: Int = limit - activeAllocations.reduce(0) { $0 + $1.targetQuota }
        let isAdequate: Bool = activeAllocations.allSatisfy { $0.demand * 4 < $0.targetQuota * 3 }
        if !reservesSlotsInAdvance || !isAdequate || !(0..<activeAllocations.count).contains(unassigned) {
            for account in activeAllocations { account.targetQuota = account.demand + spare }
        }
        return true
    }

    /// Assigns free connection slots by rank, and returns the members that still have queued requests, in order.
    private func assignSlotsToWaiters(for activeAllocations: [MemberAllocation], freeSlots: Int) -> [MemberAllocation] {
        for account in activeAllocations { account.targetQuota = account.claim.slotsInUse }
        var freeSlots: Int = freeSlots
        let waiting: [MemberAllocation] = activeAllocations.filter { $0.claim.waitingRequestCount > 0 }
            .sorted { ($0.rank, $0.member.identity) < ($1.rank, $1.member.identity) }
        return waiting.filter { account in
            let wanted: Int = max(0, min(account.demand, account.claim.limit) - account.claim.slotsInUse)
            let offered: Int = min(freeSlots, wanted)
            account.targetQuota += offered
            freeSlots -= offered
            return offered < wanted
        }
    }

    private func issue(_ grant: ConnectionSlotGrant, quota: Int, to allocation: MemberAllocation) {
        var grant: ConnectionSlotGrant = grant
        let previous: ConnectionSlotGrant = allocation.grant
        var priority: CoordinatorLink<ConnectionSlotGrant>.Priority = .low
        if quota != (allocation.isConfirmed ? allocation.claim.slotQuota : previous.slotQuota)
            || previous.mayKeepIdleSlots != reservesSlotsInAdvance
            || previous.sequenceNumber == 0
        {
            (grant.sequenceNumber, grant.slotQuota, grant.mayKeepIdleSlots) = (
                previous.sequenceNumber + 1, quota, reservesSlotsInAdvance
            )
            allocation.unconfirmedQuota = max(allocation.unconfirmedQuota, quota)
            priority = .urgent
        } else if allocation.hasNewClaim || grant.slotsUsedByOthers != previous.slotsUsedByOthers {
            priority = .normal
        }
        (allocation.grant, allocation.hasNewClaim) = (grant, false)
        if grant != previous { allocation.member.link.send(grant, forLimit: limitKey, priority: priority) }
    }
}
