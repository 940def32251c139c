import Gossip

/// Divides all `max_connections` limits among the cluster members, and runs on the oldest member.
///
/// Each member reports its limits and usage in claim messages, so the coordinator needs neither configuration nor
/// stored state.
final class ConnectionLimitCoordinator {
    private var members: [LimitCoordinatorMemberSession] = []
    private var membershipHash: Int = 0
    private var table: AllocatorTable = AllocatorTable()
    /// The allocators that run again at the next heartbeat.
    private var dueAtHeartbeat: Set<Int> = []
    /// The deadline for a new coordinator to learn which connection slots its predecessor granted; nil once the
    /// takeover is complete.
    private var coordinatorTakeoverDeadline: Microseconds?

    private let context: LimitContext

    init(context: LimitContext, now: Microseconds) {
        self.context = context
        context.unreachableMembers = []
        coordinatorTakeoverDeadline = now + LimitTiming.unreachableTimeout
    }

    var nextPacketAt: Microseconds { members.reduce(.max) { min($0, $1.link.nextPacketDeadline) } }
    var longestRoundTrip: Microseconds { members.reduce(0) { max($0, $1.link.peerClock.roundTrip) } }

    func hasFalteringLink(now: Microseconds) -> Bool { members.contains { $0.link.isFaltering(now: now) } }

    func setMembers(_ identities: [MemberIdentity], hash: Int, local: MemberIdentity, now: Microseconds) {
        var known = Dictionary(uniqueKeysWithValues: members.map { ($0.identity, $0) })
        members = identities.map { known.removeValue(forKey: $0) ?? LimitCoordinatorMemberSession($0, now: now) }
        membershipHash = hash
        for member in known.values { removeAllocations(of: member) }
        for member in members where member.identity != local {
            member.link.packetRateLimiter.tokenRefillInterval = LimitTiming.packetInterval(
                memberCount: members.count
            )
        }
    }

    private func removeAllocations(of member: LimitCoordinatorMemberSession) {
        for ledger in table.allocators.values { ledger.remove(member) }
        table.changed.formUnion(table.allocators.keys)
    }

    func receive(_ message: ConnectionSlotMessage<ConnectionSlotClaim>, from sender: MemberIdentity, now: Microseconds)
    {
        guard let member = members.first(where: { $0.identity == sender }),
            message.memberSessionID >= member.memberSessionID
        else { return }
        if message.memberSessionID > member.memberSessionID {
            if member.memberSessionID > 0 { removeAllocations(of: member) }
            // Start a new session with the member. Use the current time as its ID, so that it exceeds the IDs from any
            // earlier period in which this node was the coordinator.
            (member.memberSessionID, member.coordinatorSessionID) = (message.memberSessionID, now)
            member.link = CoordinatorLink(
                packetInterval: member.link.packetRateLimiter.tokenRefillInterval,
                now: member.link.peerClock.lastEchoedSendTime
            )
        }
        guard message.coordinatorSessionID == member.coordinatorSessionID else {
            member.link.peerClock.observe(message, now: now)
            return member.link.scheduleImmediateSend()
        }
        member.membershipHash = message.membershipHash
        for entry in member.link.receive(message, now: now) {
            table.record(entry.record, key: entry.limitKey, of: member)
        }
        updateReachability(of: member, now: now)
    }

    func heartbeat(now: Microseconds) {
        for member in members {
            updateReachability(of: member, now: now)
            member.link.scheduleImmediateSend()
        }
        context.unreachableMembers = members.filter { !$0.isReachable }.map(\.identity)
        if !context.unreachableMembers.isEmpty { dueAtHeartbeat.formUnion(table.allocators.keys) }
        for key in dueAtHeartbeat.sorted() {
            table.allocators[key]?.allocateQuotas(context, isHeartbeat: true, now: now)
        }
        dueAtHeartbeat = dueAtHeartbeat.filter { table.allocators[$0]?.needsHeartbeat == true }
    }

    private func updateReachability(of member: LimitCoordinatorMemberSession, now: Microseconds) {
        let isReachable: Bool =
            member.link.isHealthy(now: now) && (member.isReachable || member.link.hasReceivedAllPeerRecords)
        guard member.isReachable != isReachable else { return }
        member.isReachable = isReachable
        context.unreachableMembers = members.filter { !$0.isReachable }.map(\.identity)
        table.changed.formUnion(table.allocators.keys)
    }

    /// Reallocates the connection slots of each limit whose reported usage changed, and returns the packets to send to members.
    func takePackets(now: Microseconds) -> [(ConnectionSlotMessage<ConnectionSlotGrant>, MemberIdentity)] {
        if tryFinishCoordinatorTakeover(now: now) {
            for id in table.takeChanged() {
                table.allocators[id]?.allocateQuotas(context, isHeartbeat: false, now: now)
                dueAtHeartbeat.insert(id)
            }
        }
        var packets: [(ConnectionSlotMessage<ConnectionSlotGrant>, MemberIdentity)] = []
        for member in members {
            while var message = member.link.nextPacket(now: now) {
                (message.memberSessionID, message.coordinatorSessionID) = (
                    member.memberSessionID, member.coordinatorSessionID
                )
                message.unreachableMemberCount = context.unreachableMembers.count
                packets.append((message, member.identity))
            }
        }
        return packets
    }

    /// Tries to finish taking over as coordinator, and returns whether connection slots may be granted.
    ///
    /// The takeover ends when all members have sent their claims and agree on the membership, or at its deadline.
    private func tryFinishCoordinatorTakeover(now: Microseconds) -> Bool {
        guard let deadline = coordinatorTakeoverDeadline else { return true }
        guard
            now >= deadline
                || members.allSatisfy({ $0.link.hasReceivedAllPeerRecords && $0.membershipHash == membershipHash })
        else { return false }
        for member in members where !member.link.hasReceivedAllPeerRecords { member.isReachable = false }
        context.unreachableMembers = members.filter { !$0.isReachable }.map(\.identity)
        coordinatorTakeoverDeadline = nil
        return true
    }
}
