/// The leader's view of one running rollout, which decides whether the rollout waits, proceeds or ends.
///
/// Times are milliseconds on the leader's monotonic clock.
struct RolloutSupervisor {
    enum Verdict {
        case wait(String)
        case pass
        case end(Rollout.State, [String])
    }

    /// The rollout timeouts in milliseconds.
    ///
    /// `load` limits validating or loading a revision, and `silence` the wait for an unresponsive host. `errors` is the
    /// time allowed for other nodes to report their errors if one node has reported some.
    private static let timeoutsInMilliseconds: (load: UInt64, silence: UInt64, errors: UInt64) = (
        300_000, 20_000, 5_000
    )
    /// The maximum multiple of the configured time for which canaries are observed if traffic is low or results are unclear.
    private static let maxObservationTimeMultiplier: UInt64 = 10
    private static let unresponsiveHostMessageSuffix = " stopped responding or did not apply the revision"

    private(set) var rollout: Rollout
    private var validatedStepCount = 0
    /// The last status of each node that has finished validation, which still counts if the node stops responding.
    private var validationResultsByNode: [String: RolloutNodeStatus] = [:]
    /// When the current rollout step began validation, loading or observation, whichever is in progress, in monotonic
    /// milliseconds.
    private var phaseStartedAt: UInt64
    /// When all required hosts last responded, in monotonic milliseconds.
    private var allHostsRespondedAt: UInt64
    /// The first status received from each node that should apply the new configuration revision, by node name.
    private var initialCanaryStatusesByNode: [String: RolloutNodeStatus] = [:]
    /// The hosts that were already unresponsive when the rollout reached them.
    ///
    /// They catch up later.
    private var skippedHosts: Set<String> = []
    private var departures: RolloutDepartures = RolloutDepartures()
    /// The canary analysis of the hosts in the current rollout step.
    private var currentStepAnalysis: CanaryAnalysis?
    /// The continuing canary analysis of the hosts that earlier rollout steps updated.
    private var earlierStepsAnalysis: CanaryAnalysis?

    init(_ rollout: Rollout, now: UInt64) { (self.rollout, phaseStartedAt, allHostsRespondedAt) = (rollout, now, now) }

    static func unresponsiveHostsMessage(for hosts: [String]) -> String {
        truncatedList(hosts) + unresponsiveHostMessageSuffix
    }

    static func isUnresponsiveHostsMessage(_ reason: String) -> Bool { reason.hasSuffix(unresponsiveHostMessageSuffix) }

    private var currentStepHosts: [String] { rollout.steps.prefix(rollout.startedStepCount).last?.hosts ?? [] }

    /// Decides from the nodes' statuses whether the rollout waits, proceeds to its next step or ends.
    mutating func evaluate(
        _ latestRollout: Rollout,
        _ statusesByNode: [String: RolloutNodeStatus],
        hostsByLiveNode: [String: String],
        departures: RolloutDepartures,
        validatedStepCount: Int,
        now: UInt64
    ) -> Verdict {
        if latestRollout.startedStepCount != rollout.startedStepCount || validatedStepCount != self.validatedStepCount {
            (phaseStartedAt, allHostsRespondedAt, currentStepAnalysis, earlierStepsAnalysis) = (now, now, nil, nil)
        }
        (rollout, self.validatedStepCount, self.departures) = (latestRollout, validatedStepCount, departures)
        let hosts = Set(rollout.hosts)
        let participants = statusesByNode.filter { $0.value.hasRolloutsEnabled && hosts.contains($0.value.host) }
        for (name, status) in statusesByNode
        where hosts.contains(status.host) && status.hasFinishedValidation(ofRollout: rollout.id) {
            validationResultsByNode[name] = status
        }
        let errors = Self.deduplicatedErrors(of: validationResultsByNode.filter(\.value.hasRolloutsEnabled))
        let verdict =
            rollout.startedStepCount == 0
            ? evaluateValidation(errors, hostsByLiveNode: hostsByLiveNode, now: now)
            : errors.isEmpty
                ? checkUpdatedHosts(participants, hostsByLiveNode: hostsByLiveNode, now: now)
                    ?? evaluateCanaryTraffic(statusesByNode, now: now)
                : .end(.rejected, errors)
        if case .pass = verdict, rollout.startedStepCount == 0 {
            rollout.chooseCanary(among: Set(participants.values.filter(\.isReady).map(\.host)))
        }
        if case .pass = verdict, let next = rollout.steps.dropFirst(rollout.startedStepCount).first {
            initialCanaryStatusesByNode.merge(participants.filter { next.hosts.contains($0.value.host) }) { first, _ in
                first
            }
            if rollout.startedStepCount > 0 {
                skippedHosts.formUnion(Set(next.hosts).subtracting(participants.values.map(\.host)))
            }
        }
        return verdict
    }

