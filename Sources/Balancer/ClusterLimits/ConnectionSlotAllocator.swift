import Balancing
import Gossip

/// Divides the slots of one `max_connections` limit into member quotas, on the coordinator.
///
/// Far from the limit, all slots are reserved for members in advance. Near the limit, members keep only the slots that
/// they use, and free slots go to the members whose waiters rank first. In both cases a member gets a slot only after
/// its previous holder has confirmed giving it up.
///
/// Members with a slow or broken link use approximate shares instead. The others then divide one such share for their
/// whole group.
final class ConnectionSlotAllocator {
    private final class MemberAllocation {
        let member: LimitCoordinatorMemberSession
        var limitKey: UInt64 = 0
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
        var priority: QueuePriority { QueuePriority(wireValue: claim.priority) }
        /// The position of the member's next request within its priority, on the coordinator's clock.
        var position: Microseconds {
            QueueRank.shift(claim.oldestWaiterArrivalMicroseconds, by: member.link.peerClock.peerToLocalClockOffset)
                + handicap
        }
    }

    private var allocations: [MemberAllocation] = []
    private var reservesSlotsInAdvance: Bool = true
    private var groupShare: ClusterConnectionLimitShare = ClusterConnectionLimitShare()
    /// Until when slots count as scarce, so that none are reserved for members that would be slow to return them.
    private var scarceUntil: Microseconds = 0

    var isEmpty: Bool { allocations.isEmpty }
    var needsHeartbeat: Bool {
        allocations.contains { $0.claim.waitingRequestCount > 0 || $0.claim.isCoordinatorRTTTooHigh }
    }

    func record(_ claim: ConnectionSlotClaim, key: UInt64, of member: LimitCoordinatorMemberSession) {
        let account: MemberAllocation =
            allocations.first { $0.member === member && $0.claim.id == claim.id } ?? addAllocation(for: member)
        (account.claim, account.grant.claimID, account.hasNewClaim) = (claim, claim.id, true)
        account.limitKey = key
        if account.isConfirmed { account.unconfirmedQuota = 0 }
    }

    func remove(_ member: LimitCoordinatorMemberSession) { allocations.removeAll { $0.member === member } }

    /// The keys under which a member has claimed this limit, if it has.
    func keys(of member: LimitCoordinatorMemberSession) -> (limit: UInt64, server: Int)? {
        allocations.first { $0.member === member }.map { ($0.limitKey, $0.claim.serverKey) }
    }

    var allKeys: [(limit: UInt64, server: Int)] { allocations.map { ($0.limitKey, $0.claim.serverKey) } }

    /// Moves the claims for one server to a new allocator.
    func split(server: Int) -> ConnectionSlotAllocator {
        let other: ConnectionSlotAllocator = ConnectionSlotAllocator()
        other.allocations = allocations.filter { $0.claim.serverKey == server }
        allocations.removeAll { $0.claim.serverKey == server }
        return other
    }

    private func addAllocation(for member: LimitCoordinatorMemberSession) -> MemberAllocation {
        remove(member)
        let account = MemberAllocation(member)
        allocations.append(account)
        return account
    }

    /// Recomputes each member's connection quota and queues the changes for sending.
    ///
    /// Reserving slots in advance starts only at a heartbeat, so that a busy limit does not change mode with every request.
    func allocateQuotas(_ context: LimitContext, isHeartbeat: Bool, now: Microseconds) {
        let hasSlowMembers: Bool = allocations.contains { $0.member.isReachable && $0.claim.isCoordinatorRTTTooHigh }
        var active: [MemberAllocation] = []
        for account in allocations {
            var grant: ConnectionSlotGrant = account.grant
            grant.isLimitApproximate = account.claim.isCoordinatorRTTTooHigh
            if account.member.isReachable, !grant.isLimitApproximate {
                active.append(account)
            } else {
                account.targetQuota = 0
                issue(grant, quota: 0, to: account)
            }
        }
        let inUse: Int = active.reduce(0) { $0 + $1.claim.slotsInUse }
        if isHeartbeat { groupShare.recordInFlightCountSentToPeers(inUse) }
        guard let (limit, fullAt) = groupLimit(of: active, context) else { return }
        reservesSlotsInAdvance =
            (reservesSlotsInAdvance || isHeartbeat) && reserveSlots(for: active, limit: limit, now: now)
        if !reservesSlotsInAdvance, inUse + active.count > limit { scarceUntil = now + 10_000_000 }
        let unserved: [MemberAllocation] =
            reservesSlotsInAdvance ? [] : assignSlotsToWaiters(for: active, freeSlots: max(0, limit - inUse))
        var maxSlotsInUse: Int = active.reduce(0) { $0 + $1.maxSlotsInUse }
        for account in active {
            var grant: ConnectionSlotGrant = account.grant
            let isWaiting: Bool = account.claim.waitingRequestCount > 0
            (grant.isLimitApproximate, grant.hasSlowMembers) = (false, hasSlowMembers)
            // Tell only members with queued requests that the connection limit is full. Keep reporting it as full while
            // freed slots go to other members' older requests, since toggling the status would cost two packets per
            // member and request.
            let staysFull: Bool =
                grant.slotsUsedByOthers > 0 && isWaiting && !reservesSlotsInAdvance
                && account.targetQuota == account.claim.slotsInUse
            let isFull: Bool = staysFull || inUse >= fullAt && (isWaiting || grant.slotsUsedByOthers > 0)
            grant.slotsUsedByOthers = isFull ? max(0, account.claim.limit - account.claim.slotsInUse) : 0
            if isWaiting, !reservesSlotsInAdvance, account.targetQuota > 0 {
                setCutoff(of: &grant, for: account, competitor: unserved.first { $0 !== account }, now: now)
            }
            maxSlotsInUse -= account.maxSlotsInUse
            issue(grant, quota: max(0, min(account.targetQuota, limit - maxSlotsInUse)), to: account)
            maxSlotsInUse += account.maxSlotsInUse
        }
    }

