/// Identifies what a ``TrafficStats`` value measures, such as a pool or a backend.
package struct TrafficStatsKey: Hashable, Sendable {
    /// The kinds of object whose traffic is measured, in the order in which their counters are stored.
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
    /// The backend's name or the route's number; empty for a node, pool or listener.
    package var backendOrRoute: String

    package static let node = TrafficStatsKey(.node)

    package init(_ kind: Kind, _ name: String = "", _ child: String = "") {
        self.kind = kind
        self.name = name
        self.backendOrRoute = child
    }
}

/// Lists what a node's traffic counters measure, in counter order: the node, pools, backends, listeners and routes.
///
/// Listeners and routes have no traffic history.
package final class TrafficStatsKeyList: Sendable {
    /// A hash that identifies each node, pool, backend, listener and route, stored instead of its name to save memory.
    let keyHashes: [Int]
    /// The node and its pools, which come first in the list.
    let nodeAndPoolKeys: [TrafficStatsKey]
    /// The number of entries at the start of the list (the node, pools and backends) that have a traffic history.
    let nodePoolAndBackendKeyCount: Int

    init(hashes: [Int], nodeAndPools: [TrafficStatsKey], subjectsWithHistoryCount: Int) {
        (self.keyHashes, self.nodeAndPoolKeys, self.nodePoolAndBackendKeyCount) = (
            hashes, nodeAndPools, subjectsWithHistoryCount
        )
    }
}
