import Control
import Statistics

/// Decides when a drained backend is idle on every node.
///
/// Both the drain and the in-flight counts take time to propagate, so the count must stay at zero for several times
/// that delay. With sticky cookies, a backend keeps its clients until the pool's deadline.
struct DrainMonitor {
    enum Outcome: Equatable {
        /// Requests are in flight, or were a moment ago.
        case waiting(inFlight: Int)
        /// Nothing is in flight anywhere, and nothing will be.
        case idle
        /// The backend appears idle, but some members are unreachable.
        ///
        /// Carries the explanation.
        case unheard(String)
        /// The backend is gone or no longer draining.
        ///
        /// Carries the explanation.
        case ended(String)
    }

    /// How long the count must stay at zero.
    static let settling = Duration.seconds(1)
    /// The settle time after a member rejoins, since it has yet to learn of the drain.
    static let returning = Duration.seconds(3)
    /// The interval for polling the node.
    static let pollMicroseconds: UInt32 = 200_000

    private var idleSince: Duration?
    private var pause = Self.settling
    private var missing: [String] = []

    /// Processes one poll result.
    ///
    /// `backend` is nil if the pool no longer has it.
    mutating func saw(_ backend: BackendReport?, unheard: UnreachableMembers = .nobody, now: Duration) -> Outcome {
        guard let backend else { return .ended("is gone from the configuration") }
        guard backend.state == .draining else { return .ended("is not draining any more") }
        if follow(unheard) { idleSince = nil }
        // Clients with sticky sessions may return at any time.
        let isIdle = backend.inFlight.cluster == 0 && backend.inFlight.local == 0 && !backend.keepsSessions
        guard isIdle, unheard.doubtful.isEmpty else {
            idleSince = nil
            return .waiting(inFlight: max(backend.inFlight.cluster, backend.inFlight.local))
        }
        let since = idleSince ?? now
        idleSince = since
        guard now - since >= pause else { return .waiting(inFlight: 0) }
        return unheard.failure.map(Outcome.unheard) ?? .idle
    }

    /// Records the unreachable members, and returns whether any has rejoined since the last poll.
    private mutating func follow(_ unheard: UnreachableMembers) -> Bool {
        let before = missing
        missing = (unheard.recent + unheard.old).map { $0.name ?? "" }
        guard before.contains(where: { !missing.contains($0) }) else { return false }
        pause = Self.returning
        return true
    }
}