    /// Lets a member pass freed slots to those of its requests that rank before the first one waiting elsewhere.
    private func setCutoff(
        of grant: inout ConnectionSlotGrant,
        for account: MemberAllocation,
        competitor: MemberAllocation?,
        now: Microseconds
    ) {
        // Without a competitor, keep a lower priority, so that its requests need no round trip after each higher one.
        let previous: QueuePriority = QueuePriority(wireValue: grant.priority)
        let priority: QueuePriority =
            competitor?.priority ?? (account.priority.isAbove(previous) ? previous : account.priority)
        let next: Microseconds = competitor?.position ?? (account.isNewestFirst ? QueueRank.lastPosition : now)
        let position: Microseconds = QueueRank.shift(
            next + account.member.queueJumpTolerance - account.handicap,
            by: -account.member.link.peerClock.peerToLocalClockOffset
        )
        var cutoff: Microseconds = QueueRank.microseconds(priority, position: max(0, position))
        if account.targetQuota > account.claim.slotsInUse {
            let claimed: Microseconds = account.claim.oldestWaiterArrivalMicroseconds
            cutoff = max(cutoff, QueueRank.microseconds(account.priority, position: claimed))
        }
        grant.priority = QueueRank.priority(of: cutoff).wireValue
        grant.requestArrivalCutoffMicroseconds = QueueRank.position(of: cutoff)
    }

    /// Returns the part of the limit that the members with grants may use, or nil if there are none.
    private func groupLimit(of active: [MemberAllocation], _ context: LimitContext) -> (share: Int, fullAt: Int)? {
        // The highest limit applies, so that a mistake in one node's configuration does not throttle the others.
        guard let limit = active.lazy.map({ $0.claim.limit }).max() else { return nil }
        var others: [ReportedUsage] = context.unreachableMembers.compactMap {
            context.reportedUsage(active[0].limitKey, $0)
        }
        for account in allocations where account.member.isReachable && account.claim.isCoordinatorRTTTooHigh {
            others.append(
                context.reportedUsage(account.limitKey, account.member.identity)
                    ?? ReportedUsage(inFlight: account.claim.slotsInUse, isSaturated: true)
            )
        }
        guard !others.isEmpty else { return (limit, limit) }
        let (share, fullAt): (Int, Int) = groupShare.localLimit(
            clusterLimit: limit,
            peersInFlight: others.reduce(0) { $0 + $1.inFlight },
            saturatedPeers: others.filter(\.isSaturated).map(\.inFlight),
            nodeCount: active.count + others.count,
            groupSize: active.count,
            arePeerCountsKnown: true
        )
        return (max(1, share), max(1, fullAt))
    }

    /// Reserves for each member the slots it needs plus an equal share of the free ones; returns false if too few are
    /// free.
    private func reserveSlots(for accounts: [MemberAllocation], limit: Int, now: Microseconds) -> Bool {
        var activeAllocations: [MemberAllocation] = []
        for account in accounts {
            if now < scarceUntil, account.demand == 0, account.member.isSlowToRespond {
                account.targetQuota = 0
            } else {
                activeAllocations.append(account)
            }
        }
        guard !activeAllocations.isEmpty else { return false }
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
            .sorted {
                ($0.priority.rawValue, $0.position, $0.member.identity) < (
                    $1.priority.rawValue, $1.position, $1.member.identity
                )
            }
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
        } else if grant.priority != previous.priority {
            // Until the member hears of this, it passes its freed slots to the wrong priority.
            priority = .urgent
        } else if allocation.hasNewClaim || grant.slotsUsedByOthers != previous.slotsUsedByOthers {
            priority = .normal
        }
        (allocation.grant, allocation.hasNewClaim) = (grant, false)
        if grant != previous { allocation.member.link.send(grant, forLimit: allocation.limitKey, priority: priority) }
    }
}
