import Base

struct GossipTimers: Sendable {
    /// When the next probe is due.
    var nextProbeAt = Duration.zero
    /// When the next round of updates is due, or nil if none are queued.
    var nextUpdateRoundAt: Duration?
    /// When the next digest comparison and housekeeping are due.
    var nextDigestAt = Duration.zero
    /// When dead members and seeds are pinged next.
    var nextReconnectAt = Duration.zero
    /// The number of reconnect attempts to dead members and seeds so far.
    var reconnectAttemptCount = 0
    /// The number of times that ``GossipEvent/searchSeeds`` has opened connections.
    var seedSearchCount: Int = 0
    /// The number of pings that ``GossipEvent/searchSeeds`` has sent.
    var seedPingCount: Int = 0
    /// When the next seeds are contacted.
    ///
    /// Nil while awaiting the last responses, and after joining.
    var nextJoinAt: Duration?
    /// Whether this node has tried to join through another known member after all seeds failed, which it does once per round.
    var didTryJoiningViaNonSeed = false
    /// The last wake-up time requested from the runner.
    var scheduledWakeAt: Duration?
}

extension GossipStateMachine {
    /// A timer this late means that the process stalled, so missing acks say nothing about peers.
    private var processStallThreshold: Duration { settings.probePeriod * 2 }
    /// A timer that fires at least this late extends the pending timeouts by its delay.
    private static let lateTimerThreshold = Duration.milliseconds(100)
    /// The minimum time left on each pending timeout after a timer fires late, so that responses already received can be read.
    private static let lateTimerGracePeriod = Duration.milliseconds(50)

    /// Advances the state machine's clock to an event's time and compensates for timers that fired late.
    mutating func advanceClock(to now: GossipTime) {
        time = max(now.monotonic, time)
        wallMilliseconds = now.wallMilliseconds
        guard lifecycle == .running, let scheduledWakeAt = timers.scheduledWakeAt, time > scheduledWakeAt else {
            return
        }
        let late = time - scheduledWakeAt
        if late > processStallThreshold {
            recoverFromStall()
        } else if late > Self.lateTimerThreshold {
            let soonest = time + Self.lateTimerGracePeriod
            for index in probes.indices { probes[index].deadline = max(probes[index].deadline + late, soonest) }
            for index in suspicions.indices {
                suspicions[index].deadline = max(suspicions[index].deadline + late, soonest)
            }
        }
    }

    /// Runs due work, publishes changes, schedules the next wake-up and returns the effects.
    mutating func finishEventAndTakeEffects() -> [GossipEffect] {
        if lifecycle == .running {
            runDueTimers()
            scheduleGossipUpdateRound()
        }
        publishClusterViewAndOverrides()
        if lifecycle == .running { scheduleWake() }
        let done = pendingEffects
        pendingEffects = []
        return done
    }

    /// After a pause of the process all probes and suspicions start again, so that no member is wrongly declared dead.
    private mutating func recoverFromStall() {
        probes = []
        relayedProbes = []
        linkMonitor.checks = []
        for index in suspicions.indices { suspicions[index].startedAt = time }
        rescheduleSuspicions()
        localHealth.recordFailure()
        timers.nextProbeAt = time + settings.probePeriod
    }

    private mutating func runDueTimers() {
        if !probes.isEmpty { expireProbes() }
        if !relayedProbes.isEmpty { expireRelayedProbes() }
        if !suspicions.isEmpty { expireSuspicions() }
        while let expired = pendingTCPRequests.takeExpired(now: time) { handleTCPFailure(expired) }
        if time >= timers.nextProbeAt { probeNextMember() }
        if let due = deadMemberRechecks.nextPingAt, due <= time { recheckDeadMembers() }
        if let due = timers.nextUpdateRoundAt, due <= time { gossipQueuedUpdates() }
        overrides.expire(at: wallMilliseconds)
        if time >= timers.nextDigestAt { compareDigests() }
        if time >= timers.nextReconnectAt { pingNextReconnectTargets() }
        if let due = timers.nextJoinAt, due <= time { contactNextSeeds() }
        if let due = noPeersFoundReportDeadline, due <= time { reportNoPeersFound() }
        if let due = connectivity.nextTimerDeadline, due <= time { advanceConnectivityChecks() }
        if let due = peerResolver.nextStepAt, due <= time { advancePeerAssistedLookups() }
    }

