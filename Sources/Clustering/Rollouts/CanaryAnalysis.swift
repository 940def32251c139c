import Statistics

/// Detects regressions on the nodes that a rollout has updated, compared with the other nodes and with their own past.
///
/// A regression is a rate of failed, rejected or slow requests that exceeds the baseline by a statistically significant
/// margin. The two worst observation intervals are ignored, so that one spike cannot decide the result.
struct CanaryAnalysis {
    /// A kind of request outcome (failed, rejected or slow) whose rate must not rise significantly on the canary nodes.
    private struct CanaryMetric {
        let label: String
        /// How far the canary's fraction of failed, rejected or slow requests may exceed the baseline; 0.02 is 2 percentage points.
        let toleratedIncrease: Double
        /// Whether this metric can only be evaluated by comparison with nodes that still serve the old revision.
        let needsControlGroup: Bool
        /// The share of requests up to which cache hits are left out.
        ///
        /// Further hits stand for the baseline's fast misses, or turning a cache on would leave only the slow ones.
        var excludedHitShare: Double = 0
        /// The option of `apus rollout` that lets an intended increase through.
        var option: String?
        let count: (RequestOutcomeCounts) -> Int

        /// The number of requests among which the metric counts.
        func total(_ outcomes: RequestOutcomeCounts) -> Int {
            let usualHits: Int = Int(exactly: (Double(outcomes.requests) * excludedHitShare).rounded()) ?? 0
            return max(0, outcomes.requests - min(outcomes.hits, usualHits))
        }
    }

    /// The minimum number of observation intervals needed to pass or fail the canary.
    private static let minTimeSlicesForVerdict = 4
    /// The fewest requests that make a baseline.
    static let minBaselineRequests: Int = 50
    /// The canary fails after this many consecutive time slices with backends down or an unhealthy node.
    private static let maxUnhealthyTimeSlices = 3
    /// The thresholds for a canary's count of bad requests, in standard deviations above the tolerated count.
    ///
    /// Above `fail`, the rollout fails at once. Above `failAtDeadline`, it fails when the observation time runs out.
    /// Above `inconclusive`, observation continues.
    private static let zScoreThresholds = (fail: 3.5, failAtDeadline: 2.0, inconclusive: -1.0)

    /// The canary fails if the fraction of one kind of response, such as redirects, rises by more than `increase`.
    ///
    /// Fractions are compared only if they are based on at least `minResponses` responses.
    private static let responseCategorySpikeThreshold = (increase: 0.3, minResponses: 50)

    let canaryNodeNames: Set<String>
    /// The nodes that are draining or have left, and so are expected to lose their traffic.
    var leavingNodeNames: Set<String> = []
    /// Whether the rollout updates all hosts in one step, so that their own past is the only baseline.
    var isOnlyStep: Bool = false
    /// The length of one observation time slice in milliseconds.
    private let timeSliceMilliseconds: UInt64
    private var timeSliceEnd: UInt64
    /// The canary nodes' combined request outcomes per time slice.
    ///
    /// The last slice is still being recorded.
    private var canaryOutcomesByTimeSlice = [RequestOutcomeCounts()]
    private(set) var canaryOutcomes = RequestOutcomeCounts()
    /// Whether the last ``addRequestOutcomes(from:now:)`` completed a time slice, so that there are new request outcomes to evaluate.
    private(set) var hasNewTimeSlice = false
    /// The request outcomes of the control group (nodes not yet updated), by host.
    private var controlOutcomesByHost: [String: RequestOutcomeCounts] = [:]
    private var lastStatusesByNode: [String: RolloutNodeStatus]
    private var unhealthyStreak: (slices: Int, text: String) = (0, "")

    /// Starts a canary analysis from the statuses of the updated (canary) and not yet updated (control) nodes.
    init(watching canaries: Set<String>, _ statuses: [String: RolloutNodeStatus], for time: UInt64, now: UInt64) {
        (self.canaryNodeNames, lastStatusesByNode) = (canaries, statuses)
        timeSliceMilliseconds = min(max(time / 20, 1_000), 5_000)
        timeSliceEnd = now + timeSliceMilliseconds
    }

