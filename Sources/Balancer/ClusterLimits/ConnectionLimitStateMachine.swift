package import Balancing
package import Gossip

/// One node's side of the protocol that keeps `max_connections` exact across a cluster.
///
/// The machine performs no I/O and is used from one thread. After each input, and at ``nextSendDeadline``, its owner calls
/// ``sendHeartbeatsIfDue(now:)`` and ``takeOutput(now:)``. See `docs/development/limits.md`.
package final class ConnectionLimitStateMachine {
    package struct Output {
        package var packets: [(message: DataPlanePeerMessage, recipient: MemberIdentity)] = []
        /// The keys of the connection limits whose queued requests should retry acquiring a slot.
        package var changedLimitKeys: Set<UInt64> = []
    }

    /// The member that grants connection slots, or nil if this node is alone or the cluster cannot enforce exact
    /// limits.
    package private(set) var coordinatorIdentity: MemberIdentity?
    /// The reason why this node enforces all connection limits only approximately; nil if there is none.
    package private(set) var approximateLimitReason: InexactConnectionLimitReason?
    package let context: LimitContext = LimitContext()
    private var localIdentity: MemberIdentity?
    private var membershipHash: Int = 0
    private var memberCount: Int = 1
    /// The coordinator of the cluster's connection limits if it runs on this node, otherwise nil.
    private var coordinator: ConnectionLimitCoordinator?
    private var coordinatorLink = CoordinatorLink<ConnectionSlotClaim>(packetInterval: 0, now: 0)
    private var memberSessionID: Int = 0
    private var coordinatorSessionID: Int = 0
    private var unreachableMemberCount: Int = 0
    private var limitsByKey: [UInt64: LocalConnectionLimit] = [:]
    private var keysBySlots: [ConnectionSlotQuota: UInt64] = [:]
    private var lastSlotClaimID: Int = 0
    private var nextHeartbeatAt: Microseconds = 0
    private var output = Output()

    package init() {}

    /// When the next packet or heartbeat is due.
    package var nextSendDeadline: Microseconds {
        coordinatorIdentity == nil
            ? .max
            : min(
                nextHeartbeatAt,
                coordinatorLink.nextPacketDeadline,
                coordinator?.nextPacketAt ?? .max
            )
    }

    /// The longest round-trip time that this node has measured to a member.
    package var roundTripTime: Microseconds { coordinator?.longestRoundTrip ?? coordinatorLink.peerClock.roundTrip }

    /// Whether limits are about to depend on load reports that must take a detour.
    package func needsRelay(now: Microseconds) -> Bool {
        coordinatorIdentity != nil && !limitsByKey.isEmpty
            && (coordinator?.hasFalteringLink(now: now) ?? coordinatorLink.isFaltering(now: now))
    }

    // MARK: Limits

    /// Starts enforcing a cluster-wide connection limit, or changes its value.
    ///
    /// Limits with the same nonzero `server` are one limit, even while members have different keys for it.
    package func setLimit(maxConnections: Int, key: UInt64, server: Int = 0, slots: ConnectionSlotQuota)
        -> LocalConnectionLimit
    {
        let limit: LocalConnectionLimit =
            limitsByKey[key].flatMap { $0.slots == slots && $0.serverKey == server ? $0 : nil }
            ?? LocalConnectionLimit(limitKey: key, slots: slots, maxConnections: maxConnections)
        if limit.slotClaimID == 0 {
            lastSlotClaimID += 1
            (limit.slotClaimID, limit.serverKey) = (lastSlotClaimID, server)
        }
        if let replaced = limitsByKey[key], replaced.slots != slots { keysBySlots[replaced.slots] = nil }
        (limit.maxConnections, limit.isRemovedFromConfiguration, limitsByKey[key]) = (maxConnections, false, limit)
        reportUsageToCoordinator(of: limit)
        // A renamed backend keeps its slots, which only the new limit may control.
        if let former = keysBySlots.updateValue(key, forKey: slots), former != key, limitsByKey[former]?.slots == slots
        {
            withdrawClaim(key: former)
        }
        return limit
    }

    /// Stops enforcing a connection limit and returns this node's slots to the coordinator.
    package func removeLimit(key: UInt64) {
        guard let limit = limitsByKey[key] else { return }
        limit.slots.stopEnforcingQuota()
        keysBySlots[limit.slots] = nil
        withdrawClaim(key: key)
    }

    /// Stops enforcing any limit on these slots, under whichever key it was set.
    package func removeLimit(on slots: ConnectionSlotQuota) {
        if let key = keysBySlots[slots] { removeLimit(key: key) }
        slots.stopEnforcingQuota()
    }

    private func withdrawClaim(key: UInt64) {
        limitsByKey[key] = nil
        if coordinatorIdentity != nil { coordinatorLink.send(ConnectionSlotClaim(), forLimit: key, priority: .urgent) }
    }

    /// Reports the usage of limits after their waiters or slots in use have changed.
    ///
    /// A waiter must need a slot of only one of the limits, as with the backends of a pool.
    package func reportUsage(ofAlternatives limits: [LocalConnectionLimit], now: Microseconds) {
        let patience: Microseconds = LimitTiming.heartbeatInterval + coordinatorLink.patience
        let wasOverloaded: [Bool] = limits.map(\.request.isOverloaded)
        SlotRequest.plan(for: limits, memberCount: memberCount, patience: patience, now: now)

        for (limit, wasOverloaded) in zip(limits, wasOverloaded) {
            reportUsageToCoordinator(of: limit)
            if limit.request.isOverloaded != wasOverloaded, limit.access != .open {
                output.changedLimitKeys.insert(limit.limitKey)
            }
        }
    }

    private func reportUsageToCoordinator(of limit: LocalConnectionLimit) {
        guard coordinatorIdentity != nil else { return limit.slots.stopEnforcingQuota() }
        let isEnforced: Bool = approximateLimitReason != .coordinatorUnreachable
        limit.publishQuotaAndReportUsage(isEnforced: isEnforced, over: &coordinatorLink)
    }

    private func updateAllLimits(_ change: (LocalConnectionLimit) -> Void) {
        for limit in limitsByKey.values.sorted(by: { $0.slotClaimID < $1.slotClaimID }) {
            change(limit)
            reportUsageToCoordinator(of: limit)
        }
        output.changedLimitKeys.formUnion(limitsByKey.keys)
    }

    // MARK: Cluster

    /// Sets the live members, including this node.
    package func setMembers(_ members: [MemberIdentity], local: MemberIdentity, now: Microseconds) {
        let obstacle: InexactConnectionLimitReason? = members.count > LimitTiming.maxMembers ? .tooManyMembers : nil
        let oldest: MemberIdentity? =
            obstacle == nil && members.count > 1 ? members.min { ($0.epoch, $0.name) < ($1.epoch, $1.name) } : nil
        if oldest == nil { approximateLimitReason = obstacle }
        if oldest != coordinatorIdentity || local != localIdentity {
            // Granted connection quotas stay valid if the previous coordinator is gone. If it is still a member, as
            // when two partitions merge, they are discarded.
            let isSuccession: Bool = coordinatorIdentity.map { !members.contains($0) } ?? false
            (coordinatorIdentity, localIdentity, approximateLimitReason, unreachableMemberCount) = (
                oldest, local, obstacle, 0
            )
            coordinator = oldest == local ? ConnectionLimitCoordinator(context: context, now: now) : nil
            (memberSessionID, coordinatorSessionID) = (memberSessionID + 1, 0)
            // A coordinator with long stalls is declared dead and returns again and again, so the lateness is kept.
            coordinatorLink = CoordinatorLink(packetInterval: 0, lateness: coordinatorLink.lateness, now: now)
            updateAllLimits { if !isSuccession { $0.dropSlotQuota() } }
        }
        memberCount = members.count
        membershipHash = Int(members.reduce(UInt64(0)) { $0 &+ XXH64.hash($1.name, seed: $1.epoch) } >> 32)
        if oldest != local {
            coordinatorLink.packetRateLimiter.tokenRefillInterval = LimitTiming.packetInterval(
                memberCount: members.count
            )
        }
        coordinatorLink.scheduleImmediateSend()
        coordinator?.setMembers(members, hash: membershipHash, local: local, now: now)
    }

    package func receive(
        _ message: ConnectionSlotMessage<ConnectionSlotClaim>,
        from sender: MemberIdentity,
        now: Microseconds
    ) {
        coordinator?.receive(message, from: sender, now: now)
    }

    package func receive(
        _ message: ConnectionSlotMessage<ConnectionSlotGrant>,
        from sender: MemberIdentity,
        now: Microseconds
    ) {
        guard sender == coordinatorIdentity else { return }
        guard message.memberSessionID == memberSessionID, message.coordinatorSessionID >= coordinatorSessionID else {
            return coordinatorLink.scheduleImmediateSend()
        }
        if message.coordinatorSessionID > coordinatorSessionID {
            // If an earlier session existed, the coordinator has since declared this node dead and reassigned its
            // connection slots.
            let wasForgotten: Bool = coordinatorSessionID > 0
            coordinatorSessionID = message.coordinatorSessionID
            coordinatorLink = CoordinatorLink(
                packetInterval: coordinatorLink.packetRateLimiter.tokenRefillInterval,
                lateness: coordinatorLink.lateness,
                now: coordinatorLink.peerClock.lastEchoedSendTime
            )
            updateAllLimits { limit in
                limit.resetForNewCoordinatorSession()
                if wasForgotten { limit.dropSlotQuota() }
            }
        }
        unreachableMemberCount = message.unreachableMemberCount
        for entry in coordinatorLink.receive(message, now: now) {
            guard let limit = limitsByKey[entry.limitKey] else { continue }
            limit.apply(entry.record)
            reportUsageToCoordinator(of: limit)
            output.changedLimitKeys.insert(entry.limitKey)
        }
        updateApproximateLimitReason(now: now)
    }

    /// If the heartbeat interval has elapsed, sends heartbeats, checks for unreachable members and returns true.
    @discardableResult
    package func sendHeartbeatsIfDue(now: Microseconds) -> Bool {
        guard now >= nextHeartbeatAt else { return false }
        nextHeartbeatAt = now + LimitTiming.heartbeatInterval
        for limit in limitsByKey.values.filter({ $0.isRemovedFromConfiguration }) {
            if limit.slots.inUse == 0 { removeLimit(key: limit.limitKey) } else { reportUsageToCoordinator(of: limit) }
        }
        guard coordinatorIdentity != nil else { return false }
        updateApproximateLimitReason(now: now)
        coordinatorLink.scheduleImmediateSend()
        coordinator?.heartbeat(now: now)
        return true
    }

    private func updateApproximateLimitReason(now: Microseconds) {
        let wasConnected: Bool = approximateLimitReason != .coordinatorUnreachable
        let isConnected: Bool = coordinator != nil || coordinatorLink.isHealthy(now: now)
        approximateLimitReason =
            !isConnected ? .coordinatorUnreachable : unreachableMemberCount > 0 ? .memberUnreachable : nil
        if isConnected != wasConnected { updateAllLimits { $0.dropSlotQuota() } }
    }

    /// Returns the packets to send to other members.
    ///
    /// If this node is the coordinator, packets addressed to itself are first delivered in-process.
    package func takeOutput(now: Microseconds) -> Output {
        defer { output = Output() }
        guard let coordinatorIdentity else { return output }
        repeat {
            while var message = coordinatorLink.nextPacket(now: now) {
                (message.memberSessionID, message.coordinatorSessionID) = (memberSessionID, coordinatorSessionID)
                message.membershipHash = membershipHash
                if let coordinator {
                    coordinator.receive(message, from: coordinatorIdentity, now: now)
                } else {
                    output.packets.append((.claims(message), coordinatorIdentity))
                }
            }
            for (message, recipient) in coordinator?.takePackets(now: now) ?? [] {
                if recipient == localIdentity {
                    receive(message, from: recipient, now: now)
                } else {
                    output.packets.append((.grants(message), recipient))
                }
            }
        } while coordinatorLink.nextPacketDeadline <= now
        return output
    }
}
