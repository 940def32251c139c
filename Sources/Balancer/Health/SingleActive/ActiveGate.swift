import Synchronization

/// The instruction that a node's data plane follows for a `single_active` pool.
package struct ActiveGate: Equatable, Sendable {
    package enum Phase: Sendable {
        /// New clients wait, and sessions on other backends may finish.
        case draining
        /// New clients wait, and sessions on other backends are closed.
        case closing
        /// New clients go to the backend.
        case open
        /// The node has no quorum: it rejects new clients and closes all sessions.
        case fenced
    }

    /// The chosen backend as this node's configuration has it, or nil before the first choice.
    package var target: ActiveTarget?
    package var phase: Phase = .draining
    /// The lease for sessions on the backend, or nil while the node still has the previous backend's lease.
    package var lease: ActiveLease?
    /// Whether the node has paused or stopped because too few hosts or servers respond.
    package internal(set) var lacksQuorum: Bool = false
    /// When the other members may have stopped waiting for this node, or nil if there are none.
    var expiresAt: Duration?

    package init() {}

    package var backend: String? { target?.name }

    /// Whether the node has a choice for which new clients must wait.
    package var isSwitching: Bool { target != nil && !lacksQuorum && (phase == .draining || phase == .closing) }

    /// Whether the node was paused for long enough to have missed a switch, so that new clients must wait.
    package func isExpired(now: Duration) -> Bool { expiresAt.map { $0 < now } ?? false }
}

/// A node's right to write to one server, which its sessions share and check from any thread.
package final class ActiveLease: Equatable, Sendable {
    /// The end in milliseconds, which is infinite if the node needs nobody's consent.
    private let end: Atomic<Double> = Atomic(0)
    private let waitsForRenewal: Atomic<Bool> = Atomic(false)

    /// Whether sessions wait while the lease is invalid, instead of closing.
    package var isResumable: Bool { waitsForRenewal.load(ordering: .sequentiallyConsistent) }

    /// Whether the lease is valid; the clock is read only if the lease can end.
    package func isValid(now: @autoclosure () -> Duration) -> Bool {
        let end: Double = end.load(ordering: .sequentiallyConsistent)
        return end == .infinity || Self.milliseconds(now()) < end
    }

    /// Sets the end of the lease, or nil for none.
    func setEnd(_ time: Duration?, isResumable: Bool = false) {
        // The order of these stores keeps a concurrent session from closing when it should wait.
        if isResumable { waitsForRenewal.store(true, ordering: .sequentiallyConsistent) }
        end.store(time.map(Self.milliseconds) ?? .infinity, ordering: .sequentiallyConsistent)
        if time != nil { waitsForRenewal.store(isResumable, ordering: .sequentiallyConsistent) }
    }

    private static func milliseconds(_ time: Duration) -> Double { time / .milliseconds(1) }

    package static func == (left: ActiveLease, right: ActiveLease) -> Bool { left === right }
}