    /// Adds the request outcomes that the nodes have counted since the last call.
    mutating func addRequestOutcomes(from statusesByNode: [String: RolloutNodeStatus], now: UInt64) {
        for (name, status) in statusesByNode {
            guard let former = lastStatusesByNode.updateValue(status, forKey: name) else { continue }
            guard former.processNonce == status.processNonce else { continue }
            let added = status.currentMetrics.outcomes - former.currentMetrics.outcomes
            if canaryNodeNames.contains(name) {
                canaryOutcomesByTimeSlice[canaryOutcomesByTimeSlice.count - 1] =
                    canaryOutcomesByTimeSlice[canaryOutcomesByTimeSlice.count - 1] + added
                canaryOutcomes = canaryOutcomes + added
            } else {
                controlOutcomesByHost[status.host] =
                    controlOutcomesByHost[status.host, default: RequestOutcomeCounts()] + added
            }
        }
        hasNewTimeSlice = now >= timeSliceEnd
        guard hasNewTimeSlice else { return }
        canaryOutcomesByTimeSlice.append(RequestOutcomeCounts())
        timeSliceEnd = now + timeSliceMilliseconds
        unhealthyStreak = currentHealthProblem.map { (unhealthyStreak.slices + 1, $0) } ?? (0, "")
    }

    private var currentHealthProblem: String? {
        let controls: [CanaryHealthMetrics] = lastStatusesByNode.filter { !canaryNodeNames.contains($0.key) }
            .map(\.value.currentMetrics)
        let elsewhere: Int = controls.map(\.backendsDown).max() ?? 0
        let neededElsewhere: Int = controls.map(\.neededBackendsDown).max() ?? 0
        for (name, node) in lastStatusesByNode.sorted(by: { $0.key < $1.key }) where canaryNodeNames.contains(name) {
            if node.baselineMetrics.isHealthy, !node.currentMetrics.isHealthy { return "\(name) is no longer ready" }
            // Both counts must rise, since a backend that was already down may only now be needed.
            if node.currentMetrics.backendsDown > max(elsewhere, node.baselineMetrics.backendsDown),
                node.currentMetrics.neededBackendsDown > max(neededElsewhere, node.baselineMetrics.neededBackendsDown)
            {
                return
                    "backends down at \(name): \(node.currentMetrics.backendsDown), before the rollout \(node.baselineMetrics.backendsDown), on other hosts \(elsewhere)"
            }
        }
        return nil
    }

    /// Returns the regressions found on the canary nodes, and whether the result is still inconclusive.
    ///
    /// `isObservationOver` means that the planned observation time has elapsed, so even a short sample is evaluated.
    /// `isFinalEvaluation` means that the observation cannot be extended further.
    func evaluate(isObservationOver: Bool, isFinalEvaluation: Bool, flags: Rollout.Flags) -> (
        findings: [String], isInconclusive: Bool
    ) {
        if unhealthyStreak.slices >= Self.maxUnhealthyTimeSlices { return ([unhealthyStreak.text], false) }
        guard canaryOutcomesByTimeSlice.count > Self.minTimeSlicesForVerdict || isObservationOver else {
            return ([], true)
        }
        let before = (own: baselineOutcomes(ofCanaries: true), others: baselineOutcomes(ofCanaries: false))
        let now = (own: canaryOutcomes, others: controlOutcomesByHost.values.reduce(RequestOutcomeCounts(), +))
        let allowsChange = flags.contains(.allowsResponseChange)
        let repair: OutageRepair = OutageRepair(canary: now.own, baselines: [before.own, now.others])
        var signals: [CanaryMetric] = [
            CanaryMetric(label: "failed", toleratedIncrease: 0.005, needsControlGroup: false) {
                allowsChange ? max(0, $0.failures - $0.configuredFailures) : $0.failures
            },
            CanaryMetric(
                label: "were refused",
                toleratedIncrease: 0.02 + repair.excusedRejections,
                needsControlGroup: true,
                option: "--allow-response-change"
            ) {
                allowsChange ? 0 : $0.clientErrors
            },
        ]
        if let slow = slowRequestMetric(before: before.own, others: now.others) { signals.append(slow) }
        let deviations = signals.map {
            standardDeviationsAboveLimit(of: $0, beforeRollout: before, controlOutcomes: now.others)
        }
        let fail = isFinalEvaluation ? Self.zScoreThresholds.failAtDeadline : Self.zScoreThresholds.fail
        var found = zip(signals, deviations).filter { $1 > fail }.map { metric, _ in
            func rate(_ all: RequestOutcomeCounts) -> String {
                metric.total(all) == 0 ? "no requests" : Self.formatPercent(Self.rate(of: metric, in: all))
            }
            let advice: String = metric.option.map { "; if this is intended, use \($0)" } ?? ""
            return "\(metric.count(now.own)) of \(metric.total(now.own)) requests \(metric.label), \(rate(now.own)); "
                + "on other hosts \(rate(now.others)), and before the rollout \(rate(before.own))"
                + advice
        }
        let reasons = now.own.errorCountsByReason.sorted { ($0.value, $1.key) > ($1.value, $0.key) }.prefix(4)
        if !found.isEmpty, !reasons.isEmpty {
            found.append("by reason: " + reasons.map { "\($0.key) \($0.value)" }.joined(separator: ", "))
        }
        if !allowsChange { found += describeResponseCategorySpikes(over: [before.own, now.others]) + lostListeners }
        // Requests that never arrive appear in no failure count, so check for a drop in traffic.
        let staying: Int = canaryNodeNames.subtracting(leavingNodeNames).reduce(0) {
            $0 + (lastStatusesByNode[$1]?.baselineMetrics.outcomes.requests ?? 0)
        }
        let expected =
            before.others.requests < 100
            ? 0 : Double(now.others.requests) * Double(staying) / Double(before.others.requests)
        if !allowsChange, expected >= 200, Double(now.own.requests) < expected / 10 {
            found.append(
                "traffic dropped: \(now.own.requests) requests received; the canary's earlier share of traffic predicts \(Int(min(expected, 1e15)))"
            )
        }
        return (
            found, currentHealthProblem != nil || deviations.contains { $0 > Self.zScoreThresholds.inconclusive }
        )
    }

