import Synchronization

/// Cluster-wide concurrent connection counts per client, for all client limits.
///
/// Only clients with open connections have an entry, so entries never outnumber connections.
///
/// To save traffic, a node reports a client, and requests the other nodes' counts for it, only once the client has
/// `limit / nodeCount / 2` local connections. A client passes that threshold on at least one node before it reaches the
/// limit, so all nodes know its total by then.
package final class ClientConnectionCounts: Sendable {
    /// One node's connection count for a client.
    package struct Report: Sendable, Equatable {
        /// The hash that identifies the client, equal on all nodes.
        package var clientHash: UInt64
        /// The client's connections on the reporting node.
        package var connectionCount: UInt32
        /// Whether the other nodes should report their connection counts for this client.
        package var requestsPeerCounts: Bool

        package init(clientHash: UInt64, connectionCount: UInt32, requestsPeerCounts: Bool) {
            self.clientHash = clientHash
            self.connectionCount = connectionCount
            self.requestsPeerCounts = requestsPeerCounts
        }
    }

    private static let shardBits: UInt64 = 6
    /// The maximum number of per-client connection counts stored for each other node, which is more than any node reports.
    private static let maxRemoteClients = 1 << 16

    /// A separately locked subset of the clients, to reduce contention between event loops.
    private final class Shard: Sendable {
        let clients = Mutex(ClientConnectionCountShard())
    }

    private let shards = (0..<(1 << ClientConnectionCounts.shardBits)).map { _ in Shard() }
    /// The number of nodes that share the per-client connection limits, including this one.
    private let clusterSize = Atomic(1)
    /// The connection counts that other nodes last reported, by node name and client hash.
    private let remoteReportsByNode = Mutex<[String: [UInt64: Report]]>([:])

    package init() {}

    private func shard(forClient key: UInt64) -> Shard { self.shards[Int(key >> (64 - Self.shardBits))] }

    // MARK: Connections

    /// Counts one more connection of a client, unless it has reached the limit; returns whether it was counted.
    func tryAcquire(_ clientHash: UInt64, limit: Int) -> Bool {
        let nodeCount = self.clusterSize.load(ordering: .relaxed)
        return self.shard(forClient: clientHash).clients.withLock {
            $0.tryAcquire(clientHash, limit: limit, clusterSize: nodeCount)
        }
    }

    /// Decrements a client's connection count.
    func release(_ clientHash: UInt64) { self.update(clientHash) { $0.release(clientHash) } }

    /// Changes a client's state, and gives the slots that are free afterwards to its waiters.
    func update<Result: Sendable>(_ clientHash: UInt64, _ change: (inout ClientConnectionCountShard) -> Result)
        -> Result
    {
        let nodeCount: Int = self.clusterSize.load(ordering: .relaxed)
        let (result, admitted): (Result, [ClientSlotQueue.Waiter]) = self.shard(forClient: clientHash).clients.withLock
        {
            (change(&$0), $0.admitWaiters(ofClient: clientHash, clusterSize: nodeCount))
        }
        for waiter in admitted { waiter.onSlot(ClientConnectionSlot(clientHash: clientHash, in: self)) }
        return result
    }

    var clientCount: Int { self.shards.reduce(0) { $0 + $1.clients.withLock { $0.clientCount } } }

    // MARK: Other nodes

    /// Sets the number of nodes that share the per-client connection limits, including this one.
    package func setClusterSize(_ nodeCount: Int) {
        guard self.clusterSize.exchange(nodeCount, ordering: .relaxed) != nodeCount else { return }
        for shard in self.shards { shard.clients.withLock { $0.recheckClientsToReport(clusterSize: nodeCount) } }
    }

    /// Returns the per-client connection counts that other nodes need to enforce the limits.
    ///
    /// Returns up to `maxCount` clients, preferring those with the most connections.
    package func reportsForPeers(maxClients maxCount: Int) -> [Report] {
        let nodeCount = self.clusterSize.load(ordering: .relaxed)
        guard nodeCount > 1 else { return [] }
        var reports: [Report] = []
        for shard in self.shards { shard.clients.withLock { $0.collectReports(&reports, clusterSize: nodeCount) } }
        guard reports.count > maxCount else { return reports }
        reports.sort { $0.connectionCount > $1.connectionCount }
        // Sort by client hash to keep the order mostly stable between reports.
        return reports.prefix(maxCount).sorted { $0.clientHash < $1.clientHash }
    }

    /// Applies the per-client connection counts of another node, which are totals rather than deltas.
    ///
    /// A count of 0 removes the client.
    package func receive(_ reports: [Report], from node: String) {
        guard !reports.isEmpty else { return }
        self.remoteReportsByNode.withLock { remoteReportsByNode in
            // Take the node's reports out of the dictionary before mutating them, to avoid copy-on-write.
            var known = remoteReportsByNode.removeValue(forKey: node) ?? [:]
            for report in reports {
                let (before, after) = (known[report.clientHash], report.connectionCount > 0 ? report : nil)
                guard before != after, before != nil || known.count < Self.maxRemoteClients else { continue }
                known[report.clientHash] = after
                self.replaceRemoteReport(before, with: after, forClient: report.clientHash)
            }
            if !known.isEmpty { remoteReportsByNode[node] = known }
        }
    }

    /// Removes the per-client connection counts reported by a node that has left the cluster.
    package func removeCounts(reportedByNode node: String) {
        self.remoteReportsByNode.withLock { remoteReportsByNode in
            for report in (remoteReportsByNode.removeValue(forKey: node) ?? [:]).values {
                self.replaceRemoteReport(report, with: nil, forClient: report.clientHash)
            }
        }
    }

    private func replaceRemoteReport(_ old: Report?, with new: Report?, forClient key: UInt64) {
        let nodeCount = self.clusterSize.load(ordering: .relaxed)
        self.update(key) { $0.replaceRemoteReport(old, with: new, forClient: key, clusterSize: nodeCount) }
    }
}

/// A connection counted against its client's limit.
///
/// It must be released exactly once.
package struct ClientConnectionSlot: Sendable {
    package let clientHash: UInt64
    private let counts: ClientConnectionCounts

    init(clientHash: UInt64, in counts: ClientConnectionCounts) {
        self.clientHash = clientHash
        self.counts = counts
    }

    package func release() { self.counts.release(self.clientHash) }
}
