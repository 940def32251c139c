import Proxy

/// Decides, round by round, how many of a listener's client connections this node closes to even out the hosts.
///
/// The layer 4 load balancer chooses where a client reconnects, so the machine checks that the host's excess shrinks,
/// and backs off if it does not.
struct ConnectionRebalancingStateMachine {
    enum Action: Equatable {
        case none
        case release(Int)
        /// The disconnected clients came back to this host, so no connection is closed for this many rounds.
        case backOff(rounds: Int)
    }

    /// A series of connection rebalancing rounds, after which the node checks that its host's excess connections have decreased.
    private struct Batch {
        let initialExcess: Double
        var rounds = 0
        /// The estimated number of client connections that all instances of the host have closed in this batch of
        /// rounds.
        var releasedConnectionCount = 0.0
    }

    /// Rebalancing starts when a host's connection count deviates from the mean by more than both this fraction of the
    /// mean and this number of connections.
    private static let imbalanceToStartRebalancing = (share: 0.15, count: 3.0)
    private static let imbalanceToStopRebalancing = (share: 0.05, count: 1.0)
    /// The limits on client connections closed per rebalancing round: a fraction of the host's total, and a count per node.
    private static let maxConnectionsClosedPerRound = (share: 0.125, count: 500)
    private static let roundsPerClosingBatch = 3
    /// The exponential backoff, in rounds, after closing client connections has failed to even out the hosts.
    ///
    /// It starts short, because the layer 4 load balancer in front may just not have probed a new host yet.
    private static let backoffRounds = (first: 4, factor: 4, max: 900)

    private var wasLastRoundImbalanced = false
    private var currentClosingBatch: Batch?
    private var roundsToSkip = 0
    private var nextBackoffRounds = Self.backoffRounds.first
    /// The fractional part of the number of connections to close, carried over from earlier rebalancing rounds.
    private var fractionalConnectionsToClose = 0.0

    /// Decides how many client connections this node closes in one rebalancing round.
    ///
    /// `nodeConnectionCount` counts this node's connections that are not already being closed. `localHost` covers all instances on this
    /// host.
    mutating func runRound(
        nodeConnectionCount: Int,
        localHost: ActiveConnectionCounts,
        otherHosts: [ActiveConnectionCounts]
    ) -> Action {
        guard self.roundsToSkip == 0 else {
            self.roundsToSkip -= 1
            return .none
        }
        guard let least = otherHosts.map(\.total).min() else { return .none }
        let hostCount = Double(otherHosts.count + 1)
        let mean = Double(otherHosts.reduce(localHost.total) { $0 + $1.total }) / hostCount
        let excess = Double(localHost.total) - mean
        // Also measure how far the least loaded host is below the mean. In a large cluster, one empty host leaves the
        // others only slightly above it.
        let deviation = max(excess, mean - Double(least))
        let threshold =
            self.currentClosingBatch == nil ? Self.imbalanceToStartRebalancing : Self.imbalanceToStopRebalancing
        guard excess >= 1, deviation > max(mean * threshold.share, threshold.count) else {
            if self.currentClosingBatch != nil { self.nextBackoffRounds = Self.backoffRounds.first }
            (self.wasLastRoundImbalanced, self.currentClosingBatch) = (false, nil)
            return .none
        }
        // Rebalance only after two imbalanced rounds in a row, because a single one may be just a traffic burst.
        defer { self.wasLastRoundImbalanced = true }
        guard self.wasLastRoundImbalanced else { return .none }
        if let batch = self.currentClosingBatch, batch.rounds == Self.roundsPerClosingBatch {
            self.currentClosingBatch = nil
            // A load balancer that spreads clients evenly moves at least one in `hostCount` reconnecting clients to an
            // underloaded host. Back off if the excess shrank by less than half of that.
            guard batch.initialExcess - excess > batch.releasedConnectionCount / hostCount / 2 else {
                return self.backOff()
            }
        }
        let keptOpen = Double(localHost.notMarkedForClose)
        let localShare = Double(max(1, nodeConnectionCount)) / max(1, keptOpen)
        let limit = min(
            keptOpen * Self.maxConnectionsClosedPerRound.share,
            Double(Self.maxConnectionsClosedPerRound.count) / localShare
        )
        let hostRelease = max(0, min(keptOpen - mean, limit))
        var batch = self.currentClosingBatch ?? Batch(initialExcess: excess)
        batch.rounds += 1
        batch.releasedConnectionCount += hostRelease
        self.currentClosingBatch = batch
        self.fractionalConnectionsToClose += hostRelease * localShare
        let count = Int(self.fractionalConnectionsToClose)
        self.fractionalConnectionsToClose -= Double(count)
        return count > 0 ? .release(count) : .none
    }

    private mutating func backOff() -> Action {
        self.roundsToSkip = self.nextBackoffRounds
        self.nextBackoffRounds = min(self.nextBackoffRounds * Self.backoffRounds.factor, Self.backoffRounds.max)
        return .backOff(rounds: self.roundsToSkip)
    }
}
