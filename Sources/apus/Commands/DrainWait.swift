import Control
import Statistics

/// Decides when a drained backend is idle on every node.
///
/// A node that has not heard of the drain yet may still give the backend work, and counts travel too. So the count must
/// stay zero for a while before it is believed: several times as long as an override and a count take to reach everyone.
/// A backend of a pool with sticky cookies has its clients until the pool's deadline.
struct DrainWait {
    enum Outcome: Equatable {
        /// Something is in flight, or was a moment ago.
        case waiting(inFlight: Int)
        /// Nothing is in flight anywhere, and nothing will be.
        case idle
        /// Nothing is in flight as far as is known, but not all members could be told and asked, for this reason.
        case unheard(String)
        /// Waiting makes no sense any more, for this reason.
        case ended(String)
    }

    /// How long the count must be zero.
    static let settling = Duration.seconds(1)
    /// The same after a member has come back, which has yet to hear of the drain.
    static let returning = Duration.seconds(3)
    /// Time between two questions to the node.
    static let pollMicroseconds: UInt32 = 200_000

    private var idleSince: Duration?
    private var pause = Self.settling
    private var missing: [String] = []

    /// Takes in what a node says of the backend, nil when its pool has no such backend, and of the members that are out of reach.
    mutating func saw(_ backend: BackendReport?, unheard: Unheard = .nobody, now: Duration) -> Outcome {
        guard let backend else { return .ended("is gone from the configuration") }
        guard backend.state == .draining else { return .ended("is not draining any more") }
        if follow(unheard) { idleSince = nil }
        // Its clients may come again at any moment.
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

    /// Notes who is out of reach.
    ///
    /// - Returns: Whether somebody has come back since the last look.
    private mutating func follow(_ unheard: Unheard) -> Bool {
        let before = missing
        missing = (unheard.recent + unheard.old).map { $0.name ?? "" }
        guard before.contains(where: { !missing.contains($0) }) else { return false }
        pause = Self.returning
        return true
    }
}
