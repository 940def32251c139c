import Base
import HTTPWire
import Routing

/// Aggregates the clients rejected by a TCP or UDP listener's limits until they are logged.
///
/// They get no access log lines, since these limits exist to handle floods.
struct RejectedClientLog: Sendable {
    struct LimitID: Hashable, Sendable {
        let listener: String
        let reason: LocalResponseReason
    }

    /// The clients rejected by one rate or connection limit.
    struct Rejections: Sendable {
        /// The address of the first client that this limit rejected.
        let firstClientAddress: String
        /// The number of rejected connections or datagrams.
        var count = 1
    }

    private var rejectionsByLimit: [LimitID: Rejections] = [:]
    private var throttle: LogThrottle<LimitID> = LogThrottle()

    /// Records that a TCP or UDP listener's limit rejected a client.
    mutating func addRejection(_ reason: LocalResponseReason, from client: IPAddress?, onListener listener: String) {
        let limit = LimitID(listener: listener, reason: reason)
        guard self.rejectionsByLimit[limit] == nil else {
            self.rejectionsByLimit[limit]?.count += 1
            return
        }
        self.rejectionsByLimit[limit] = Rejections(firstClientAddress: client?.text ?? "unknown")
    }

    /// Merges in another event loop's counts.
    mutating func merge(_ other: RejectedClientLog) {
        for (limit, more) in other.rejectionsByLimit {
            if self.rejectionsByLimit[limit] == nil {
                self.rejectionsByLimit[limit] = more
            } else {
                self.rejectionsByLimit[limit]?.count += more.count
            }
        }
    }

    /// Removes and returns all entries.
    mutating func takeAllEntries() -> RejectedClientLog {
        guard !self.rejectionsByLimit.isEmpty else { return self }
        defer { self = RejectedClientLog() }
        return self
    }

    /// Removes and returns the entries due for logging: the first rejection immediately, then a total per minute.
    mutating func takeEntriesDueForLogging(now: Duration) -> [(limit: LimitID, rejections: Rejections)] {
        let due = self.rejectionsByLimit.filter { self.throttle.allow($0.key, at: now) }
        for limit in due.keys { self.rejectionsByLimit[limit] = nil }
        return due.map { ($0.key, $0.value) }.sorted { $0.limit.listener < $1.limit.listener }
    }
}
