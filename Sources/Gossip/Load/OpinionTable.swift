/// The health reports received from one peer, kept to forward to members that join later.
struct HealthReportTable: Sendable {
    private struct Entry: Sendable {
        var isUp: Bool
        var streak: UInt16
        var checkedAt: Duration
        /// When the member saw the backend come up.
        var upSince: Duration?
        var statedAt: Duration
        /// When the health report came from the member itself; nil when it came in a state transfer.
        var heardAt: Duration?
    }

    private var held: [BackendKey: Entry] = [:]

    var isEmpty: Bool { held.isEmpty }

    /// Merges up to `max` health reports and returns those that are newer than the stored ones.
    ///
    /// For forwarded reports, `trust` is how long a directly received report takes precedence. It is nil for reports
    /// that arrive in order from the member itself.
    mutating func receive(_ opinions: [HealthReport], now: Duration, max: Int, after trust: Duration?) -> [HealthReport] {
        opinions.filter { opinion in
            let checkedAt = now - .milliseconds(Int64(opinion.ageMilliseconds))
            if let old = held[opinion.key] {
                if let trust {
                    // A state transfer may have taken seconds, which the ages in it do not include.
                    guard checkedAt > old.checkedAt, old.heardAt.map({ now - $0 > trust }) ?? true else { return false }
                }
            } else if held.count >= max {
                return false
            }
            held[opinion.key] = Entry(
                isUp: opinion.isUp,
                streak: opinion.streak,
                checkedAt: checkedAt,
                upSince: opinion.upForMilliseconds.map { now - .milliseconds(Int64($0)) },
                statedAt: now,
                heardAt: trust == nil ? now : nil
            )
            return true
        }
    }

    /// Returns the reports refreshed within the given time, with updated ages, sorted by backend.
    func fresh(now: Duration, within: Duration) -> [HealthReport] {
        held.filter { now - $0.value.statedAt <= within }.sorted { $0.key < $1.key }.map { key, held in
            HealthReport(
                key: key,
                isUp: held.isUp,
                streak: held.streak,
                ageMilliseconds: UInt32(clamping: (now - held.checkedAt).wholeMilliseconds),
                upForMilliseconds: held.upSince.map { UInt32(clamping: (now - $0).wholeMilliseconds) }
            )
        }
    }

    /// Removes reports that have not been refreshed for `age`.
    mutating func forget(now: Duration, after age: Duration) {
        guard !held.isEmpty else { return }
        if held.contains(where: { now - $0.value.statedAt > age }) {
            held = held.filter { now - $0.value.statedAt <= age }
        }
    }
}
