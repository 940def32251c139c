import Control
import Statistics

/// Decides when a drained backend is idle on every node.
///
/// Both the drain and the in-flight counts take time to propagate, so the count must stay at zero for several times
/// that delay. With sticky cookies, a backend keeps its clients until the pool's deadline.
struct BackendDrainMonitor {
    enum Outcome: Equatable {
        /// Requests are in flight, or were a moment ago.
        case waiting(inFlight: Int)
        /// No node has requests in flight to the backend, and none will send new ones.
        case idle
        /// The backend appears idle, but some members are unreachable.
        ///
        /// Carries the explanation.
        case unreachable(String)
        /// The backend is gone or no longer draining.
        ///
        /// Carries the explanation.
        case ended(String)
    }

    /// How long the in-flight count must stay at zero before the backend counts as idle.
    static let minIdleTime = Duration.seconds(1)
    /// The longer idle time required after a member rejoins, since it has yet to learn of the drain.
    static let minIdleTimeAfterRejoin = Duration.seconds(3)
    /// How often `apus drain --wait` polls the node's admin API.
    static let pollIntervalMicroseconds: UInt32 = 200_000

    private var idleSince: Duration?
    private var requiredIdleTime = Self.minIdleTime
    private var unreachableMemberNames: [String] = []

    /// Processes one poll result.
    ///
    /// `backend` is nil if the pool no longer has it.
    mutating func evaluatePoll(_ backend: BackendReport?, unreachable: UnreachableMembers = .empty, now: Duration)
        -> Outcome
    {
        guard let backend else { return .ended("is no longer in the configuration") }
        guard backend.state == .draining else { return .ended("is no longer draining") }
        // The pool may return to a backend that only drains itself at any time.
        guard !backend.isDrainedOnlyByItself else { return .ended("is no longer drained by an operator") }
        // A backend that still serves sticky sessions is not idle even with no requests in flight, since their clients
        // may return at any time.
        let inFlight: Int = max(backend.inFlight.cluster, backend.inFlight.local)
        return evaluate(
            inFlight: inFlight,
            isIdle: inFlight == 0 && !backend.servesStickySessions,
            unreachable: unreachable,
            now: now
        )
    }

    /// Processes one poll result of a drained or removed backend.
    mutating func evaluate(inFlight: Int, isIdle: Bool, unreachable: UnreachableMembers, now: Duration) -> Outcome {
        if detectRejoinedMembers(stillUnreachable: unreachable) { idleSince = nil }
        guard isIdle, unreachable.suspectedMemberNames.isEmpty else {
            idleSince = nil
            return .waiting(inFlight: inFlight)
        }
        let since = idleSince ?? now
        idleSince = since
        guard now - since >= requiredIdleTime else { return .waiting(inFlight: 0) }
        return unreachable.drainFailureReason.map(Outcome.unreachable) ?? .idle
    }

    /// Records the unreachable members, and returns whether any has rejoined since the last poll.
    private mutating func detectRejoinedMembers(stillUnreachable unreachable: UnreachableMembers) -> Bool {
        let before = unreachableMemberNames
        unreachableMemberNames = (unreachable.recentlyLost + unreachable.presumedGone).map { $0.name ?? "" }
        guard before.contains(where: { !unreachableMemberNames.contains($0) }) else { return false }
        requiredIdleTime = Self.minIdleTimeAfterRejoin
        return true
    }
}
