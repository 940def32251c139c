package import Base

/// The backend that all members use for a `single_active` pool.
///
/// Of two choices, the greater one wins.
package struct ActiveChoice: BinaryPackable, Comparable, Sendable {
    /// Why the previous backend was replaced.
    package enum Reason: String, Sendable {
        case initial, failed, drained, removed, failback
    }

    /// The version from which first choices count down, which is below any current time in milliseconds.
    private static let firstVersion: UInt64 = 1 << 36

    package private(set) var version: UInt64 = 0
    package private(set) var backend: String = ""
    package private(set) var previous: String?
    package private(set) var reason: Reason = .initial
    /// The name of the member that made the choice.
    package private(set) var decider: String = ""

    package init() {}

    /// Creates a choice that outranks `old`.
    ///
    /// A first choice ranks below all earlier choices, so a new node that started alone cannot overrule its cluster.
    init(_ backend: String, replacing old: Self?, reason: Reason, decider: String, unixMilliseconds: UInt64) {
        version =
            old.map { max($0.version &+ 1, unixMilliseconds) }
            ?? Self.firstVersion - min(Self.firstVersion, unixMilliseconds / 1_000)
        (self.backend, previous, self.reason, self.decider) = (backend, old?.backend, reason, decider)
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&version)
        packer.packString(&backend)
        packer.packString(&previous)
        packer.packEnum(&reason, fallback: .failed)
        packer.packString(&decider)
    }

    /// Orders by version, and breaks ties as a shared table does.
    package static func < (left: Self, right: Self) -> Bool {
        guard left.version == right.version else { return left.version < right.version }
        return left != right && BinaryPacker.encode(left).lexicographicallyPrecedes(BinaryPacker.encode(right))
    }
}

/// The instruction that a node's data plane follows for a `single_active` pool.
package struct ActiveGate: Equatable, Sendable {
    package enum Phase: Sendable {
        /// New clients wait, and sessions on other backends may finish.
        case draining
        /// New clients wait, and sessions on other backends are closed.
        case closing
        /// New clients go to the backend.
        case open
    }

    /// The name of the chosen backend, or nil before the first choice.
    package var backend: String?
    package var phase: Phase = .draining
    /// When the other members may have stopped waiting for this node, or nil if there are none.
    var expiresAt: Duration?

    package init() {}

    /// Whether the node was paused for long enough to have missed a switch, so that new clients must wait.
    package func isExpired(now: Duration) -> Bool { expiresAt.map { $0 < now } ?? false }
}
