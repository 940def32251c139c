import ApusConfiguration
import NIOConcurrencyHelpers
import Synchronization

/// What the node's acceptors of shared sockets have in common: whether they take part, and what they count.
package final class SharedAccepting: Sendable {
    /// Whether an instance takes new connections.
    enum Part: Sendable {
        /// It has no siblings on its sockets, and takes all.
        case alone
        case takes
        /// It leaves them to its siblings.
        case leaves
    }

    /// Nanoseconds for which a node that was stopped leaves connections to its siblings when it runs again.
    ///
    /// A node that a watchdog kills runs again for an instant, so that it can die of the signal, and would take along what it
    /// accepts then.
    private static let restTime: UInt64 = 100_000_000

    private struct Published {
        var part = Part.alone
        /// When the part was last published, in nanoseconds of the monotonic clock.
        var at: UInt64 = 0
        /// Until when connections are left to siblings.
        var restsUntil: UInt64 = 0
    }

    private let published = NIOLockedValueBox(Published())
    private let wordLasts: UInt64
    private let sockets = Atomic(0)
    private let acceptedCount = Atomic<UInt32>(0)
    private let openCount = Atomic<UInt32>(0)

    /// `wordLasts`: How long a published part is valid: when it is older, the node was stopped, and does not know its part.
    init(wordLasts: Duration) {
        self.wordLasts = wordLasts.nanoseconds
    }

    /// Whether connections are taken at a moment of the monotonic clock, in nanoseconds.
    package func takesPart(at now: UInt64) -> Bool {
        self.published.withLockedValue { published in
            published.part != .leaves && now >= published.restsUntil && !self.isStale(published, at: now)
        }
    }

    /// Publishes the node's part at a moment of the monotonic clock, in nanoseconds; to be called again and again.
    func publish(_ part: Part, at now: UInt64) {
        self.published.withLockedValue { published in
            if self.isStale(published, at: now) { published.restsUntil = now + Self.restTime }
            published.part = part
            published.at = max(published.at, now)
        }
    }

    /// Whether a published part is too old; never for a node without siblings, which has nobody to leave connections to.
    private func isStale(_ published: Published, at now: UInt64) -> Bool {
        published.part != .alone && now > published.at &+ self.wordLasts
    }

    /// Accepting from one more socket began.
    package func socketOpened() { self.sockets.wrappingAdd(1, ordering: .relaxed) }

    /// Accepting from a socket ended.
    package func socketClosed() { self.sockets.wrappingSubtract(1, ordering: .relaxed) }

    package func connectionOpened() {
        self.acceptedCount.wrappingAdd(1, ordering: .relaxed)
        self.openCount.wrappingAdd(1, ordering: .relaxed)
    }

    package func connectionClosed() { self.openCount.wrappingSubtract(1, ordering: .relaxed) }

    var connections: UInt32 { self.openCount.load(ordering: .relaxed) }

    /// The count of accepted connections as members are told.
    ///
    /// It is one more than there were, modulo 2^32 without 0, since 0 says that this node accepts from no shared socket.
    var acceptedTold: UInt32 {
        guard self.sockets.load(ordering: .relaxed) > 0 else { return 0 }
        let count = self.acceptedCount.load(ordering: .relaxed) &+ 1
        return count == 0 ? 1 : count
    }
}
