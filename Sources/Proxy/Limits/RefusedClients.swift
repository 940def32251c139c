import Base
import HTTPWire
import Logging
import NIOConcurrencyHelpers
import Routing

/// Aggregates the clients rejected by a TCP or UDP listener's limits until they are logged.
///
/// They get no access log lines, since these limits exist to handle floods.
struct RejectedClientLog: Sendable {
    struct Limit: Hashable, Sendable {
        let listener: String
        let reason: LocalResponseReason
    }

    /// The rejections by one limit.
    struct Rejections: Sendable {
        /// The address of the first client.
        let client: String
        /// The number of rejected connections or datagrams.
        var count = 1
    }

    /// Seconds between two log lines about one limit.
    private static let interval = Duration.seconds(60)

    private var refusals: [Limit: Rejections] = [:]
    private var toldAt: [Limit: Duration] = [:]

    /// Records a rejection.
    mutating func add(_ reason: LocalResponseReason, by client: IPAddress?, at listener: String) {
        let limit = Limit(listener: listener, reason: reason)
        guard self.refusals[limit] == nil else {
            self.refusals[limit]?.count += 1
            return
        }
        self.refusals[limit] = Rejections(client: client?.text ?? "unknown")
    }

    /// Merges in another event loop's counts.
    mutating func merge(_ other: RejectedClientLog) {
        for (limit, more) in other.refusals {
            if self.refusals[limit] == nil {
                self.refusals[limit] = more
            } else {
                self.refusals[limit]?.count += more.count
            }
        }
    }

    /// Removes and returns all entries.
    mutating func take() -> RejectedClientLog {
        guard !self.refusals.isEmpty else { return self }
        defer { self = RejectedClientLog() }
        return self
    }

    /// Removes and returns the entries due for logging: the first rejection immediately, then a total per minute.
    mutating func takeDue(now: Duration) -> [(limit: Limit, refusals: Rejections)] {
        self.toldAt = self.toldAt.filter { now - $0.value < Self.interval }
        let due = self.refusals.filter { self.toldAt[$0.key] == nil }
        for limit in due.keys {
            self.toldAt[limit] = now
            self.refusals[limit] = nil
        }
        return due.map { ($0.key, $0.value) }.sorted { $0.limit.listener < $1.limit.listener }
    }
}

extension ProxyServer {
    /// Merges in an event loop's rejections and logs those that are due.
    func tell(_ refused: RejectedClientLog, now: Duration) {
        let due = self.refused.withLockedValue { all in
            all.merge(refused)
            return all.takeDue(now: now)
        }
        for (limit, refusals) in due {
            let isRate = limit.reason == .rateLimited
            self.logger.warning(
                "clients rejected by the listener's \(isRate ? "rate_limit" : "client_limit")",
                metadata: [
                    "listener": "\(limit.listener)", "client": "\(refusals.client)", "count": "\(refusals.count)",
                ]
            )
        }
    }
}
