/// The clients in one shard of ``ClientConnectionCounts``.
struct ClientConnectionCountShard: Sendable {
    private struct Client {
        /// The client's connections on this node.
        var localConnectionCount: UInt32 = 0
        /// The number of other nodes that have asked for this client's local connection count.
        var requestingNodeCount: UInt32 = 0
        /// The client's connections on other nodes, as last reported.
        var remoteConnectionCount = 0
        /// The `client_limit` that applied to the client's latest connection.
        var limit: UInt32 = 0
        /// Whether the client is listed in `reportedClientKeys`, for reporting to other nodes.
        var isReported = false

        /// Whether the entry holds no state and can be removed.
        var isRemovable: Bool { self.localConnectionCount == 0 && self.remoteConnectionCount == 0 && !self.isReported }

        /// Whether the client has enough connections on this node that their count must be reported to other nodes.
        ///
        /// The threshold is half of this node's share of the limit: `limit / nodeCount / 2`.
        func reachesReportThreshold(_ nodeCount: Int) -> Bool {
            nodeCount > 1 && Int(self.localConnectionCount) * 2 * nodeCount >= Int(self.limit)
        }

        /// Whether the client's connection count must be sent to the other nodes.
        func needsReport(_ nodeCount: Int) -> Bool {
            self.localConnectionCount > 0 && (self.requestingNodeCount > 0 || self.reachesReportThreshold(nodeCount))
        }

        /// Increments the client's connection count unless it has reached the limit.
        mutating func acquire(limit: Int) -> Bool {
            guard Int(self.localConnectionCount) + self.remoteConnectionCount < limit else { return false }
            self.localConnectionCount += 1
            self.limit = UInt32(clamping: limit)
            return true
        }

        /// Starts sharing the client's connection count with other nodes if required; returns true if this call started
        /// it.
        mutating func startReportingIfNeeded(_ nodeCount: Int) -> Bool {
            guard !self.isReported, self.needsReport(nodeCount) else { return false }
            self.isReported = true
            return true
        }
    }

    /// The largest capacity that the client table keeps allocated once it is empty.
    private static let maxRetainedCapacity = 1_024

    private var clientsByHash: [UInt64: Client] = [:]
    /// The hashes of the clients whose connection counts are sent to other nodes.
    ///
    /// A client that no longer needs reporting stays listed until reports are next collected.
    private var reportedClientKeys: [UInt64] = []
    /// The connections that wait for a slot, oldest first.
    private var waitersByClient: [UInt64: [ClientSlotQueue.Waiter]] = [:]

    var clientCount: Int { self.clientsByHash.count }

    /// Counts a connection unless the client has reached the limit, which `clusterSize` nodes share.
    mutating func tryAcquire(_ clientHash: UInt64, limit: Int, clusterSize: Int) -> Bool {
        guard self.clientsByHash[clientHash, default: Client()].acquire(limit: limit) else { return false }
        if clusterSize > 1 { self.startReportingIfNeeded(forClient: clientHash, clusterSize: clusterSize) }
        return true
    }

    mutating func release(_ clientHash: UInt64) {
        guard let index = self.clientsByHash.index(forKey: clientHash),
            self.clientsByHash.values[index].localConnectionCount > 0
        else {
            assertionFailure("client connection count underflow")
            return
        }
        self.clientsByHash.values[index].localConnectionCount -= 1
        self.removeIfUnused(index)
    }

    private mutating func removeIfUnused(_ index: Dictionary<UInt64, Client>.Index) {
        guard self.clientsByHash.values[index].isRemovable else { return }
        self.clientsByHash.remove(at: index)
        if self.clientsByHash.isEmpty, self.clientsByHash.capacity > Self.maxRetainedCapacity {
            self.clientsByHash = [:]
        }
    }

    private mutating func startReportingIfNeeded(forClient key: UInt64, clusterSize: Int) {
        guard let index = self.clientsByHash.index(forKey: key) else { return }
        if self.clientsByHash.values[index].startReportingIfNeeded(clusterSize) { self.reportedClientKeys.append(key) }
    }

    // MARK: Waiting

    /// Adds a waiter, unless the client has as many as its limit.
    mutating func enqueue(_ waiter: ClientSlotQueue.Waiter, forClient key: UInt64) -> Bool {
        guard self.waitersByClient[key]?.count ?? 0 < waiter.limit else { return false }
        self.waitersByClient[key, default: []].append(waiter)
        return true
    }

    /// Removes a waiter, and returns whether it was still waiting.
    mutating func dequeue(_ waiter: ClientSlotQueue.Waiter, forClient key: UInt64) -> Bool {
        guard let index = self.waitersByClient[key]?.firstIndex(where: { $0 === waiter }) else { return false }
        self.waitersByClient[key]?.remove(at: index)
        if self.waitersByClient[key]?.isEmpty == true { self.waitersByClient[key] = nil }
        return true
    }

    /// Counts a connection for each of the client's waiters that now fits, and returns those waiters.
    mutating func admitWaiters(ofClient key: UInt64, clusterSize: Int) -> [ClientSlotQueue.Waiter] {
        var admitted: [ClientSlotQueue.Waiter] = []
        while let waiter = self.waitersByClient[key]?.first,
            self.tryAcquire(key, limit: waiter.limit, clusterSize: clusterSize), self.dequeue(waiter, forClient: key)
        {
            admitted.append(waiter)
        }
        return admitted
    }

    // MARK: Other nodes

    /// Rechecks which clients' connection counts must be shared, after the number of cluster nodes changed.
    mutating func recheckClientsToReport(clusterSize: Int) {
        for key in Array(self.clientsByHash.keys) {
            self.startReportingIfNeeded(forClient: key, clusterSize: clusterSize)
        }
    }

    /// Appends the per-client connection counts to send to other nodes, and stops reporting clients that no longer need
    /// it.
    mutating func collectReports(_ reports: inout [ClientConnectionCounts.Report], clusterSize: Int) {
        guard !self.reportedClientKeys.isEmpty else { return }
        let keys = self.reportedClientKeys
        self.reportedClientKeys.removeAll(keepingCapacity: true)
        for key in keys {
            guard let index = self.clientsByHash.index(forKey: key) else { continue }
            let client = self.clientsByHash.values[index]
            if client.needsReport(clusterSize) {
                self.reportedClientKeys.append(key)
                reports.append(
                    .init(
                        clientHash: key,
                        connectionCount: client.localConnectionCount,
                        requestsPeerCounts: client.reachesReportThreshold(clusterSize)
                    )
                )
            } else {
                self.clientsByHash.values[index].isReported = false
                self.removeIfUnused(index)
            }
        }
    }

    /// Replaces the connection count that another node reported for a client; nil means no report.
    mutating func replaceRemoteReport(
        _ old: ClientConnectionCounts.Report?,
        with new: ClientConnectionCounts.Report?,
        forClient key: UInt64,
        clusterSize: Int
    ) {
        var client = self.clientsByHash[key] ?? Client()
        client.remoteConnectionCount += Int(new?.connectionCount ?? 0) - Int(old?.connectionCount ?? 0)
        if new?.requestsPeerCounts == true { client.requestingNodeCount += 1 }
        if old?.requestsPeerCounts == true { client.requestingNodeCount -= 1 }
        self.clientsByHash[key] = client.isRemovable ? nil : client
        self.startReportingIfNeeded(forClient: key, clusterSize: clusterSize)
    }
}