    /// Describes the busy listeners that the new revision has closed.
    private var lostListeners: [String] {
        lastStatusesByNode.filter { canaryNodeNames.contains($0.key) }.sorted { $0.key < $1.key }.flatMap {
            name,
            node in
            ListenerUsage.lost(from: node.baselineMetrics.listeners, to: node.currentMetrics.listeners).map {
                "\(name) no longer listens on \($0.address), where listener \($0.name) had clients; "
                    + "if this is intended, use --allow-response-change"
            }
        }
    }

    /// Describes each response category, such as redirects, whose share on the canaries is far higher than in all
    /// `baselines`.
    private func describeResponseCategorySpikes(over baselines: [RequestOutcomeCounts]) -> [String] {
        let kinds: [(label: String, count: (RequestOutcomeCounts) -> Int)] = [
            ("were redirects", { $0.redirects }),
            ("did not come from a backend", { $0.localResponses + $0.configuredFailures }),
            ("went to banned clients", { $0.responsesToBannedClients }),
        ]
        return kinds.compactMap { label, count in
            func share(_ all: RequestOutcomeCounts) -> Double? {
                all.responses < Self.responseCategorySpikeThreshold.minResponses
                    ? nil : min(1, Double(count(all)) / Double(all.responses))
            }
            guard let own = share(canaryOutcomes), let usual = baselines.compactMap(share).max(),
                own > usual + Self.responseCategorySpikeThreshold.increase
            else { return nil }
            return "\(Self.formatPercent(own)) of responses \(label), up from \(Self.formatPercent(usual)); "
                + "if this is intended, use --allow-response-change"
        }
    }

    private func baselineOutcomes(ofCanaries isCanary: Bool) -> RequestOutcomeCounts {
        lastStatusesByNode.filter { canaryNodeNames.contains($0.key) == isCanary }.reduce(RequestOutcomeCounts()) {
            $0 + $1.value.baselineMetrics.outcomes
        }
    }

    /// Returns by how many standard deviations the canary nodes' failed, rejected or slow requests exceed the tolerated count.
    private func standardDeviationsAboveLimit(
        of metric: CanaryMetric,
        beforeRollout: (own: RequestOutcomeCounts, others: RequestOutcomeCounts),
        controlOutcomes: RequestOutcomeCounts
    ) -> Double {
        let control = metric.total(beforeRollout.own) + metric.total(controlOutcomes)
        guard control >= Self.minBaselineRequests || !metric.needsControlGroup, metric.count(canaryOutcomes) >= 3 else {
            return -.infinity
        }
        let own = Self.rateLowerBound(of: metric, in: beforeRollout.own)
        let baselineGap = max(0, own - Self.rate(of: metric, in: beforeRollout.others))
        let worstHost = self.controlOutcomesByHost.values.map { Self.rateLowerBound(of: metric, in: $0) }.max() ?? 0
        let baseline = min(1, max(own, Self.rate(of: metric, in: controlOutcomes) + baselineGap, worstHost))
        let limit =
            baseline * 1.25 + metric.toleratedIncrease + 2
            * (baseline * (1 - baseline) / Double(max(1, control))).squareRoot()
        let kept = canaryOutcomesByTimeSlice.map {
            (found: Double(metric.count($0)), allowed: limit * Double(metric.total($0)))
        }
        .sorted { $0.found - $0.allowed < $1.found - $1.allowed }.dropLast(
            canaryOutcomesByTimeSlice.count > Self.minTimeSlicesForVerdict ? 2 : 0
        )
        // Express the excess of observed over allowed bad requests in standard deviations: for a Poisson count n, 2 *
        // sqrt(n) has a standard deviation of about 1.
        return 2 * (kept.reduce(0) { $0 + $1.found }.squareRoot() - kept.reduce(0) { $0 + $1.allowed }.squareRoot())
    }

