import Control

/// Decides when to stop polling after a rollout has ended.
struct RolloutConvergenceMonitor {
    /// How long to wait for the nodes to apply and store the result.
    private static let timeout: Duration = .seconds(20)
    /// How many consecutive polls a host must miss to count as unreachable.
    ///
    /// One lost packet can cause a single miss.
    private static let missedPollThreshold: Int = 3

    private var deadline: ContinuousClock.Instant?
    private var missedPollsByHost: [String: Int] = [:]

    /// Records a poll, and returns whether the command should print this report as the result.
    mutating func isFinal(_ report: RolloutsDocument, now: ContinuousClock.Instant) -> Bool {
        let deadline: ContinuousClock.Instant = self.deadline ?? now + Self.timeout
        self.deadline = deadline
        missedPollsByHost = Dictionary(
            uniqueKeysWithValues: report.unreachedHosts.map { ($0, missedPollsByHost[$0, default: 0] + 1) }
        )
        let isSaving: Bool = report.members.contains { $0.hasUnsavedHistory == true && $0.storageError == nil }
        let isRetrying: Bool = missedPollsByHost.values.contains { $0 < Self.missedPollThreshold }
        return now > deadline || report.membersOnOutdatedRevision.isEmpty && !isSaving && !isRetrying
    }
}

extension RolloutsDocument {
    /// The responding nodes that serve neither the last successfully deployed revision nor that of a newer rollout.
    var membersOnOutdatedRevision: [Member] {
        let expected: [Int?] =
            [stableRevision] + rollouts.prefix(1).filter { $0.state == "running" }.map { Optional($0.revisionNumber) }
        return members.filter { $0.participation == .participating && !expected.contains($0.servedRevision) }
    }

    /// The hosts that are known to use rollouts, and on which no node responded although one may be serving.
    var unreachedHosts: Set<String> {
        Set(members.filter { $0.isPresumedGone != true }.map(\.host))
            .subtracting(members.filter { $0.participation != .unresponsive }.map(\.host))
            .intersection(rollouts.flatMap(\.steps).flatMap(\.hosts))
    }
}
