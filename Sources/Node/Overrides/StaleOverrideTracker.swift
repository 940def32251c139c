import Gossip

/// Finds overrides whose backend has been missing from service discovery on all running members for a while.
///
/// Addresses are reused, so a stale override could drain a new container. No query is needed, because members of every
/// release list all their backends in their load reports.
struct StaleOverrideTracker {
    /// How long a backend must be missing from service discovery before its overrides are removed.
    static let gracePeriod = Duration.seconds(20)

    private struct MissingBackend {
        /// The time at which the backend disappeared from this node's discovery.
        var since: Duration
        /// The time at which another member last reported the backend.
        var lastReported: Duration?
    }

    private var missingBackends: [BackendOverride.Subject: MissingBackend] = [:]
    private var subjectsByBackend: [BackendKey: Set<BackendOverride.Subject>] = [:]

    /// Whether any missing backend is being tracked.
    var hasMissingBackends: Bool { !subjectsByBackend.isEmpty }

    /// Records the backends in another member's load report.
    mutating func observe(_ counts: [LoadReport.BackendCount], at now: Duration) {
        guard hasMissingBackends else { return }
        for count in counts {
            for subject in subjectsByBackend[count.key] ?? [] { missingBackends[subject]?.lastReported = now }
        }
    }

    /// Updates the set of locally missing backends, each with its key in load reports.
    ///
    /// - Returns: The subjects of the overrides that are now stale.
    mutating func update(_ gone: [BackendOverride.Subject: BackendKey], at now: Duration) -> [BackendOverride.Subject] {
        missingBackends = gone.reduce(into: [:]) { $0[$1.key] = missingBackends[$1.key] ?? MissingBackend(since: now) }
        subjectsByBackend = gone.reduce(into: [:]) { $0[$1.value, default: []].insert($1.key) }
        return missingBackends.filter { _, absence in
            // A member keeps reporting a removed backend for a while.
            let isReported =
                absence.lastReported.map { now - $0 < Self.gracePeriod - LoadReport.removedBackendReportTime } ?? false
            return !isReported && now - absence.since >= Self.gracePeriod
        }.keys.sorted()
    }
}
