/// One node's state for one `single_active` pool: its choice, its gate and its lease.
struct ActivePool: Sendable {
    /// How long a gate stays valid, which is less than members wait for a silent node.
    private static let gateLifetime: Duration = .milliseconds(1_500)
    /// How long a planned switch waits beyond its deadline for a live member whose reports do not arrive.
    private static let unreachableGrace: Duration = .milliseconds(500)
    /// How long a greater choice in the shared table may go without a member that reports it.
    private static let storedChoiceTimeout: Duration = .seconds(10)

    private(set) var status: ActiveStateMachine.Status = ActiveStateMachine.Status()
    /// The pool's part of this node's report.
    var entry: ActiveReport.Entry = ActiveReport.Entry()
    var claim: ActiveClaim
    var voter: ActiveVoter
    private var side: ActiveSide = ActiveSide()
    private var successorCheck: SuccessorCheck = SuccessorCheck()
    var roster: ActiveRoster
    private(set) var witnessRule: WitnessRule = WitnessRule()
    /// Whether sessions wait for the gate to open again, because the node may have missed a switch.
    private var isSuspended: Bool = false
    /// When all reachable members were first clear for the current backend.
    private var agreedAt: Duration?
    private var closesAt: Duration?
    /// Until when the current switch waits for unreachable members.
    private var waitsUntil: Duration = .zero
    private var storedIsGreaterSince: Duration?
    /// The sequence number of the first report that listed the pool or followed a pause.
    private var firstSequence: UInt64

    init(firstSequence: UInt64, now: Duration) {
        (self.firstSequence, claim, voter) = (firstSequence, ActiveClaim(now: now), ActiveVoter(now: now))
        roster = ActiveRoster(now: now)
    }

    /// Closes the gate until every member has responded to the report with this sequence number.
    mutating func resumeAfterPause(sequence: UInt64, now: Duration) {
        (status.gate.phase, closesAt, firstSequence) = (.closing, now, sequence)
        isSuspended = true
        side.resumeAfterPause()
        witnessRule.resumeAfterPause()
    }

    mutating func advance(_ input: ActiveStateMachine.Input, in view: ActiveView) {
        // Members that do not know that this node has the pool would switch without waiting for it.
        let isKnown: Bool = view.acknowledged >= firstSequence
        // A reload may have changed the backend's name or address.
        if let choice = entry.choice { adopt(choice, input, in: view) }
        mergeChoices(input, in: view)
        side.updatePartners(choice: entry.choice, in: view)
        status.dueChecks = successorCheck.apply(to: &entry, checks: input.checks, isIsolated: view.isIsolated)
        entry.side = side.summary
        applyWitnessRule(input, in: view)
        if isKnown, view.others.allSatisfy({ view.local < $0.member }), view.reachableHostCount >= entry.quorum ?? 0,
            witnessRule.isMet(now: view.now)
        {
            decide(input, in: view)
        }
        entry.isClear = input.onlyBackend != nil && input.onlyBackend == status.gate.target
        updateGate(hasLease: renewLease(in: view), isKnown: isKnown, in: view)
        if entry.quorum == nil { renewWitnessedLease() }
        side.update(phase: status.gate.phase, state: status.gate.target.flatMap(entry.state), in: view)
        (entry.side, entry.isFenced) = (side.summary, status.gate.phase == .fenced)
        (status.choice, status.formerNames) = (entry.choice, entry.formerNames)
        status.disagreements = status.gate.phase == .open || entry.isFenced ? view.disagreements(with: entry) : [:]
        status.warnings = view.addressWarnings(for: entry) + view.warnings(quorum: entry.quorum)
        status.nonparticipants = view.nonparticipants
        status.spareHosts = entry.quorum.map { max(0, view.votingHostCount - $0) }
        status.missingQuorum =
            entry.quorum.flatMap {
                entry.isFenced ? "no quorum: \(claim.hostCount) of the required \($0) hosts confirm the backend" : nil
            } ?? witnessRule.failure
        status.gate.lacksQuorum = entry.isFenced || !witnessRule.isMet(now: view.now)
        status.risks = risks(input, in: view)
    }

