import ApusConfiguration
import NIOConcurrencyHelpers
import Synchronization

/// Controls whether this instance accepts from listening sockets shared with others on the host, and counts its accepts.
package final class SharedSocketAcceptState: Sendable {
    /// Whether an instance accepts new connections.
    enum Role: Sendable {
        /// No other instance on this host shares the listening sockets, so this one accepts all connections.
        case alone
        case accepting
        /// This instance accepts no connections, because other instances on the host do.
        case standby
    }

    /// How long a process that resumes from suspension leaves new connections to other instances on the host, in nanoseconds.
    ///
    /// When the watchdog kills a suspended process, the process resumes briefly to receive the signal. Any connection
    /// that it accepted then would be lost.
    private static let resumeDelayNanoseconds: UInt64 = 100_000_000

    private struct PublishedRole {
        var role = Role.alone
        /// When this instance's accept or standby role was last set, in monotonic nanoseconds.
        var publishedAt: UInt64 = 0
        /// The time until which this instance leaves new connections to other instances, in monotonic nanoseconds.
        var standbyUntil: UInt64 = 0
    }

    private let publishedRole = NIOLockedValueBox(PublishedRole())
    private let roleLifetimeNanoseconds: UInt64
    private let sharedSocketCount = Atomic(0)
    private let acceptedConnectionCount = Atomic<UInt32>(0)
    private let openConnectionCounter = Atomic<UInt32>(0)

    /// Creates the state.
    ///
    /// If ``publishAcceptRole(_:at:)`` is not called for `roleLifetimeNanoseconds`, the process is assumed to have been suspended.
    init(reportLifetime: Duration) {
        self.roleLifetimeNanoseconds = reportLifetime.nanoseconds
    }

    /// Whether to accept connections at `now`, in monotonic nanoseconds.
    package func shouldAccept(at now: UInt64) -> Bool {
        self.publishedRole.withLockedValue { published in
            published.role != .standby && now >= published.standbyUntil && !self.isStale(published, at: now)
        }
    }

    /// Publishes whether this instance accepts connections from shared sockets, as of `now` in monotonic nanoseconds.
    ///
    /// Must be called periodically.
    func publishAcceptRole(_ role: Role, at now: UInt64) {
        self.publishedRole.withLockedValue { published in
            if self.isStale(published, at: now) { published.standbyUntil = now + Self.resumeDelayNanoseconds }
            published.role = role
            published.publishedAt = max(published.publishedAt, now)
        }
    }

    /// Whether the last decision to accept connections or stand by has expired.
    ///
    /// It never expires for the only instance on a host, since no other instance could accept connections.
    private func isStale(_ published: PublishedRole, at now: UInt64) -> Bool {
        published.role != .alone && now > published.publishedAt &+ self.roleLifetimeNanoseconds
    }

    /// Records that the node started accepting from a shared socket.
    package func socketOpened() { self.sharedSocketCount.wrappingAdd(1, ordering: .relaxed) }

    /// Records that the node stopped accepting from a shared socket.
    package func socketClosed() { self.sharedSocketCount.wrappingSubtract(1, ordering: .relaxed) }

    package func connectionOpened() {
        self.acceptedConnectionCount.wrappingAdd(1, ordering: .relaxed)
        self.openConnectionCounter.wrappingAdd(1, ordering: .relaxed)
    }

    package func connectionClosed() { self.openConnectionCounter.wrappingSubtract(1, ordering: .relaxed) }

    var openConnectionCount: UInt32 { self.openConnectionCounter.load(ordering: .relaxed) }

    /// The accepted connection counter that is reported to other members.
    ///
    /// It starts at 1 and skips 0 when it wraps, since 0 means that the node accepts from no shared listening socket.
    var reportedAcceptCount: UInt32 {
        guard self.sharedSocketCount.load(ordering: .relaxed) > 0 else { return 0 }
        let count = self.acceptedConnectionCount.load(ordering: .relaxed) &+ 1
        return count == 0 ? 1 : count
    }
}
