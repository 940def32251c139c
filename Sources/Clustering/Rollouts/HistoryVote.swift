/// A node's vote for its rollout history, when members hold histories that cannot be merged.
package struct HistoryVote: Sendable {
    let host: String
    let history: RolloutHistory
    let isReady: Bool
    /// When the node's process started, in Unix milliseconds.
    let startedAt: UInt64

    package init(host: String, history: RolloutHistory, isReady: Bool, startedAt: UInt64) {
        (self.host, self.history, self.isReady, self.startedAt) = (host, history, isReady, startedAt)
    }

    /// Returns the unrelated history that must replace this node's, if any.
    ///
    /// The history of the most hosts wins, and the older one wins a tie. Hosts that did not respond count for this
    /// node's history.
    func winner(among others: [HistoryVote], unresponsiveHostCount: Int) -> RolloutHistory? {
        let all: [HistoryVote] = others + [self]
        let valid: [HistoryVote] = all.filter { !all.contains(where: $0.isOutdated) }
        func rank(_ candidate: RolloutHistory, adding extra: Int = 0) -> (Int, UInt64, UInt64) {
            let hosts: Set<String> = Set(valid.filter { $0.history.isFromSameCluster(as: candidate) }.map(\.host))
            let oldest: Rollout? = candidate.committedRollouts.last
            return (hosts.count + extra, .max - (oldest?.times.began ?? .max), oldest?.id ?? 0)
        }
        let rivals: [RolloutHistory] = valid.map(\.history).filter {
            $0.stableRevision != nil && !$0.isFromSameCluster(as: history)
        }
        let isSupported: Bool = valid.contains { $0.history.isFromSameCluster(as: history) }
        guard let best = rivals.max(by: { rank($0) < rank($1) }),
            rank(best) > rank(history, adding: isSupported ? unresponsiveHostCount : 0)
        else { return nil }
        return best
    }

    /// Whether this node seems to have returned with an old disk to a cluster in which `other` kept serving.
    ///
    /// Only a history without a lineage needs this guess.
    private func isOutdated(by other: HistoryVote) -> Bool {
        guard other.isReady, history.lineage.isEmpty || other.history.lineage.isEmpty,
            let own = history.committedRolloutInEffect?.times.ended,
            let later = other.history.committedRolloutInEffect?.times.ended, own < later
        else { return false }
        return (!isReady || startedAt > max(other.startedAt, later)) && !history.isFromSameCluster(as: other.history)
    }
}