    private mutating func scheduleGossipUpdateRound() {
        if updateQueue.isEmpty || memberTable.liveMemberSlots.isEmpty {
            timers.nextUpdateRoundAt = nil
        } else if timers.nextUpdateRoundAt == nil {
            timers.nextUpdateRoundAt = time + settings.updateInterval * (0.25 + 0.5 * random.nextFraction())
        }
    }

    private mutating func scheduleWake() {
        var next = min(timers.nextProbeAt, timers.nextDigestAt, timers.nextReconnectAt)
        if let updates = timers.nextUpdateRoundAt { next = min(next, updates) }
        if let join = timers.nextJoinAt { next = min(next, join) }
        if let due = noPeersFoundReportDeadline { next = min(next, due) }
        for probe in probes { next = min(next, probe.deadline) }
        for relayed in relayedProbes { next = min(next, relayed.isNacked ? relayed.deadline : relayed.nackAt) }
        for suspicion in suspicions { next = min(next, suspicion.deadline) }
        if let due = deadMemberRechecks.nextPingAt { next = min(next, due) }
        if let due = pendingTCPRequests.nextDeadline { next = min(next, due) }
        if let due = connectivity.nextTimerDeadline { next = min(next, due) }
        if let due = peerResolver.nextStepAt { next = min(next, due) }
        if let change = overrides.nextExpiryAt {
            next = min(
                next,
                time + .milliseconds(Int64(clamping: change > wallMilliseconds ? change - wallMilliseconds : 0))
            )
        }
        // All due work is done; waiting at least a millisecond makes sure that the loop cannot spin.
        next = max(next, time + .milliseconds(1))
        if let scheduledWakeAt = timers.scheduledWakeAt, scheduledWakeAt == next, scheduledWakeAt > time { return }
        timers.scheduledWakeAt = next
        pendingEffects.append(.wake(at: next))
    }

    /// Publishes the overrides and the view, if they have changed.
    private mutating func publishClusterViewAndOverrides() {
        guard lifecycle != .idle else { return }
        publishOverrides()
        guard isClusterViewStale else { return }
        isClusterViewStale = false
        var members: [ClusterView.Member] = []
        members.reserveCapacity(memberTable.count)
        var outdatedMembers: [OutdatedMember] = []
        for slot in memberTable.slotsSortedByMemberName where !isHiddenFromClusterView(memberSlot: slot) {
            let entry = memberTable.entries[slot]
            // This node, in slot 0, stays in its own view whatever version it was built with.
            if slot > 0, let outdated = OutdatedMember(entry) {
                if entry.isLive { outdatedMembers.append(outdated) }
                continue
            }
            members.append(
                ClusterView.Member(
                    identity: entry.identity,
                    state: entry.state,
                    address: entry.advertisedAddress,
                    alternateAddresses: entry.alternateAddresses,
                    metadata: entry.metadata,
                    isTCPOnly: entry.isTCPOnly,
                    isPartitioned: linkMonitor.partitionedMembers.contains(entry.identity),
                    linkFailures: entry.isLive
                        ? PartialConnectivityFailure.allCases.filter(entry.link.hasReachedThreshold) : [],
                    protocolNumber: entry.protocolNumber,
                    goneSince: entry.isLive ? nil : entry.stateChangedAt
                )
            )
        }
        let view = ClusterView(
            localIdentity: localIdentity,
            members: members,
            outdatedMembers: outdatedMembers,
            overrides: activeOverrides,
            minProtocolVersion: memberTable.minProtocolVersion
        )
        pendingEffects.append(.publish(view))
    }
}
