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

    /// The timeouts for validating or loading a revision, for an unresponsive node during a step, and for an
    /// unresponsive leader.
    private static let timeouts: (check: UInt64, step: UInt64, leader: UInt64) = (300_000, 20_000, 5_000)
    /// The factor by which observation may be extended if traffic is low or the result is inconclusive.
    private static let maxObservationFactor: UInt64 = 10

    /// The leader's state for the current step.
    private struct StepState {
        let id: UInt64
        let step: Int
        var startedAt: UInt64
        /// The last time at which all of the step's nodes were present and serving the revision.
        var allNodesLastServingAt: UInt64
        var analysis: CanaryAnalysis?
    }

    package private(set) var history: RolloutHistory
    /// A description of what the rollout is waiting for.
    ///
    /// Set only while this node leads.
    package private(set) var progress: String?
    private let host: String
    /// The last time that a higher-priority leader made contact, or that a new rollout was seen.
    private var lastLeaderContact: UInt64 = 0
    private var stepState: StepState?

    package init(host: String, history: RolloutHistory, now: UInt64) {
        (self.host, self.history, lastLeaderContact) = (host, history, now)
    }

    /// The revision that this node should serve.
    package var desiredRevision: Revision? { history.current?.revision(for: host) }

    /// The running rollout, if it includes this node's host.
    package var runningRollout: Rollout? {
        history.current.flatMap { $0.state == .running && $0.hosts.contains(host) ? $0 : nil }
    }

    /// Merges another member's rollout history.
    ///
    /// `isLeading` is true if that member is a leader with priority over this node.
    package mutating func merge(_ other: RolloutHistory, isLeading: Bool = false, now: UInt64) {
        let former = history.current?.id
        history.merge(other.rollouts)
        if isLeading || history.current?.id != former { lastLeaderContact = now }
    }

    /// Whether this node should lead.
    ///
    /// `living` maps each live node, including this one, to its host.
    package func shouldLead(as name: String, among living: [String: String], now: UInt64) -> Bool {
        guard let hosts = runningRollout?.hosts else { return false }
        let before = living.count { $0.key < name && hosts.contains($0.value) }
        return before == 0 || now - min(lastLeaderContact, now) > Self.timeouts.leader * UInt64(min(before, 3))
    }

    // MARK: Operators

    /// Starts a rollout to the hosts of the participating nodes.
    ///
    /// - Parameters:
    ///   - draft: The rollout with its ID, hash, options, origin and start time set.
    ///   - statuses: The statuses of all live nodes, whose histories have been merged.
    ///   - now: The monotonic time.
    /// - Throws: If a rollout is already running or no host participates.
    package mutating func begin(_ draft: Rollout, _ statuses: [String: RolloutNodeStatus], now: UInt64)
        throws(Rejection)
    {
        let nodes = statuses.values.filter(\.isParticipating)
        if let current = history.current, current.state == .running,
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
        var rollout = draft
        rollout.revision.number = (history.current?.revision.number ?? 0) + 1
        (rollout.baseRevision, rollout.steps) = (history.stableRevision, Self.planSteps(for: nodes))
        // Hosts without listeners get no requests, so there is nothing to observe.
        if !nodes.contains(where: \.hasListeners) {
            (rollout.options.observationTime, rollout.options.minRequests) = (0, 0)
        }
        history.merge([rollout])
        lastLeaderContact = now
    }

    /// Plans the steps: one host with median traffic, then one host per remaining zone, then the rest in three batches.
    private static func planSteps(for nodes: [RolloutNodeStatus]) -> [Rollout.Step] {
        let hosts = Dictionary(grouping: nodes, by: \.host)
        func requests(_ host: String) -> Int {
            hosts[host, default: []].reduce(0) { $0 + $1.baseline.outcomes.requests }
        }
        var rest = hosts.keys.sorted { (requests($0), $0) < (requests($1), $1) }
        let ready = rest.filter { hosts[$0, default: []].allSatisfy(\.isReady) }
        let candidates = [ready.filter { requests($0) > 0 }, ready, rest].first { !$0.isEmpty } ?? rest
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
    package mutating func abort(by operatorName: String, clock: UInt64) -> Bool {
        guard let current = history.current, current.state == .running else { return false }
        end(current, as: .rejected, ["taken back by \(operatorName)"], clock: clock)
        return true
    }

    private mutating func end(_ rollout: Rollout, as state: Rollout.State, _ reasons: [String], clock: UInt64) {
        var ended = rollout
        (ended.state, ended.reasons, ended.times.ended) = (state, Array(reasons.prefix(30)), clock)
        history.merge([ended])
        (stepState, progress) = (nil, nil)
    }

    // MARK: Leading

    /// Discards the leader state because another node leads.
    package mutating func becomeFollower() { (stepState, progress) = (nil, nil) }

    /// Advances the running rollout based on the nodes' latest statuses.
    ///
    /// - Parameters:
    ///   - statuses: The statuses by node name, including this node's.
    ///   - living: See ``shouldLead(as:among:now:)``.
    ///   - now: The monotonic time.
    ///   - clock: The time in Unix milliseconds, for display only.
    package mutating func advance(
        _ statuses: [String: RolloutNodeStatus],
        living: [String: String],
        now: UInt64,
        clock: UInt64
    ) {
        guard let rollout = runningRollout else { return becomeFollower() }
        var stepState =
            self.stepState.flatMap { $0.id == rollout.id && $0.step == rollout.startedStepCount ? $0 : nil }
            ?? StepState(id: rollout.id, step: rollout.startedStepCount, startedAt: now, allNodesLastServingAt: now)
        let hosts =
            rollout.startedStepCount == 0
            ? rollout.hosts : rollout.steps.prefix(rollout.startedStepCount).last?.hosts ?? []
        let nodes = Set(living.filter { hosts.contains($0.value) && statuses[$0.key]?.isParticipating != false }.keys)
        let errors = Self.deduplicatedErrors(
            of: statuses.filter { $0.value.validatedRolloutID == rollout.id && rollout.hosts.contains($0.value.host) }
        )
        let verdict: Verdict
        if rollout.startedStepCount == 0 {
            let missing = nodes.filter { statuses[$0]?.validatedRolloutID != rollout.id }.sorted()
            // After the first error, wait briefly for the other nodes, so the operator sees all errors at once.
            let isLate = now - stepState.startedAt > (errors.isEmpty ? Self.timeouts.check : Self.timeouts.leader)
            verdict =
                if !missing.isEmpty, !isLate {
                    .wait("waiting for validation on \(Self.truncatedList(missing))")
                } else if !errors.isEmpty {
                    .end(.rejected, errors)
                } else {
                    missing.isEmpty
                        ? .pass : .end(.abandoned, ["validation timed out on \(Self.truncatedList(missing))"])
                }
        } else {
            verdict =
                errors.isEmpty
                ? Self.evaluateStep(rollout, nodes, statuses, &stepState, now: now) : .end(.rejected, errors)
        }
        (self.stepState, progress) = (stepState, nil)
        switch verdict {
        case .wait(let text): progress = text
        case .end(let state, let reasons): end(rollout, as: state, reasons, clock: clock)
        case .pass where rollout.startedStepCount >= rollout.steps.count: end(rollout, as: .done, [], clock: clock)
        case .pass:
            var next = rollout
            next.steps[rollout.startedStepCount].startedAt = clock
            next.startedStepCount += 1
            history.merge([next])
        }
    }

    private enum Verdict {
        case wait(String)
        case pass
        case end(Rollout.State, [String])
    }

    /// Deduplicates errors, prefixing each with the nodes that reported it.
    private static func deduplicatedErrors(of statuses: [String: RolloutNodeStatus]) -> [String] {
        var (order, names): ([String], [String: [String]]) = ([], [:])
        for (name, status) in statuses.sorted(by: { $0.key < $1.key }) {
            for error in status.errors {
                if names[error] == nil { order.append(error) }
                names[error, default: []].append(name)
            }
        }
        return order.map { "\(truncatedList(names[$0] ?? [])): \($0)" }
    }

    /// Lists the first few names and counts the rest.
    private static func truncatedList(_ names: [String]) -> String {
        names.prefix(6).joined(separator: ", ") + (names.count > 6 ? " and \(names.count - 6) more" : "")
    }

    /// Evaluates the current step.
    ///
    /// `nodes` are the live nodes on its hosts.
    private static func evaluateStep(
        _ rollout: Rollout,
        _ nodes: Set<String>,
        _ statuses: [String: RolloutNodeStatus],
        _ stepState: inout StepState,
        now: UInt64
    ) -> Verdict {
        let isFirst = rollout.startedStepCount == 1
        let hosts = truncatedList(rollout.steps.prefix(rollout.startedStepCount).last?.hosts ?? [])
        let watched = stepState.analysis?.canaries ?? nodes
        let serving = Set(watched.filter { statuses[$0]?.servedRevision == rollout.revision })
        let areAllServing = serving == watched && !(isFirst && watched.isEmpty)
        if areAllServing { stepState.allNodesLastServingAt = now }
        // A reload with large maps can be slow.
        let isLoading = stepState.analysis == nil && !watched.isEmpty && watched.allSatisfy { statuses[$0] != nil }
        if !areAllServing, now - stepState.allNodesLastServingAt <= (isLoading ? timeouts.check : timeouts.step) {
            return .wait("waiting for \(hosts)")
        }
        // After the canary step, an unresponsive host is skipped and catches up later, unless the revision may have
        // crashed it.
        if !areAllServing, isFirst || stepState.analysis != nil {
            return .end(.abandoned, ["\(hosts) stopped responding or did not apply the revision"])
        }
        let compared = statuses.filter {
            watched.contains($0.key) ? serving.contains($0.key) : $0.value.servedRevision != rollout.revision
        }
        let time = isFirst ? rollout.options.observationTime : rollout.options.observationTime / 6
        if stepState.analysis == nil {
            (stepState.analysis, stepState.startedAt) = (
                CanaryAnalysis(watching: serving, compared, for: time, now: now), now
            )
        }
        if let name = stepState.analysis?.add(compared, now: now) {
            return .end(.rejected, ["\(name) restarted with the new revision"])
        }
        guard time > 0, let analysis = stepState.analysis else { return .pass }
        let (elapsed, requests) = (now - stepState.startedAt, analysis.canaryOutcomes.requests)
        let lacksRequests = isFirst && requests < rollout.options.minRequests
        let isDue = elapsed >= time && !lacksRequests
        let isLast = analysis.hasNewTimeSlice && elapsed >= maxObservationFactor * max(time, 2_000)
        if analysis.hasNewTimeSlice {
            let (findings, isInDoubt) = analysis.evaluate(isDue: isDue, isLast: isLast)
            guard findings.isEmpty else { return .end(.rejected, findings.map { "\(hosts): \($0)" }) }
            if isDue, !isInDoubt { return .pass }
        }
        guard isLast else {
            let wanted = lacksRequests ? " of \(rollout.options.minRequests)" : ""
            return .wait("watching \(hosts): \(elapsed / 1_000) of \(time / 1_000) s, \(requests)\(wanted) requests")
        }
        let remedy = "send more traffic, or lower --requests"
        return lacksRequests
            ? .end(
                .abandoned,
                ["\(hosts) had \(requests) requests in \(elapsed / 1_000) s, too few to judge; \(remedy)"]
            ) : .pass
    }
}