    private func risks(_ input: ActiveStateMachine.Input, in view: ActiveView) -> [ActiveRisk] {
        let layout: ActiveLayout = ActiveLayout(
            input,
            hosts: roster.countedHosts(in: view),
            removedServers: witnessRule.discovered.removed.count,
            in: view
        )
        guard input.witnesses == nil else { return layout.witnessRisks }
        return layout.risks(quorum: entry.quorum ?? 1, hasSpareHost: status.spareHosts != 0 || entry.isFenced)
    }

    // MARK: The choice

    /// Adopts or overrules the greater choices of other members and of the shared table.
    private mutating func mergeChoices(_ input: ActiveStateMachine.Input, in view: ActiveView) {
        if side.summary.since == nil, let stored = input.stored, isGreater(stored) { adopt(stored, input, in: view) }
        var rivals: [ActiveChoice] = []
        for other in view.others {
            guard let choice = other.entry.choice, isGreater(choice) else { continue }
            if entry.resolve(choice.target) != status.gate.target, side.overrules(other, in: view) {
                rivals.append(choice)
            } else {
                adopt(
                    choice,
                    input,
                    in: view,
                    wasLeftOut: other.entry.side?.partners.contains(view.local.name) == false
                )
            }
        }
        // A greater choice that nobody runs must be outranked too, or it would win when all nodes restart.
        let stored: ActiveChoice? = input.stored.flatMap { isGreater($0) && view.unreachable.isEmpty ? $0 : nil }
        storedIsGreaterSince = stored == nil ? nil : storedIsGreaterSince ?? view.now
        if let stored, view.now - (storedIsGreaterSince ?? view.now) > Self.storedChoiceTimeout {
            rivals.append(stored)
        }
        if let rival = rivals.max(), isGreater(rival) { entry.choice = entry.choice?.overruling(rival) }
    }

    private func isGreater(_ choice: ActiveChoice) -> Bool { entry.choice.map { $0 < choice } ?? true }

    private mutating func decide(_ input: ActiveStateMachine.Input, in view: ActiveView) {
        if let change = ActiveRule(view.voters(with: entry)).change(from: entry.choice?.target) {
            let choice: ActiveChoice = ActiveChoice(
                change.target,
                replacing: entry.choice,
                reason: change.reason,
                decider: view.local.name,
                unixMilliseconds: view.unixMilliseconds
            )
            adopt(choice, input, in: view)
        } else if let choice = entry.choice, let target = status.gate.target, target != choice.target,
            view.others.allSatisfy({
                $0.entry.votes.contains { $0.target.name == target.name && $0.target.isSameServer(as: target) }
            })
        {
            entry.choice = choice.renamed(to: target)
        }
    }

    /// Makes a choice the current one, and starts a switch if it means another server.
    ///
    /// `wasLeftOut` is set if its members did not wait for this node.
    private mutating func adopt(
        _ choice: ActiveChoice,
        _ input: ActiveStateMachine.Input,
        in view: ActiveView,
        wasLeftOut: Bool = false
    ) {
        let (previous, target): (ActiveChoice?, ActiveTarget) = (entry.choice, entry.resolve(choice.target))
        entry.choice = choice
        entry.choice?.server = choice.server ?? target.server
        let old: ActiveTarget? = exchange(&status.gate.target, with: target)
        // Only a lease ties a backend to one address.
        if let old, old.isSameServer(as: target) || choice == previous && entry.quorum == nil { return }
        status.isConflict =
            status.gate.phase == .open && choice != previous && (wasLeftOut || choice.previous != previous?.backend)
        let isPlanned: Bool = choice.reason != .failed && !status.isConflict
        let deadline: Duration = isPlanned ? view.now + input.drainTime : view.now
        closesAt = min(closesAt ?? deadline, deadline)
        waitsUntil = isPlanned && old != nil ? deadline + Self.unreachableGrace : .zero
        status.gate.phase = .draining
        agreedAt = nil
        side.backendChanged()
    }

