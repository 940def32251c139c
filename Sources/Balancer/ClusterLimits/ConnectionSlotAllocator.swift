import Balancing
import Gossip

/// Divides the slots of one `max_connections` limit into member quotas, on the coordinator.
///
/// Far from the limit, all slots are reserved for members in advance. Near the limit, members keep only the slots that
/// they use, and free slots go to the members whose waiters rank first. In both cases a member gets a slot only after
/// its previous holder has confirmed giving it up.
///
/// A distant member keeps a share of the slots instead (``SlotShares``), and the others divide the rest in this way.
///
/// Unreachable members use approximate shares. The reachable ones then divide one such share for their whole group.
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
        /// The slots that a distant member keeps.
        var share: Int = 0
        var peakDemand: (current: Int, previous: Int) = (0, 0)
        /// When the member's latest request ended, or nil while it has any.
        var idleSince: Microseconds?
        /// Whether the member has a share or, if it is near, whether the shares leave any slots.
        var isHolder: Bool = true
        /// When the member became a holder, or else began to wait for that.
        var placedAt: Microseconds = 0

        init(_ member: LimitCoordinatorMemberSession) { self.member = member }

        var isConfirmed: Bool { claim.lastAppliedGrantSequence == grant.sequenceNumber }
        /// An upper bound on the number of connection slots that the member is using.
        var maxSlotsInUse: Int { max(claim.slotsInUse, claim.slotQuota, unconfirmedQuota) }
        var demand: Int { claim.slotsInUse + claim.waitingRequestCount }
        var isWaiting: Bool { claim.waitingRequestCount > 0 }
        var isDistant: Bool { claim.isCoordinatorRTTTooHigh }
        var recentDemand: Int { max(peakDemand.current, peakDemand.previous) }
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

        func place(turn: Microseconds, now: Microseconds) -> SlotShares.Place {
            guard isWaiting else { return isHolder ? .idleHolder : .idle }
            if isHolder { return now - placedAt < turn ? .newHolder : .busyHolder }
            return claim.oldestWaiterArrivalMicroseconds == LimitTiming.lastInLine
                ? .wantsMore : .waiting(since: placedAt)
        }
    }

    private var allocations: [MemberAllocation] = []
    private var reservesSlotsInAdvance: Bool = true
    private var groupShare: ClusterConnectionLimitShare = ClusterConnectionLimitShare()
    /// Until when slots count as scarce, so that none are reserved for members that would be slow to return them.
    private var scarceUntil: Microseconds = 0
    private var demandPeriodEnd: Microseconds = 0

    var isEmpty: Bool { allocations.isEmpty }
    var needsHeartbeat: Bool {
        allocations.contains { $0.isWaiting || $0.isDistant }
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
        for account in allocations where !account.member.isReachable {
            (account.targetQuota, account.share) = (0, 0)
            issue(account.grant, quota: 0, to: account)
        }

        let active: [MemberAllocation] = allocations.filter { $0.member.isReachable }
        let inUse: Int = active.reduce(0) { $0 + $1.claim.slotsInUse }
        if isHeartbeat { groupShare.recordInFlightCountSentToPeers(inUse) }
        guard let (limit, fullAt) = groupLimit(of: active, context) else { return }

        // The near members divide the slots that the shares leave.
        let shared: Int = assignShares(to: active, limit: limit, now: now)
        let near: [MemberAllocation] = active.filter { !$0.isDistant }
        let freeSlots: Int = limit - shared - near.reduce(0) { $0 + $1.claim.slotsInUse }
        reservesSlotsInAdvance =
            (reservesSlotsInAdvance || isHeartbeat) && reserveSlots(for: near, limit: limit - shared, now: now)
        if !reservesSlotsInAdvance, freeSlots < near.count { scarceUntil = now + 10_000_000 }
        let unserved: [MemberAllocation] =
            reservesSlotsInAdvance ? [] : assignSlotsToWaiters(for: near, freeSlots: freeSlots)

        let isExhausted: Bool = shared > 0 ? freeSlots <= 0 : inUse >= fullAt
        let isContested: Bool = active.count { $0.recentDemand > 0 } >= limit
        var maxSlotsInUse: Int = active.reduce(0) { $0 + $1.maxSlotsInUse }
        for account in active {
            var grant: ConnectionSlotGrant = account.grant
            let isBlocked: Bool = isBlocked(account, isExhausted: isExhausted)
            grant.access = isContested && !account.isHolder ? .taken : isBlocked && shared > 0 ? .slow : .open

            // Idle slots in another member's share are worth waiting for, so they do not make the limit full.
            let isFull: Bool = isBlocked && (shared == 0 || inUse >= fullAt)
            let own: Int = account.isDistant ? account.share : account.claim.slotsInUse
            grant.slotsUsedByOthers = isFull ? max(0, account.claim.limit - own) : 0

            if account.isWaiting, !account.isDistant, !reservesSlotsInAdvance, account.targetQuota > 0 {
                setCutoff(of: &grant, for: account, competitor: unserved.first { $0 !== account }, now: now)
            }

            maxSlotsInUse -= account.maxSlotsInUse
            issue(grant, quota: max(0, min(account.targetQuota, limit - maxSlotsInUse)), to: account)
            maxSlotsInUse += account.maxSlotsInUse
        }
    }

    /// Whether to tell a member that there is no slot beyond its quota for now.
    ///
    /// A near member is told only if it has queued requests. That lasts while freed slots go to other members' older
    /// requests, since toggling the status would cost two packets per member and request.
    private func isBlocked(_ account: MemberAllocation, isExhausted: Bool) -> Bool {
        if account.isDistant { return account.share > 0 || account.demand > 0 }

        let wasBlocked: Bool = account.grant.slotsUsedByOthers > 0 || account.grant.access != .open
        let isPassedOver: Bool =
            account.isWaiting && !reservesSlotsInAdvance && account.targetQuota <= account.claim.slotsInUse
        return wasBlocked && isPassedOver || isExhausted && (account.isWaiting || wasBlocked)
    }

    /// Updates the shares of distant members from all members' recent demand, and returns their sum.
    private func assignShares(to accounts: [MemberAllocation], limit: Int, now: Microseconds) -> Int {
        let patience: Microseconds = accounts.reduce(0) { max($0, $1.member.link.patience) }
        updateRecentDemand(of: accounts, patience: patience, now: now)
        guard accounts.contains(where: { $0.isDistant || $0.share > 0 || !$0.isHolder }) else { return 0 }

        // A turn is long enough that a slot spends most of its time in use, not on its way to the next member.
        let turn: Microseconds = 2 * patience
        let claimants: [SlotShares.Claimant] = accounts.map {
            SlotShares.Claimant(
                demand: $0.recentDemand,
                isDistant: $0.isDistant,
                place: $0.place(turn: turn, now: now),
                tieBreaker: XXH64.hash($0.member.identity.name, seed: $0.limitKey)
            )
        }
        let shares: [Int] = SlotShares.divide(limit, among: claimants)
        let shared: Int = shares.reduce(0, +)

        for (account, share) in zip(accounts, shares) {
            let isHolder: Bool = account.isDistant ? share > 0 : shared < limit
            let keepsPlace: Bool = isHolder == account.isHolder && (isHolder || account.isWaiting)
            if !keepsPlace { account.placedAt = now }
            if account.isDistant || account.share > 0 { account.targetQuota = share }
            (account.share, account.isHolder) = (share, isHolder)
        }
        return shared
    }

    /// Records each member's peak demand, and forgets that of an idle member while others are waiting.
    private func updateRecentDemand(of accounts: [MemberAllocation], patience: Microseconds, now: Microseconds) {
        if now >= demandPeriodEnd {
            let isConsecutive: Bool = now < demandPeriodEnd + LimitTiming.demandPeriod
            for account in allocations { account.peakDemand = (0, isConsecutive ? account.peakDemand.current : 0) }
            demandPeriodEnd = now + LimitTiming.demandPeriod
        }

        let hasWaiters: Bool = accounts.contains(where: \.isWaiting)
        for account in accounts {
            account.peakDemand.current = max(account.peakDemand.current, min(account.demand, account.claim.limit))
            account.idleSince = account.demand > 0 ? nil : account.idleSince ?? now
            if hasWaiters, let idleSince = account.idleSince, now - idleSince > patience { account.peakDemand = (0, 0) }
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

    /// Returns the part of the limit that the reachable members may use, or nil if there are none.
    private func groupLimit(of active: [MemberAllocation], _ context: LimitContext) -> (share: Int, fullAt: Int)? {
        // The highest limit applies, so that a mistake in one node's configuration does not throttle the others.
        guard let limit = active.lazy.map({ $0.claim.limit }).max() else { return nil }
        let others: [ReportedUsage] = context.unreachableMembers.compactMap {
            context.reportedUsage(active[0].limitKey, $0)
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
        // Slots beyond the limit go back as their requests end, first from the members that hold the most.
        var excess: Int = -freeSlots
        if excess > 0 {
            for account in activeAllocations.sorted(by: { $0.targetQuota > $1.targetQuota }) {
                let returned: Int = min(excess, account.targetQuota)
                account.targetQuota -= returned
                excess -= returned
            }
        }

        var freeSlots: Int = max(0, freeSlots)
        let waiting: [MemberAllocation] = activeAllocations.filter(\.isWaiting)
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
        let isReserved: Bool = reservesSlotsInAdvance || allocation.isDistant
        var priority: CoordinatorLink<ConnectionSlotGrant>.Priority = .low
        if quota != (allocation.isConfirmed ? allocation.claim.slotQuota : previous.slotQuota)
            || previous.mayKeepIdleSlots != isReserved
            || previous.sequenceNumber == 0
        {
            (grant.sequenceNumber, grant.slotQuota, grant.mayKeepIdleSlots) = (
                previous.sequenceNumber + 1, quota, isReserved
            )
            allocation.unconfirmedQuota = max(allocation.unconfirmedQuota, quota)
            priority = .urgent
        } else if grant.priority != previous.priority {
            // Until the member hears of this, it passes its freed slots to the wrong priority.
            priority = .urgent
        } else if allocation.hasNewClaim || grant.slotsUsedByOthers != previous.slotsUsedByOthers
            || grant.access != previous.access
        {
            priority = .normal
        }
        (allocation.grant, allocation.hasNewClaim) = (grant, false)
        if grant != previous { allocation.member.link.send(grant, forLimit: allocation.limitKey, priority: priority) }
    }
}
