package import Base

/// The backend that all members use for a `single_active` pool.
///
/// A node only ever moves to a greater choice.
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
    /// The backend's address, which comparisons ignore; nil in a stored choice that has only a name.
    package internal(set) var server: String?

    var target: ActiveTarget { ActiveTarget(name: backend, server: server) }

    package init() {}

    /// Creates a choice that outranks `old`.
    ///
    /// A first choice ranks below all earlier choices, so a new node that started alone cannot overrule its cluster.
    init(_ target: ActiveTarget, replacing old: Self?, reason: Reason, decider: String, unixMilliseconds: UInt64) {
        version =
            old.map { max($0.version &+ 1, unixMilliseconds) }
            ?? Self.firstVersion - min(Self.firstVersion, unixMilliseconds / 1_000)
        (self.backend, previous, self.reason, self.decider) = (target.name, old?.backend, reason, decider)
        server = target.server
    }

    /// Returns this choice ranked just above `rival`.
    ///
    /// It names no previous backend, so the rival's side sees a conflict and closes its sessions at once.
    func overruling(_ rival: Self) -> Self {
        var choice: Self = self
        (choice.version, choice.previous) = (rival.version &+ 1, nil)
        return choice
    }

    /// Returns this choice with its backend's new name or address.
    func renamed(to target: ActiveTarget) -> Self {
        var choice: Self = self
        (choice.version, choice.backend, choice.server) = (version &+ 1, target.name, target.server)
        return choice
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&version)
        packer.packString(&backend)
        packer.packString(&previous)
        packer.packEnum(&reason, fallback: .failed)
        packer.packString(&decider)
        packer.packString(&server)
    }

    package static func == (left: Self, right: Self) -> Bool {
        (left.version, left.backend, left.reason, left.decider) == (
            right.version, right.backend, right.reason, right.decider
        )
            && left.previous == right.previous
    }

    /// Orders by version, and breaks ties as a shared table does.
    package static func < (left: Self, right: Self) -> Bool {
        guard left.version == right.version else { return left.version < right.version }
        return left != right && BinaryPacker.encode(left).lexicographicallyPrecedes(BinaryPacker.encode(right))
    }
}

/// A backend as members refer to it; a reload may change either its name or its address.
package struct ActiveTarget: Hashable, Sendable {
    package var name: String = ""
    /// The address, or nil if it comes from a stored choice that has only a name.
    package var server: String?

    package init(name: String, server: String?) { (self.name, self.server) = (name, server) }

    /// Returns the backend's index in a configuration, preferring a match by address to a match by name.
    package func index(in targets: [Self]) -> Int? {
        targets.firstIndex(of: self) ?? targets.firstIndex(where: isSameServer)
            ?? targets.firstIndex { $0.name == name }
    }

    func isSameServer(as other: Self) -> Bool {
        server == nil || other.server == nil ? name == other.name : server == other.server
    }
}
