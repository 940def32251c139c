import Base

struct GossipTimers: Sendable {
    /// When the next probe is due.
    var probe = Duration.zero
    /// When the next round of updates is due, or nil if none are queued.
    var news: Duration?
    /// When the next digest comparison and housekeeping are due.
    var digest = Duration.zero
    /// When dead members and seeds are pinged next.
    var revive = Duration.zero
    /// How often dead members and seeds were pinged.
    var reviveCount = 0
    /// When the next seeds are contacted.
    ///
    /// Nil while awaiting the last responses, and after joining.
    var join: Duration?
    /// Whether the last join attempt used a non-seed member, which ends a round of attempts.
    var isMemberAsked = false
    /// The last wake-up time requested from the runner.
    var asked: Duration?
}

extension GossipMachine {
    /// A timer this late means that the process stalled, so missing acks say nothing about peers.
    private var pauseMin: Duration { settings.probePeriod * 2 }
    /// A timer this late extends all deadlines by the delay.
    private static let lateMin = Duration.milliseconds(100)
    /// The minimum time left on any deadline after a late timer, since responses may still be unread.
    private static let lateGrace = Duration.milliseconds(50)

    /// Sets the time to that of an event, and makes up for late timers.
    mutating func advance(to moment: GossipTime) {
        time = max(moment.monotonic, time)
        wall = moment.wallMilliseconds
        guard life == .running, let asked = agenda.asked else { return }
        let late = time - asked
        if late > pauseMin {
            recoverFromPause()
        } else if late > Self.lateMin {
            let soonest = time + Self.lateGrace
            for index in probes.indices { probes[index].deadline = max(probes[index].deadline + late, soonest) }
            for index in suspicions.indices {
                suspicions[index].deadline = max(suspicions[index].deadline + late, soonest)
            }
        }
    }

    /// Runs due work, publishes changes, schedules the next wake-up and returns the effects.
    mutating func finish() -> [GossipEffect] {
        if life == .running {
            runDue()
            scheduleNews()
        }
        publish()
        if life == .running { askForWake() }
        let done = effects
        effects = []
        return done
    }

    /// After a pause of the process all probes and suspicions start again, so that no member is wrongly declared dead.
    private mutating func recoverFromPause() {
        probes = []
        relayedProbes = []
        links.checks = []
        for index in suspicions.indices { suspicions[index].startedAt = time }
        rescheduleSuspicions()
        localHealth.fail()
        agenda.probe = time + settings.probePeriod
    }

    private mutating func runDue() {
        if !probes.isEmpty { expireProbes() }
        if !relayedProbes.isEmpty { expireRelayedProbes() }
        if !suspicions.isEmpty { expireSuspicions() }
        while let expired = exchanges.takeExpired(now: time) { fail(expired) }
        if time >= agenda.probe { probeNext() }
        if let due = verifications.nextDue, due <= time { verify() }
        if let due = agenda.news, due <= time { sendNewsRound() }
        decisions.expire(wall: wall)
        if time >= agenda.digest { compareDigests() }
        if time >= agenda.revive { reviveNext() }
        if let due = agenda.join, due <= time { joinNext() }
        if let due = paths.dueAt, due <= time { continuePaths() }
        if let due = names.dueAt, due <= time { continueNames() }
    }

    private mutating func scheduleNews() {
        let isWanted = news.leastNumber.map { least in table.living.contains { understood(by: $0) >= least } } ?? false
        if !isWanted {
            agenda.news = nil
        } else if agenda.news == nil {
            agenda.news = time + settings.newsInterval * (0.25 + 0.5 * random.fraction())
        }
    }

    private mutating func askForWake() {
        var next = min(agenda.probe, agenda.digest, agenda.revive)
        if let news = agenda.news { next = min(next, news) }
        if let join = agenda.join { next = min(next, join) }
        for probe in probes { next = min(next, probe.deadline) }
        for relayed in relayedProbes { next = min(next, relayed.isNacked ? relayed.deadline : relayed.nackAt) }
        for suspicion in suspicions { next = min(next, suspicion.deadline) }
        if let due = verifications.nextDue { next = min(next, due) }
        if let due = exchanges.nextDeadline { next = min(next, due) }
        if let due = paths.dueAt { next = min(next, due) }
        if let due = names.dueAt { next = min(next, due) }
        if let change = decisions.nextChange {
            next = min(next, time + .milliseconds(Int64(clamping: change > wall ? change - wall : 0)))
        }
        // All due work is done; waiting at least a millisecond makes sure that the loop cannot spin.
        next = max(next, time + .milliseconds(1))
        if let asked = agenda.asked, asked == next, asked > time { return }
        agenda.asked = next
        effects.append(.wake(at: next))
    }

    /// Publishes the overrides and the view, if they have changed.
    private mutating func publish() {
        guard life != .idle else { return }
        publishDecisions()
        guard isViewStale else { return }
        isViewStale = false
        var members: [ClusterView.Member] = []
        members.reserveCapacity(table.count)
        for slot in table.sorted where !isFading(slot) {
            let entry = table.entries[slot]
            members.append(
                ClusterView.Member(
                    identity: entry.identity,
                    state: entry.state,
                    address: entry.advertised,
                    otherAddresses: entry.others,
                    facts: entry.facts,
                    isTCPOnly: entry.isTCPOnly,
                    isParted: links.parted.contains(entry.identity),
                    blocked: entry.isLiving ? LinkFailure.allCases.filter(entry.link.isBlocked) : [],
                    protocolNumber: entry.protocolNumber,
                    goneSince: entry.isLiving ? nil : entry.since
                )
            )
        }
        let view = ClusterView(
            own: own,
            members: members,
            decisions: inForce,
            commonProtocol: table.commonProtocol
        )
        effects.append(.publish(view))
    }
}
