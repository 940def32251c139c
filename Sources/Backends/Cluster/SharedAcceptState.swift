import ApusConfiguration
import NIOConcurrencyHelpers
import Synchronization

/// Tells a node's acceptors whether to accept from shared listening sockets, and counts their connections.
package final class SharedAcceptState: Sendable {
    /// Whether an instance accepts new connections.
    enum Role: Sendable {
        /// No other instance on this host shares the listening sockets, so this one accepts all connections.
        case alone
        case accepting
        /// This instance accepts no connections, because other instances on the host do.
        case standby
    }

    /// Nanoseconds for which a suspended process leaves connections to its siblings after it resumes.
    ///
    /// A process killed by the watchdog resumes briefly to receive the signal, and would drop anything it accepted
    /// then.
    private static let resumeDelay: UInt64 = 100_000_000

    private struct PublishedRole {
        var role = Role.alone
        /// When the role was last published, in monotonic nanoseconds.
        var at: UInt64 = 0
        /// The time until which this instance leaves new connections to other instances, in monotonic nanoseconds.
        var standbyUntil: UInt64 = 0
    }

    private let publishedRole = NIOLockedValueBox(PublishedRole())
    private let reportLifetime: UInt64
    private let sharedSocketCount = Atomic(0)
    private let acceptedConnectionCount = Atomic<UInt32>(0)
    private let openCount = Atomic<UInt32>(0)

    /// `reportLifetime` is how long a published role is valid.
    ///
    /// An older role means that the process was suspended.
    init(reportLifetime: Duration) {
        self.reportLifetime = reportLifetime.nanoseconds
    }

    /// Whether to accept connections at `now`, in monotonic nanoseconds.
    package func shouldAccept(at now: UInt64) -> Bool {
        self.publishedRole.withLockedValue { published in
            published.role != .standby && now >= published.standbyUntil && !self.isStale(published, at: now)
        }
    }

    /// Publishes the node's role at `now`, in monotonic nanoseconds.
    ///
    /// Must be called periodically.
    func publish(_ role: Role, at now: UInt64) {
        self.publishedRole.withLockedValue { published in
            if self.isStale(published, at: now) { published.standbyUntil = now + Self.resumeDelay }
            published.role = role
            published.at = max(published.at, now)
        }
    }

    /// Whether the published role has expired.
    ///
    /// It never does without siblings, since no other instance could accept.
    private func isStale(_ published: PublishedRole, at now: UInt64) -> Bool {
        published.role != .alone && now > published.at &+ self.reportLifetime
    }

    /// Records that the node started accepting from a shared socket.
    package func socketOpened() { self.sharedSocketCount.wrappingAdd(1, ordering: .relaxed) }

    /// Records that the node stopped accepting from a shared socket.
    package func socketClosed() { self.sharedSocketCount.wrappingSubtract(1, ordering: .relaxed) }

    package func connectionOpened() {
        self.acceptedConnectionCount.wrappingAdd(1, ordering: .relaxed)
        self.openCount.wrappingAdd(1, ordering: .relaxed)
    }

    package func connectionClosed() { self.openCount.wrappingSubtract(1, ordering: .relaxed) }

    var openConnectionCount: UInt32 { self.openCount.load(ordering: .relaxed) }

    /// The number of accepted connections as reported to members.
    ///
    /// It is the count plus one and skips 0 when it wraps, since 0 means that the node accepts from no shared socket.
    var reportedAcceptCount: UInt32 {
        guard self.sharedSocketCount.load(ordering: .relaxed) > 0 else { return 0 }
        let count = self.acceptedConnectionCount.load(ordering: .relaxed) &+ 1
        return count == 0 ? 1 : count
    }
}
