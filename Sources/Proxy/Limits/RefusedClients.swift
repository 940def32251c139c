import Base
import HTTPWire
import Logging
import NIOConcurrencyHelpers
import Routing

/// Clients that a limit of a tcp or udp listener has turned away, until the log tells of them.
///
/// They have no lines of their own in the access log, since a flood of them is what such limits are for.
struct RefusedClients: Sendable {
    struct Limit: Hashable, Sendable {
        let listener: String
        let reason: AnswerReason
    }

    /// What one limit has turned away.
    struct Refusals: Sendable {
        /// The address of the first client.
        let client: String
        /// How many connections or datagrams.
        var count = 1
    }

    /// Seconds between two log lines about one limit.
    private static let interval = Duration.seconds(60)

    private var refusals: [Limit: Refusals] = [:]
    /// When the log last told of each limit.
    private var toldAt: [Limit: Duration] = [:]

    /// A client was turned away.
    mutating func add(_ reason: AnswerReason, by client: IPAddress?, at listener: String) {
        let limit = Limit(listener: listener, reason: reason)
        guard self.refusals[limit] == nil else {
            self.refusals[limit]?.count += 1
            return
        }
        self.refusals[limit] = Refusals(client: client?.text ?? "unknown")
    }

    /// Takes over what another event loop has noted.
    mutating func merge(_ other: RefusedClients) {
        for (limit, more) in other.refusals {
            if self.refusals[limit] == nil {
                self.refusals[limit] = more
            } else {
                self.refusals[limit]?.count += more.count
            }
        }
    }

    /// Returns everything and forgets it.
    mutating func take() -> RefusedClients {
        guard !self.refusals.isEmpty else { return self }
        defer { self = RefusedClients() }
        return self
    }

    /// Returns and forgets what the log is to tell of now: the first refusal at once, then the sum of each minute.
    mutating func takeDue(now: Duration) -> [(limit: Limit, refusals: Refusals)] {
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
    /// Tells the log of clients that limits turned away.
    func tell(_ refused: RefusedClients, now: Duration) {
        let due = self.refused.withLockedValue { all in
            all.merge(refused)
            return all.takeDue(now: now)
        }
        for (limit, refusals) in due {
            let isRate = limit.reason == .rateLimited
            self.logger.warning(
                "clients are turned away: they exceed the listener's \(isRate ? "rate_limit" : "client_limit")",
                metadata: [
                    "listener": "\(limit.listener)", "client": "\(refusals.client)", "count": "\(refusals.count)",
                ]
            )
        }
    }
}
