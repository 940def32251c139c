/// Identifies what a ``TrafficStats`` value measures, such as a pool or a backend.
package struct TrafficSubject: Hashable, Sendable {
    /// In the order of a ``TrafficSubjectList``.
    package enum Kind: Int, CaseIterable, Sendable {
        case node
        case pool
        case backend
        /// A listener's accepted and rejected connections.
        case listener
        case route
    }

    package var kind: Kind
    /// The name of the pool or of the listener; empty for the node.
    package var name: String
    /// The name of the backend, or the number of the route; empty for all others.
    package var child: String

    package static let node = TrafficSubject(.node)

    package init(_ kind: Kind, _ name: String = "", _ child: String = "") {
        self.kind = kind
        self.name = name
        self.child = child
    }
}

/// A node's subjects in counter order: the node, pools, backends, and then those without history.
package final class TrafficSubjectList: Sendable {
    /// The subjects' unique hashes.
    ///
    /// Their names would take far more memory.
    let hashes: [Int]
    /// The leading subjects: the node and its pools.
    let topLevel: [TrafficSubject]
    /// The number of leading subjects that have a history.
    let historyCount: Int

    init(hashes: [Int], topLevel: [TrafficSubject], historyCount: Int) {
        (self.hashes, self.topLevel, self.historyCount) = (hashes, topLevel, historyCount)
    }
}
