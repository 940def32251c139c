/// One node's rollout state machine, which tracks the history and, as leader, advances the steps.
///
/// It performs no I/O.
///
/// The first live node by name leads. Others also lead if they do not hear from it, which is safe because rollout state
/// only moves forward. Times are milliseconds on the node's monotonic clock.
package struct RolloutStateMachine: Sendable {
    package struct Rejection: Error, Equatable {
        package var message: String
    }

    /// The time in milliseconds after which a node takes over from an unresponsive rollout leader.
    private static let leaderTimeoutMilliseconds: UInt64 = 5_000

    package private(set) var history: RolloutHistory
    /// A description of what the rollout is waiting for.
    ///
    /// Set only while this node leads.
    package private(set) var progressDescription: String?
    private let localHostName: String
    /// When this node last heard from a rollout leader that outranks it, or saw a new rollout, in monotonic milliseconds.
    private var lastLeaderContact: UInt64 = 0
    private var supervisor: RolloutSupervisor?
    /// A rollout's ID, and how many of its steps (batches of hosts) have validated the new configuration so far.
    private var validationProgress: (id: UInt64, stepCount: Int) = (0, 0)
    /// The last rollout that an operator started at this process.
    private var lastLocallyStartedRolloutID: UInt64?
    /// The rollout that this node was validating or serving when its previous process ended.
    private let interruptedRolloutID: UInt64?
    /// The rollout that was running when the stored history was written.
    private let storedRolloutID: UInt64?

    /// Creates the rollout state of a starting node from its stored rollout history.
    package init(host: String, history: RolloutHistory, now: UInt64) {
        (self.localHostName, self.history, lastLeaderContact) = (host, history, now)
        storedRolloutID = history.runningRollout?.id
        interruptedRolloutID = history.runningRollout.flatMap {
            ($0.startedStepCount == 0 ? $0.hosts : $0.updatedHosts).contains(host) ? $0.id : nil
        }
        self.history.addPlaceholderForWinningRevision()
    }

    /// The configuration revision that this node should serve.
    package var desiredRevision: ConfigurationRevision? {
        runningRollout == nil ? history.stableRevision : history.desiredRevision(forHost: localHostName)
    }

    /// The running rollout, if this node takes part in it.
    package var runningRollout: Rollout? {
        history.runningRollout.flatMap { $0.id != interruptedRolloutID && $0.hosts.contains(localHostName) ? $0 : nil }
    }

    /// Abandons the rollout that was in progress when this node's previous process ended, since it may have caused a crash.
    ///
    /// After all hosts were renamed, nobody would end the stored rollout, so it is abandoned too. Call this after the
    /// first exchange of rollout histories with the other members.
    package mutating func abandonInterruptedRollout(liveHosts: Set<String>, unixMilliseconds: UInt64) {
        guard let running = history.runningRollout, running.id == storedRolloutID,
            running.id == interruptedRolloutID || liveHosts.isDisjoint(with: running.hosts)
        else { return }
        let hosts: [String] = running.id == interruptedRolloutID ? [localHostName] : running.hosts
        end(
            running,
            as: .abandoned,
            failureReasons: [RolloutSupervisor.unresponsiveHostsMessage(for: hosts)],
            unixMilliseconds: unixMilliseconds
        )
    }

    // MARK: Members

    /// Merges another member's rollout history.
    ///
    /// `isFromLeader` is true if that member is a rollout leader that outranks this node. Returns false and merges
    /// nothing if the histories come from different clusters and both contain successful rollouts.
    @discardableResult
    package mutating func tryMergeHistory(_ other: RolloutHistory, isFromLeader: Bool = false, now: UInt64) -> Bool {
        let former = history.latestAttempt?.id
        if !history.isFromSameCluster(as: other) {
            guard history.stableRevision == nil else { return other.stableRevision == nil }
            if other.stableRevision != nil { history = RolloutHistory() }
        }
        history.mergeLineage(other.lineage)
        mergeIntoHistory(other.rollouts)
        if isFromLeader || history.latestAttempt?.id != former { lastLeaderContact = now }
        return true
    }

    /// Resolves a conflict between rollout histories from different clusters, and returns whether the local one lost.
    ///
    /// `members` holds the responses of all live members. `isReady` and `startedAt` describe this node.
    @discardableResult
    package mutating func adoptMostCommonHistory(
        among members: [HistoryVote],
        unresponsiveHostCount: Int,
        isReady: Bool,
        startedAt: UInt64
    ) -> Bool {
        let own: HistoryVote = .init(host: localHostName, history: history, isReady: isReady, startedAt: startedAt)
        guard let best = own.winner(among: members, unresponsiveHostCount: unresponsiveHostCount) else { return false }
        history = best
        for other in members.map(\.history) where other.isFromSameCluster(as: best) {
            history.mergeLineage(other.lineage)
            mergeIntoHistory(other.rollouts)
        }
        return true
    }

    private mutating func mergeIntoHistory(_ rollouts: [Rollout]) {
        history.merge(rollouts)
        // If a rollout started here was abandoned because hosts were unresponsive, the operator is told that it failed.
        // Mark it rejected, which is final, in case hosts across a network partition completed it.
        if var started = history.rollouts.first(where: { $0.id == lastLocallyStartedRolloutID }),
            started.state == .abandoned,
            started.failureReasons.contains(where: RolloutSupervisor.isUnresponsiveHostsMessage)
        {
            started.state = .rejected
            history.merge([started])
        }
        history.addPlaceholderForWinningRevision()
    }

    // MARK: Validation

    /// How many steps (batches of hosts) of the current rollout have validated the new configuration so far.
    package var validatedStepCount: Int {
        validationProgress.id == history.latestAttempt?.id ? validationProgress.stepCount : 0
    }

    /// The rollout whose configuration this node may validate now.
    ///
    /// Hosts validate in the order in which they will be updated, so a configuration that exhausts memory stops at the
    /// first host.
    package var rolloutToValidate: Rollout? {
        guard let rollout = runningRollout, rollout.startedStepCount == 0 else { return nil }
        return rollout.steps.prefix(validatedStepCount + 1).contains { $0.hosts.contains(localHostName) }
            ? rollout : nil
    }

    /// Records the rollout leader's report of how many steps (batches of hosts) have validated the new configuration.
    package mutating func recordValidation(ofRollout id: UInt64?, stepCount: Int) {
        guard let current = history.latestAttempt, current.id == id else { return }
        validationProgress = (current.id, min(max(validatedStepCount, stepCount), current.steps.count))
    }

    /// Determines from all nodes' statuses how many rollout steps (batches of hosts) have validated the new configuration.
    ///
    /// `departedHosts` need not validate.
    private mutating func recordValidation(
        _ statuses: [String: RolloutNodeStatus],
        hostsByLiveNode: [String: String],
        departedHosts: Set<String>
    ) {
        guard let rollout = runningRollout, rollout.startedStepCount == 0 else { return }
        let pending = hostsByLiveNode.filter { statuses[$0.key]?.hasFinishedValidation(ofRollout: rollout.id) != true }
        let finished = departedHosts.union(hostsByLiveNode.values).subtracting(pending.values)
        let steps = rollout.steps.dropFirst(validatedStepCount).prefix { finished.isSuperset(of: $0.hosts) }
        recordValidation(ofRollout: rollout.id, stepCount: validatedStepCount + steps.count)
    }

    // MARK: Operators

    /// Starts a rollout to the hosts of the participating nodes.
    ///
    /// - Parameters:
    ///   - draft: The rollout with a random ID and its hash, options, origin and start time set.
    ///   - statusesByNode: The statuses of all live nodes, whose histories have been merged.
    ///   - flags: The flags of the rollout.
    ///   - omittedHosts: The hosts to treat as offline; they catch up with the committed revision when they can.
    ///   - now: The monotonic time.
    /// - Throws: If a rollout is already running or no host participates.
    package mutating func beginRollout(
        _ draft: Rollout,
        _ statusesByNode: [String: RolloutNodeStatus],
        flags: Rollout.Flags = [],
        omittedHosts: Set<String> = [],
        now: UInt64
    )
        throws(Rejection)
    {
        var nodes: [RolloutNodeStatus] = statusesByNode.values.filter(\.hasRolloutsEnabled)
        if let current = history.runningRollout,
            nodes.contains(where: { current.hosts.contains($0.host) })
        {
            throw Rejection(
                message:
                    "rollout \(current.revision.number) by \(current.options.author) is running; wait for it, or abort it with apus rollout back"
            )
        }
        guard !nodes.isEmpty else {
            throw Rejection(message: "no host accepts rollouts; set rollout: true in each host's local file")
        }
        nodes.removeAll { omittedHosts.contains($0.host) }
        guard !nodes.isEmpty else { throw Rejection(message: "--without leaves no host to roll out to") }
        var rollout = nextRollout(from: draft, flags: flags)
        rollout.steps = Self.planSteps(for: nodes)
        // Hosts without listeners get no requests, so there is nothing to observe.
        if !nodes.contains(where: \.hasListeners) {
            (rollout.options.observationMilliseconds, rollout.options.minCanaryRequests) = (0, 0)
        }
        mergeIntoHistory([rollout])
        (lastLeaderContact, lastLocallyStartedRolloutID) = (now, rollout.id)
    }

    private func nextRollout(from draft: Rollout, flags: Rollout.Flags) -> Rollout {
        var rollout = draft
        let generation = history.committedRolloutInEffect?.generation ?? history.stableRevision?.number ?? 0
        rollout.id = Rollout.makeID(generation: generation + 1, flags: flags, random: draft.id)
        rollout.revision.number = (history.latestAttempt?.revision.number ?? 0) + 1
        rollout.baseRevision = history.stableRevision
        return rollout
    }

    /// Returns the revision that `apus rollout back` restores, or nil if the last successfully deployed one stays in effect.
    package func rollbackTarget(revisionNumber: Int?) throws(Rejection) -> ConfigurationRevision? {
        guard let revisionNumber else {
            if history.runningRollout != nil || history.endsWithRollback { return nil }
            guard let previous = history.previousRevision else {
                throw Rejection(message: "there is no earlier revision to roll back to")
            }
            return previous
        }
        guard let named = history.revision(numbered: revisionNumber) else {
            throw Rejection(message: "no rollout has the number \(revisionNumber); see apus rollout list")
        }
        return named.bundleHash == history.stableRevision?.bundleHash && history.endsWithRollback ? nil : named
    }

    /// Aborts any running rollout, restores a configuration revision, and returns whether anything changed.
    ///
    /// A revision that was deployed successfully before takes effect at once, so no host can veto it. Any other
    /// revision is validated and rolled out step by step.
    package mutating func rollBack(
        toRevision number: Int?,
        _ draftRollout: Rollout,
        _ statuses: [String: RolloutNodeStatus],
        now: UInt64
    )
        throws(Rejection) -> Bool
    {
        let (target, unixMilliseconds) = (try rollbackTarget(revisionNumber: number), draftRollout.times.began)
        let hasAborted = abort(by: draftRollout.options.author, unixMilliseconds: unixMilliseconds)
        guard let target else { return hasAborted }
        var draftRollout = draftRollout
        draftRollout.revision.bundleHash = target.bundleHash
        draftRollout.options.note =
            "\(Rollout.rollbackNotePrefix)\(target.number)"
            + (draftRollout.options.note.isEmpty ? "" : ": \(draftRollout.options.note)")
        guard history.committedRevisions.contains(target) else {
            try beginRollout(draftRollout, statuses, flags: .rollback, now: now)
            return true
        }
        var rollout = nextRollout(from: draftRollout, flags: .rollback)
        rollout.steps = [Rollout.Step(Set(statuses.values.filter(\.hasRolloutsEnabled).map(\.host)).sorted())]
        (rollout.steps[0].startedAt, rollout.startedStepCount) = (unixMilliseconds, 1)
        end(rollout, as: .done, failureReasons: [], unixMilliseconds: unixMilliseconds)
        return true
    }

    /// Plans the order in which hosts are updated: one host with median traffic, then one host per remaining zone, then
    /// the rest in three batches.
    private static func planSteps(for nodes: [RolloutNodeStatus]) -> [Rollout.Step] {
        let hosts = Dictionary(grouping: nodes, by: \.host)
        func baselineRequestCount(_ host: String) -> Int {
            hosts[host, default: []].reduce(0) { $0 + $1.baselineMetrics.outcomes.requests }
        }
        var rest = hosts.keys.sorted { (baselineRequestCount($0), $0) < (baselineRequestCount($1), $1) }
        let ready = rest.filter { hosts[$0, default: []].allSatisfy(\.isReady) }
        let candidates = [ready.filter { baselineRequestCount($0) > 0 }, ready, rest].first { !$0.isEmpty } ?? rest
        let first = candidates[(candidates.count - 1) / 2]
        var zones: Set<String?> = [hosts[first]?.first?.zone]
        rest.removeAll { $0 == first }
        let second = rest.filter { zones.insert(hosts[$0]?.first?.zone).inserted }
        rest.removeAll(where: second.contains)
        let size = max(1, (rest.count + 2) / 3)
        let batches = stride(from: 0, to: rest.count, by: size).map { Array(rest.dropFirst($0).prefix(size)) }
        return ([[first], second] + batches).filter { !$0.isEmpty }.map { Rollout.Step($0.sorted()) }
    }

    /// Aborts the running rollout so that hosts roll back.
    ///
    /// Returns false if none is running.
    package mutating func abort(by operatorName: String, unixMilliseconds: UInt64) -> Bool {
        guard let current = history.runningRollout else { return false }
        end(
            current,
            as: .rejected,
            failureReasons: [Rollout.abortReasonPrefix + operatorName],
            unixMilliseconds: unixMilliseconds
        )
        return true
    }

    private mutating func end(
        _ rollout: Rollout,
        as state: Rollout.State,
        failureReasons reasons: [String],
        unixMilliseconds: UInt64
    ) {
        var ended = rollout
        (ended.state, ended.failureReasons, ended.times.ended) = (state, Array(reasons.prefix(30)), unixMilliseconds)
        if state == .done { history.beginLineage(with: ended) }
        mergeIntoHistory([ended])
        (supervisor, progressDescription) = (nil, nil)
    }

    // MARK: Leading

    /// Whether this node should lead the running rollout.
    ///
    /// `hostsByLiveNode` maps each live node, including this one, to its host.
    package func shouldLeadRollout(asNode name: String, among hostsByLiveNode: [String: String], now: UInt64) -> Bool {
        guard let hosts = runningRollout?.hosts else { return false }
        let before = hostsByLiveNode.count { $0.key < name && hosts.contains($0.value) }
        return before == 0
            || now - min(lastLeaderContact, now) > Self.leaderTimeoutMilliseconds * UInt64(min(before, 3))
    }

    /// Discards this node's state as rollout leader, because another node leads the rollout.
    package mutating func becomeFollower() { (supervisor, progressDescription) = (nil, nil) }

    /// Advances the running rollout based on the nodes' latest statuses.
    ///
    /// - Parameters:
    ///   - statusesByNode: The statuses by node name, including this node's.
    ///   - hostsByLiveNode: See ``shouldLeadRollout(asNode:among:now:)``.
    ///   - hostsByDepartedNode: The hosts of the nodes that left in good health, as in a scale-in.
    ///   - now: The monotonic time.
    ///   - unixMilliseconds: The time in Unix milliseconds, for display only.
    package mutating func advanceRollout(
        _ statusesByNode: [String: RolloutNodeStatus],
        hostsByLiveNode: [String: String],
        hostsByDepartedNode: [String: String] = [:],
        now: UInt64,
        unixMilliseconds: UInt64
    ) {
        guard let rollout = runningRollout else { return becomeFollower() }
        let departures: RolloutDepartures =
            RolloutDepartures(hostsByDepartedNode, from: rollout, statusesByNode, hostsByLiveNode: hostsByLiveNode)
        recordValidation(statusesByNode, hostsByLiveNode: hostsByLiveNode, departedHosts: departures.hosts)
        var supervisor =
            self.supervisor.flatMap { $0.rollout.id == rollout.id ? $0 : nil } ?? RolloutSupervisor(rollout, now: now)
        let verdict = supervisor.evaluate(
            rollout,
            statusesByNode,
            hostsByLiveNode: hostsByLiveNode,
            departures: departures,
            validatedStepCount: validatedStepCount,
            now: now
        )
        (self.supervisor, progressDescription) = (supervisor, nil)
        switch verdict {
        case .wait(let text): progressDescription = text
        case .end(let state, let reasons):
            end(rollout, as: state, failureReasons: reasons, unixMilliseconds: unixMilliseconds)
        case .pass where rollout.startedStepCount >= rollout.steps.count:
            end(rollout, as: .done, failureReasons: [], unixMilliseconds: unixMilliseconds)
        case .pass:
            var next = supervisor.rollout
            next.steps[rollout.startedStepCount].startedAt = unixMilliseconds
            next.startedStepCount += 1
            mergeIntoHistory([next])
        }
    }
}