    /// The hosts whose validation results this leader is waiting for.
    ///
    /// An earlier leader passes on how many steps have validated but not their errors, so each leader needs the results
    /// of all hosts.
    private func hostsPendingValidation(hostsByLiveNode: [String: String]) -> [String] {
        if let step = rollout.steps.dropFirst(validatedStepCount).first { return step.hosts }
        let pending = hostsByLiveNode.filter { validationResultsByNode[$0.key] == nil }.values
        let finished = Set(validationResultsByNode.values.map(\.host)).subtracting(pending)
        return rollout.hosts.filter { !finished.contains($0) }
    }

    private mutating func evaluateValidation(_ errors: [String], hostsByLiveNode: [String: String], now: UInt64)
        -> Verdict
    {
        let hosts = hostsPendingValidation(hostsByLiveNode: hostsByLiveNode).filter { !departures.hosts.contains($0) }
        if hosts.isEmpty { return errors.isEmpty ? .pass : .end(.rejected, errors) }
        // Early in the phase, keep waiting for the other nodes, so that the operator sees all errors at once.
        if !errors.isEmpty, now - phaseStartedAt > Self.timeoutsInMilliseconds.errors { return .end(.rejected, errors) }
        if let verdict = waitForUnresponsiveHosts(
            Set(hosts).subtracting(hostsByLiveNode.values),
            hostsByLiveNode: hostsByLiveNode,
            now: now
        ) {
            return verdict
        }
        return now - phaseStartedAt > Self.timeoutsInMilliseconds.load
            ? .end(.abandoned, ["validation timed out on \(Self.truncatedList(hosts))"])
            : .wait("waiting for validation on \(Self.truncatedList(hosts))")
    }

    /// Waits for unresponsive hosts and abandons the rollout after a timeout; returns nil if all hosts respond.
    private mutating func waitForUnresponsiveHosts(
        _ unresponsiveHosts: Set<String>,
        hostsByLiveNode: [String: String],
        now: UInt64
    )
        -> Verdict?
    {
        guard !unresponsiveHosts.isEmpty else {
            allHostsRespondedAt = now
            return nil
        }
        // Halve the timeout if gossip has already declared one of the unresponsive hosts dead.
        return now - allHostsRespondedAt > Self.timeoutsInMilliseconds.silence
            / (unresponsiveHosts.isSubset(of: hostsByLiveNode.values) ? 1 : 2)
            ? .end(.abandoned, [Self.unresponsiveHostsMessage(for: unresponsiveHosts.sorted())])
            : .wait("waiting for \(Self.truncatedList(unresponsiveHosts.sorted()))")
    }

    /// Checks that all nodes updated so far respond, have not restarted and serve the new revision.
    ///
    /// Returns nil if so, and otherwise whether the rollout must wait or end.
    private mutating func checkUpdatedHosts(
        _ statuses: [String: RolloutNodeStatus],
        hostsByLiveNode: [String: String],
        now: UInt64
    ) -> Verdict? {
        let (updated, responding) = (Set(rollout.updatedHosts), Set(statuses.values.map(\.host)))
        initialCanaryStatusesByNode.merge(statuses.filter { updated.contains($0.value.host) }) { first, _ in first }
        // Proceed only if a majority of hosts, or the node that started the rollout, responds. Otherwise this may be
        // the minority side of a network partition whose other side will roll back.
        let mayProceed = statuses[rollout.originNode] != nil || 2 * responding.count > rollout.hosts.count
        let required =
            mayProceed ? updated.subtracting(skippedHosts).subtracting(departures.hosts) : Set(rollout.hosts)
        let watched: [String: RolloutNodeStatus] = initialCanaryStatusesByNode.filter {
            !departures.nodes.contains($0.key)
        }
        let lost = required.subtracting(responding).union(watched.filter { statuses[$0.key] == nil }.map(\.value.host))
        if let verdict = waitForUnresponsiveHosts(lost, hostsByLiveNode: hostsByLiveNode, now: now) { return verdict }
        if let name = watched.filter({ statuses[$0.key]?.processNonce != $0.value.processNonce }).keys.min() {
            return .end(.rejected, ["\(name) restarted while running the new revision"])
        }
        let loading = Set(watched.filter { statuses[$0.key]?.servedRevision != rollout.revision }.map(\.value.host))
            .sorted()
        guard !loading.isEmpty else { return nil }
        // Allow a long timeout, because reloading a configuration with large map files can be slow.
        return now - phaseStartedAt > Self.timeoutsInMilliseconds.load
            + (currentStepAnalysis == nil ? 0 : rollout.options.observationMilliseconds)
            ? .end(.abandoned, [Self.unresponsiveHostsMessage(for: loading)])
            : .wait("waiting for \(Self.truncatedList(loading))")
    }

