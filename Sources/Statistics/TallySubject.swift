/// The subject of a ``Tally``, such as a pool or a backend.
package struct TallySubject: Hashable, Sendable {
    package enum Kind: Sendable {
        case node
        case pool
        case backend
        /// A listener: its connections, and what it refused.
        case listener
        case route
    }

    package var kind: Kind
    /// The name of the pool or of the listener; empty for the node.
    package var name: String
    /// The name of the backend, or the number of the route; empty for all others.
    package var part: String

    package static let node = TallySubject(.node)

    package init(_ kind: Kind, _ name: String = "", _ part: String = "") {
        self.kind = kind
        self.name = name
        self.part = part
    }
}

/// All that a node counts, in the order in which tallies are listed: the node, pools, backends, and what has no history.
package final class SubjectList: Sendable {
    /// The subjects; none occurs twice.
    package let all: [TallySubject]
    /// How many of them have a history; those come first.
    package let recorded: Int

    package init(_ all: [TallySubject]) {
        self.all = all
        recorded = all.prefix { [.node, .pool, .backend].contains($0.kind) }.count
    }
}
