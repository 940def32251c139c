/// Detects that the node cannot apply or store the cluster's committed revision.
struct RevisionMonitor {
    /// How long fetching and applying a revision may take before it is a problem.
    private static let gracePeriod: Duration = .seconds(5)

    private var behindSince: Duration?

    /// Returns the phrase that follows the node's name in the list of problems, or nil if all is well.
    ///
    /// The phrase omits the errors, which can quote the configuration.
    ///
    /// - Parameters:
    ///   - missingRevision: The number of the committed revision, if the node does not serve it.
    ///   - isInRollout: Whether the node takes part in a running rollout, which assigns its revision.
    ///   - now: The monotonic time.
    /// - Returns: The phrase, if there is a problem.
    mutating func update(missingRevision: Int?, isInRollout: Bool, now: Duration) -> String? {
        self.behindSince = missingRevision == nil || isInRollout ? nil : self.behindSince ?? now
        guard let missingRevision, let since = self.behindSince, now - since >= Self.gracePeriod else { return nil }
        return "does not serve the committed revision \(missingRevision); run 'apus rollout list' to see why"
    }
}
