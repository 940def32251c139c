/// The health reports received from one peer, kept to forward to members that join later.
struct HealthReportTable: Sendable {
    private struct Entry: Sendable {
        var isUp: Bool
        var streak: UInt16
        var checkedAt: Duration
        /// When the member saw the backend come up.
        var upSince: Duration?
        /// The age of the backend's own drain at ``reportedAt``.
        var drainingForMilliseconds: UInt32?
        var reportedAt: Duration
        /// When the health report came from the member itself; nil when it came in a state transfer.
        var receivedDirectlyAt: Duration?
    }

    private var entries: [BackendKey: Entry] = [:]

    var isEmpty: Bool { entries.isEmpty }

    /// Stores a peer's health reports, for at most `maxCount` backends, and returns those that were accepted.
    ///
    /// `priorityPeriod` is nil if the reports came directly from that peer. If another member forwarded them, they replace only
    /// older reports, and none that was received directly within the last `priorityPeriod`.
    mutating func merge(
        _ healthReports: [HealthReport],
        now: Duration,
        maxCount: Int,
        preferringDirectFor priorityPeriod: Duration?
    )
        -> [HealthReport]
    {
        healthReports.filter { healthReport in
            let checkedAt = now - .milliseconds(Int64(healthReport.ageMilliseconds))
            if let old = entries[healthReport.key] {
                if let priorityPeriod {
                    // Prefer a recent report from the member itself to a forwarded one, which may have spent seconds in
                    // transit and be older than it claims.
                    guard checkedAt > old.checkedAt, old.receivedDirectlyAt.map({ now - $0 > priorityPeriod }) ?? true
                    else {
                        return false
                    }
                }
            } else if entries.count >= maxCount {
                return false
            }
            entries[healthReport.key] = Entry(
                isUp: healthReport.isUp,
                streak: healthReport.consecutiveResults,
                checkedAt: checkedAt,
                upSince: healthReport.upForMilliseconds.map { now - .milliseconds(Int64($0)) },
                drainingForMilliseconds: healthReport.drainingForMilliseconds,
                reportedAt: now,
                receivedDirectlyAt: priorityPeriod == nil ? now : nil
            )
            return true
        }
    }

    /// Returns the reports refreshed within the given time, with updated ages, sorted by backend.
    func recentReports(now: Duration, within: Duration) -> [HealthReport] {
        entries.filter { now - $0.value.reportedAt <= within }.sorted { $0.key < $1.key }.map { key, stored in
            HealthReport(
                key: key,
                isUp: stored.isUp,
                consecutiveResults: stored.streak,
                ageMilliseconds: UInt32(clamping: (now - stored.checkedAt).wholeMilliseconds),
                upForMilliseconds: stored.upSince.map { UInt32(clamping: (now - $0).wholeMilliseconds) },
                drainingForMilliseconds: stored.drainingForMilliseconds.map {
                    UInt32(clamping: UInt64($0) + (now - stored.reportedAt).wholeMilliseconds)
                }
            )
        }
    }

    /// Removes reports that have not been refreshed for `age`.
    mutating func removeExpired(now: Duration, after age: Duration) {
        guard !entries.isEmpty else { return }
        if entries.contains(where: { now - $0.value.reportedAt > age }) {
            entries = entries.filter { now - $0.value.reportedAt <= age }
        }
    }
}
