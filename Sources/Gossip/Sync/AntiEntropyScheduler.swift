/// Starts a rate-limited state transfer when a digest mismatch persists.
///
/// In a busy cluster, digests differ briefly while updates spread. If two members cannot converge because one cannot
/// reach a third, transfers do not help, so they back off.
struct AntiEntropyScheduler: Sendable {
    private static let minimumInterval = Duration.seconds(1)
    private static let firstBackoff = Duration.seconds(4)
    private static let maxBackoff = Duration.seconds(32)
    private var digestMismatchSince: Duration?
    private var nextTransferAllowedAt = Duration.zero
    private var lastMismatch: (mine: Digest, theirs: Digest)?
    private var retryAt = Duration.zero
    private var backoff = Self.firstBackoff

    /// Compares digests and returns the sections to transfer, which are none until they have differed for
    /// `gracePeriod`.
    mutating func compare(
        mine: Digest,
        theirs: Digest,
        now: Duration,
        gracePeriod: Duration
    ) -> TransferSections {
        guard mine != theirs else {
            digestMismatchSince = nil
            return []
        }
        guard let since = digestMismatchSince else {
            digestMismatchSince = now
            return []
        }
        guard now - since >= gracePeriod, now >= nextTransferAllowedAt else { return [] }
        let isSame = lastMismatch.map { $0.mine == mine && $0.theirs == theirs } ?? false
        if isSame {
            guard now >= retryAt else { return [] }
            backoff = min(backoff * 2, Self.maxBackoff)
        } else {
            backoff = Self.firstBackoff
        }
        lastMismatch = (mine, theirs)
        retryAt = now + backoff
        digestMismatchSince = nil
        nextTransferAllowedAt = now + Self.minimumInterval
        var sections: TransferSections = []
        if mine.members != theirs.members { sections.insert(.members) }
        if mine.overrides != theirs.overrides || mine.additions != theirs.additions { sections.insert(.overrides) }
        return sections
    }

    /// Resets the backoff after a failed transfer, since a successful one may still resolve the mismatch.
    mutating func transferFailed() {
        lastMismatch = nil
    }

    /// Returns whether a transfer unrelated to digests may start now, and counts it.
    mutating func tryStartTransfer(now: Duration) -> Bool {
        guard now >= nextTransferAllowedAt else { return false }
        nextTransferAllowedAt = now + Self.minimumInterval
        return true
    }
}
