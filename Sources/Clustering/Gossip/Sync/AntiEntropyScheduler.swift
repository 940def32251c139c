/// Decides when to exchange the full cluster state with a peer whose state hashes keep differing from this node's.
///
/// Brief differences are normal while updates spread. Transfers are rate-limited, and back off if they do not resolve
/// the difference, as when only one of the two nodes can reach a third.
struct AntiEntropyScheduler: Sendable {
    private static let minTransferInterval = Duration.seconds(1)
    private static let firstBackoff = Duration.seconds(4)
    private static let maxBackoff = Duration.seconds(32)
    private var digestMismatchSince: Duration?
    private var nextTransferAllowedAt = Duration.zero
    private var lastMismatch: (localDigest: GossipStateDigest, peerDigest: GossipStateDigest)?
    private var retryAt = Duration.zero
    private var backoff = Self.firstBackoff

    /// Compares the local state hashes with a peer's and returns the tables to synchronize.
    ///
    /// Returns none until a mismatch has lasted for `gracePeriod`, or while another transfer is running.
    mutating func sectionsToTransfer(
        localDigest: GossipStateDigest,
        peerDigest: GossipStateDigest,
        now: Duration,
        gracePeriod: Duration,
        isTransferRunning: Bool
    ) -> StateTransferContentFlags {
        guard localDigest != peerDigest else {
            digestMismatchSince = nil
            return []
        }
        guard let since = digestMismatchSince else {
            digestMismatchSince = now
            return []
        }
        guard !isTransferRunning, now - since >= gracePeriod, now >= nextTransferAllowedAt else { return [] }
        let isSame = lastMismatch.map { $0.localDigest == localDigest && $0.peerDigest == peerDigest } ?? false
        if isSame {
            guard now >= retryAt else { return [] }
            backoff = min(backoff * 2, Self.maxBackoff)
        } else {
            backoff = Self.firstBackoff
        }
        lastMismatch = (localDigest, peerDigest)
        retryAt = now + backoff
        nextTransferAllowedAt = now + Self.minTransferInterval
        var sections: StateTransferContentFlags = []
        if localDigest.membersHash != peerDigest.membersHash { sections.insert(.members) }
        if localDigest.overridesHash != peerDigest.overridesHash
            || localDigest.additionsHash != peerDigest.additionsHash
        {
            sections.insert(.overrides)
        }
        return sections
    }

    /// Restarts the grace period, so that the updates from a completed state transfer have time to spread.
    mutating func transferCompleted() {
        digestMismatchSince = nil
    }

    /// Resets the backoff after a state transfer fails, since it is meant for transfers that complete but leave states different.
    mutating func transferFailed() {
        lastMismatch = nil
    }

    /// Returns whether the rate limit allows a state transfer now and, if so, records it.
    ///
    /// Used for transfers that were not triggered by a digest mismatch.
    mutating func tryStartTransfer(now: Duration) -> Bool {
        guard now >= nextTransferAllowedAt else { return false }
        nextTransferAllowedAt = now + Self.minTransferInterval
        return true
    }
}