    // MARK: Witnesses

    private mutating func applyWitnessRule(_ input: ActiveStateMachine.Input, in view: ActiveView) {
        roster.update(input, in: view)
        entry.hosts = roster.hosts
        status.hosts = entry.hosts
        status.witnesses.members = roster.members
        witnessRule.update(input, roster: roster, isServing: status.gate.phase == .open, in: view)
        status.witnesses.servers = witnessRule.discovered.all
        if witnessRule.isMet(now: view.now) { roster.rejoin() }
        (entry.isReturning, status.isReturning) = (roster.isReturning, roster.isReturning)
        status.dueChecks.formUnion(witnessRule.dueChecks)
        guard !witnessRule.isMet(now: view.now) else { return }
        isSuspended = true
        if status.gate.phase == .open { closesAt = view.now }
    }

    /// Lets sessions write while the rule is met, but not beyond the gate's expiry, which reveals a paused process.
    private func renewWitnessedLease() {
        let end: Duration? = witnessRule.end.map { isSuspended ? .zero : min($0, status.gate.expiresAt ?? $0) }
        claim.lease.setEnd(end, isResumable: true)
    }

    /// Whether a member that this node cannot wait for may still count votes from before the switch.
    private func mayHaveOtherWriter(in view: ActiveView) -> Bool {
        guard witnessRule.end != nil, let agreedAt else { return false }
        return view.now < agreedAt + view.voteLifetime && view.hasUnreachableVoteHolder
    }

    // MARK: The gate

    /// Moves the claim to the chosen server once the old sessions have ended, and returns whether its lease is valid.
    private mutating func renewLease(in view: ActiveView) -> Bool {
        let server: String? = status.gate.target?.server
        if claim.server != server, entry.isClear || entry.quorum == nil {
            claim.move(to: server, endsLease: entry.quorum != nil, in: view)
        }
        claim.waitForDrainingMembers(in: view)
        (entry.claim, status.gate.lease) = (claim.server, claim.server == server ? claim.lease : nil)
        for other in view.others { voter.observe(claim: other.entry.claim, of: other.member, sequence: other.sequence) }
        // The node's own report is never out of order.
        voter.observe(claim: entry.claim, of: view.local, sequence: .max)
        if view.isVoter, voter.confirm(entry, from: view.local, sequence: 0, local: entry, now: view.now) {
            claim.confirm(by: view.host, sequence: .max, requestedAt: view.now)
        }
        return claim.renew(quorum: entry.quorum, now: view.now)
    }

    private mutating func updateGate(hasLease: Bool, isKnown: Bool, in view: ActiveView) {
        let isAgreed: Bool =
            isKnown && entry.isClear && view.others.allSatisfy { $0.entry.choice == entry.choice && $0.entry.isClear }
        if isAgreed { agreedAt = agreedAt ?? view.now }
        if witnessRule.failure != nil {
            (status.gate.phase, closesAt) = (.fenced, view.now)
        } else if !hasLease {
            let lacksHosts: Bool = isKnown && view.reachableHostCount < entry.quorum ?? 0
            status.gate.phase = claim.isPending(now: view.now) && !lacksHosts ? .closing : .fenced
            closesAt = view.now
        } else if isAgreed, view.unreachable.isEmpty || waitsUntil <= view.now, witnessRule.isMet(now: view.now),
            !mayHaveOtherWriter(in: view)
        {
            (status.gate.phase, closesAt, isSuspended) = (.open, nil, false)
        } else if let closesAt, closesAt <= view.now {
            status.gate.phase = .closing
        }
        if !view.hasPeers {
            status.gate.expiresAt = nil
        } else if status.gate.expiresAt ?? view.now <= view.now + Self.gateLifetime * 2 / 3 {
            status.gate.expiresAt = view.now + Self.gateLifetime
        }
    }
}