    /// Returns a low estimate of the fraction of requests that `metric` counts: the measured one minus a standard deviation.
    ///
    /// A few failures in a small sample would otherwise inflate the baseline against which canary nodes are compared.
    private static func rateLowerBound(of metric: CanaryMetric, in outcomes: RequestOutcomeCounts) -> Double {
        let root = max(0, Double(metric.count(outcomes)).squareRoot() - 0.5)
        return min(1, root * root / Double(max(1, metric.total(outcomes))))
    }

    /// The metric that counts requests whose response head took longer than both twice the baseline's p90 and 25 ms.
    ///
    /// Errors are often instant, so the requests that the canary has repaired may be slow too. Cache hits do not
    /// count. Nil if they leave too few requests for a comparison.
    private func slowRequestMetric(before: RequestOutcomeCounts, others: RequestOutcomeCounts) -> CanaryMetric? {
        let excludesHits: Bool = [before, others, canaryOutcomes].contains { $0.hits > 0 }
        let reference: RequestOutcomeCounts = isOnlyStep ? before : others
        if excludesHits, reference.withoutHits.requests < Self.minBaselineRequests { return nil }
        let measured: (RequestOutcomeCounts) -> RequestOutcomeCounts = {
            excludesHits ? $0.timedToHead.withoutHits : $0.timedToHead
        }
        let baselines: [RequestOutcomeCounts] = [before, others].map(measured)
        let hitShare: Double = excludesHits ? Double(reference.hits) / Double(reference.requests) : 0
        // Hits can be 4xx responses or redirects, so only failures can be counted among the misses alone.
        let repaired: Double = max(
            OutageRepair(canary: measured(canaryOutcomes), baselines: baselines).endedFailures,
            OutageRepair(canary: canaryOutcomes, baselines: [before, others]).restoredTraffic
        )
        let excused: Double = repaired + coldShare(usualHitShare: hitShare)
        let baseline = baselines.map { control -> Int in
            var rest = control.durationBucketCounts.reduce(0, +) * 9 / 10
            return control.durationBucketCounts.firstIndex { count in
                rest -= count
                return rest <= 0
            } ?? 0
        }
        let lowest = TrafficStats.durationBucketBounds.firstIndex(of: 25_000) ?? 0
        let bound = min(max((baseline.max() ?? 0) + 1, lowest), TrafficStats.durationBucketBounds.count - 1)
        return CanaryMetric(
            label: "took more than \(TrafficStats.durationBucketBounds[bound] / 1_000) ms",
            toleratedIncrease: 0.1 + excused,
            needsControlGroup: true,
            excludedHitShare: hitShare,
            option: "--watch 0s"
        ) {
            measured($0).durationBucketCounts.dropFirst(bound + 1).reduce(0, +)
        }
    }

    /// Returns the share of the canary's misses that would be hits in the baseline, which does not show how slow they are.
    private func coldShare(usualHitShare: Double) -> Double {
        let usualHits: Double = Double(canaryOutcomes.requests) * usualHitShare
        return max(0, usualHits - Double(canaryOutcomes.hits)) / Double(max(1, canaryOutcomes.withoutHits.requests))
    }

    private static func rate(of metric: CanaryMetric, in outcomes: RequestOutcomeCounts) -> Double {
        metric.total(outcomes) == 0 ? 0 : min(1, Double(metric.count(outcomes)) / Double(metric.total(outcomes)))
    }

    private static func formatPercent(_ share: Double) -> String {
        let tenths = Int((share * 1_000).rounded())
        return "\(tenths / 10).\(tenths % 10) %"
    }
}
