/// Identifies what a ``TrafficStats`` value measures, such as a pool or a backend.
package struct TrafficSubject: Hashable, Sendable {
    /// The kinds of traffic subject, in the order in which a ``TrafficSubjectList`` stores them.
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
    package var backendOrRoute: String

    package static let node = TrafficSubject(.node)

    package init(_ kind: Kind, _ name: String = "", _ child: String = "") {
        self.kind = kind
        self.name = name
        self.backendOrRoute = child
    }
}

/// Lists what a node's traffic counters measure, in counter order: the node, pools, backends, listeners and routes.
///
/// Listeners and routes have no traffic history.
package final class TrafficSubjectList: Sendable {
    /// A unique hash of each ``TrafficSubject``, which takes far less memory than its name.
    let hashes: [Int]
    /// The leading subjects: the node and its pools.
    let nodeAndPools: [TrafficSubject]
    /// The number of leading subjects that have a history.
    let subjectsWithHistoryCount: Int

    init(hashes: [Int], nodeAndPools: [TrafficSubject], subjectsWithHistoryCount: Int) {
        (self.hashes, self.nodeAndPools, self.subjectsWithHistoryCount) = (
            hashes, nodeAndPools, subjectsWithHistoryCount
        )
    }
}