    /// Adds the nodes' statuses to the canary analyses, starting the analyses if needed.
    private mutating func updateCanaryAnalyses(
        _ statuses: [String: RolloutNodeStatus],
        observationTime: UInt64,
        now: UInt64
    ) {
        let revision = rollout.revision
        func statusesForComparison(with nodes: Set<String>?) -> [String: RolloutNodeStatus] {
            statuses.filter { nodes?.contains($0.key) == true || $0.value.servedRevision != revision }
        }
        let current =
            currentStepAnalysis?.canaryNodeNames
            ?? Set(initialCanaryStatusesByNode.filter { currentStepHosts.contains($0.value.host) }.keys)
        let earlier =
            earlierStepsAnalysis?.canaryNodeNames ?? Set(initialCanaryStatusesByNode.keys).subtracting(current)
        if currentStepAnalysis == nil {
            currentStepAnalysis = CanaryAnalysis(
                watching: current,
                statusesForComparison(with: current),
                for: observationTime,
                now: now
            )
            currentStepAnalysis?.isOnlyStep = rollout.steps.count == 1
            earlierStepsAnalysis =
                earlier.isEmpty
                ? nil
                : CanaryAnalysis(
                    watching: earlier,
                    statusesForComparison(with: earlier),
                    for: observationTime,
                    now: now
                )
            phaseStartedAt = now
        }
        if rollout.startedStepCount > 1 {
            let leaving: Set<String> = departures.nodes.union(statuses.filter(\.value.isDraining).keys)
            currentStepAnalysis?.leavingNodeNames.formUnion(leaving)
            earlierStepsAnalysis?.leavingNodeNames.formUnion(leaving)
        }
        currentStepAnalysis?.addRequestOutcomes(from: statusesForComparison(with: current), now: now)
        earlierStepsAnalysis?.addRequestOutcomes(from: statusesForComparison(with: earlier), now: now)
    }

    /// Runs canary analysis, comparing the request outcomes of the updated hosts with the baseline.
    private mutating func evaluateCanaryTraffic(_ statuses: [String: RolloutNodeStatus], now: UInt64) -> Verdict {
        let (isFirst, hosts) = (rollout.startedStepCount == 1, Self.truncatedList(currentStepHosts))
        let time = isFirst ? rollout.options.observationMilliseconds : rollout.options.observationMilliseconds / 6
        if time > 0 { updateCanaryAnalyses(statuses, observationTime: time, now: now) }
        guard let currentStepAnalysis else { return .pass }
        let (elapsed, requests) = (now - phaseStartedAt, currentStepAnalysis.canaryOutcomes.requests)
        let lacksRequests = isFirst && requests < rollout.options.minCanaryRequests
        let isDue = elapsed >= time && !lacksRequests
        let isLast =
            currentStepAnalysis.hasNewTimeSlice && elapsed >= Self.maxObservationTimeMultiplier * max(time, 2_000)
        if currentStepAnalysis.hasNewTimeSlice {
            let (findings, isInconclusive) = currentStepAnalysis.evaluate(
                isObservationOver: isDue,
                isFinalEvaluation: isLast,
                flags: rollout.flags
            )
            guard findings.isEmpty else { return .end(.rejected, findings.map { "\(hosts): \($0)" }) }
            if let late = earlierStepsAnalysis?.evaluate(
                isObservationOver: isDue,
                isFinalEvaluation: false,
                flags: rollout.flags
            ).findings,
                !late.isEmpty
            {
                let earlier = Self.truncatedList(rollout.updatedHosts.filter { !currentStepHosts.contains($0) })
                return .end(.rejected, late.map { "\(earlier): \($0)" })
            }
            if isDue, !isInconclusive { return .pass }
        }
        guard isLast else {
            let wanted = lacksRequests ? " of \(rollout.options.minCanaryRequests)" : ""
            let (seconds, planned): (UInt64, UInt64) = (elapsed / 1_000, time / 1_000)
            let duration: String =
                seconds > planned ? "\(seconds) s (extended from \(planned) s)" : "\(seconds) of \(planned) s"
            return .wait("watching \(hosts): \(duration), \(requests)\(wanted) requests")
        }
        let remedy = "send more traffic, or lower --requests"
        return lacksRequests
            ? .end(
                .abandoned,
                ["\(hosts) had \(requests) requests in \(elapsed / 1_000) s, too few for canary analysis; \(remedy)"]
            ) : .pass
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

    /// Joins the first six names, followed by "and N more" if there are others.
    private static func truncatedList(_ names: [String]) -> String {
        names.prefix(6).joined(separator: ", ") + (names.count > 6 ? " and \(names.count - 6) more" : "")
    }
}
