/// The subject of a ``Tally``, such as a pool or a backend.
package struct TallySubject: Hashable, Sendable {
    /// In the order of a ``SubjectList``.
    package enum Kind: Int, CaseIterable, Sendable {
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
    /// The hashes of the subjects, of which none occurs twice; their names would take many times as much memory.
    let hashes: [Int]
    /// The first ones: the node and its pools.
    let heads: [TallySubject]
    /// How many of them have a history; those come first.
    let recorded: Int

    init(hashes: [Int], heads: [TallySubject], recorded: Int) {
        (self.hashes, self.heads, self.recorded) = (hashes, heads, recorded)
    }
}
