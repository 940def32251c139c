import Gossip

/// Finds operator overrides whose backend has been missing from service discovery on all running members for a while.
///
/// A leftover drain override could otherwise apply to a new container that reuses the address. The other members'
/// backends are known from their load reports.
struct StaleBackendOverrideTracker {
    /// How long a backend must be missing from service discovery before its overrides are removed.
    static let gracePeriod = Duration.seconds(20)

    private struct MissingBackend {
        /// The time at which the backend disappeared from this node's discovery.
        var missingSince: Duration
        /// When another member last listed the backend in a load report.
        var lastReportedAt: Duration?
    }

    private var missingBackends: [BackendOverride.Subject: MissingBackend] = [:]
    private var overrideSubjectsByBackend: [BackendKey: Set<BackendOverride.Subject>] = [:]

    /// Whether any overridden backend is currently missing from its pool.
    var hasMissingBackends: Bool { !overrideSubjectsByBackend.isEmpty }

    /// Records the backends in another member's load report.
    mutating func recordReportedBackends(_ counts: [LoadReport.BackendCount], at now: Duration) {
        guard hasMissingBackends else { return }
        for count in counts {
            for subject in overrideSubjectsByBackend[count.key] ?? [] { missingBackends[subject]?.lastReportedAt = now }
        }
    }

    /// Records which overridden backends are currently missing from this node's service discovery.
    ///
    /// - Returns: The overrides whose backend has been missing on all members for the grace period.
    mutating func updateAndFindStale(
        missingBackends missingKeys: [BackendOverride.Subject: BackendKey],
        at now: Duration
    ) -> [BackendOverride.Subject] {
        missingBackends = missingKeys.reduce(into: [:]) {
            $0[$1.key] = missingBackends[$1.key] ?? MissingBackend(missingSince: now)
        }
        overrideSubjectsByBackend = missingKeys.reduce(into: [:]) { $0[$1.value, default: []].insert($1.key) }
        return missingBackends.filter { _, absence in
            // A member keeps listing a removed backend in its load reports for a while, so count that time towards the grace period.
            let isReported =
                absence.lastReportedAt.map { now - $0 < Self.gracePeriod - LoadReport.minTimeToReportRemovedBackend }
                ?? false
            return !isReported && now - absence.missingSince >= Self.gracePeriod
        }.keys.sorted()
    }
}
