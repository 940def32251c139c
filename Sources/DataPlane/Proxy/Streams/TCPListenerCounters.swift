import Backends
import Statistics

/// One event loop's connection and byte counts for one TCP listener and backend.
final class TCPBackendTrafficCounters {
    let poolName: String
    /// The counted backend, or nil if this counter totals all removed backends.
    let backend: SharedBackendState?
    /// The number of open connections.
    var openConnections = 0
    /// The total number of connections.
    var totalConnections: UInt64 = 0
    /// Bytes received from clients.
    var bytesFromClients: UInt64 = 0
    /// Bytes sent to clients.
    var bytesToClients: UInt64 = 0

    init(poolName: String, backend: SharedBackendState?) {
        self.poolName = poolName
        self.backend = backend
    }
}

/// The counters of one tcp listener on one event loop.
struct TCPListenerCounters {
    private var countersByBackendID: [ObjectIdentifier: TCPBackendTrafficCounters] = [:]
    /// The counters of removed backends that still had connections at the last check.
    private var drainingBackendCounters: [TCPBackendTrafficCounters] = []
    /// The bytes that backends transferred after their removal, by pool.
    private var removedBackendTotalsByPool: [String: TCPBackendTrafficCounters] = [:]

    /// Counts a new connection to a backend, and returns the counter for its bytes and its close.
    mutating func countConnection(at backend: SharedBackendState, of pool: PerLoopPoolState)
        -> TCPBackendTrafficCounters
    {
        let key = ObjectIdentifier(backend)
        let counter =
            self.countersByBackendID[key] ?? TCPBackendTrafficCounters(poolName: pool.settings.name, backend: backend)
        self.countersByBackendID[key] = counter
        counter.openConnections += 1
        counter.totalConnections &+= 1
        return counter
    }

    /// Restarts a removed backend's counter, which is merged into its pool's totals once it has no open connections.
    mutating func retireCounter(ofRemovedBackend backend: SharedBackendState) {
        if let counter = self.countersByBackendID.removeValue(forKey: ObjectIdentifier(backend)) {
            (counter.totalConnections, counter.bytesFromClients, counter.bytesToClients) = (0, 0, 0)
            self.drainingBackendCounters.append(counter)
        }
        for counter in self.drainingBackendCounters where counter.openConnections == 0 {
            let removed =
                self.removedBackendTotalsByPool[counter.poolName]
                ?? TCPBackendTrafficCounters(poolName: counter.poolName, backend: nil)
            self.removedBackendTotalsByPool[counter.poolName] = removed
            removed.bytesFromClients &+= counter.bytesFromClients
            removed.bytesToClients &+= counter.bytesToClients
        }
        self.drainingBackendCounters.removeAll { $0.openConnections == 0 }
    }

    /// Merges the counters of backends that are in none of these pools into the totals for removed backends.
    mutating func retireRemovedBackends(_ pools: [PerLoopPoolState]) {
        guard !self.countersByBackendID.isEmpty || !self.removedBackendTotalsByPool.isEmpty else { return }
        let known = Set(pools.flatMap { $0.backendList.backends.map { ObjectIdentifier($0) } })
        for (key, counter) in self.countersByBackendID where !known.contains(key) {
            if let backend = counter.backend { self.retireCounter(ofRemovedBackend: backend) }
        }
        let names = Set(pools.map(\.settings.name))
        self.removedBackendTotalsByPool = self.removedBackendTotalsByPool.filter { names.contains($0.key) }
    }

    var totals: TCPStreamTotals {
        var totals = TCPStreamTotals()
        for counter in self.countersByBackendID.values { totals.add(counter) }
        for counter in self.drainingBackendCounters { totals.add(removed: counter) }
        for counter in self.removedBackendTotalsByPool.values { totals.add(removed: counter) }
        return totals
    }
}

/// TCP stream counters summed across event loops.
struct TCPStreamTotals: Sendable {
    struct Key: Hashable, Sendable {
        var pool: String
        var backend: String
    }

    /// TCP connection and byte counts for one listener and backend.
    struct Counts: Sendable {
        var openConnections = 0
        var totalConnections: UInt64 = 0
        var bytesReceived: UInt64 = 0
        var bytesSent: UInt64 = 0
    }

    private(set) var counts: [Key: Counts] = [:]

    fileprivate mutating func add(_ counter: TCPBackendTrafficCounters) {
        let key = Key(pool: counter.poolName, backend: counter.backend?.name ?? PoolReport.removedBackendsLabel)
        let counts = Counts(
            openConnections: counter.openConnections,
            totalConnections: counter.totalConnections,
            bytesReceived: counter.bytesFromClients,
            bytesSent: counter.bytesToClients
        )
        self.counts[key, default: Counts()].merge(counts)
    }

    /// Lists a removed backend's open connections under its name, and its bytes under the name for removed backends.
    fileprivate mutating func add(removed counter: TCPBackendTrafficCounters) {
        let bytes: Counts = Counts(bytesReceived: counter.bytesFromClients, bytesSent: counter.bytesToClients)
        let former: Key = Key(pool: counter.poolName, backend: PoolReport.removedBackendsLabel)
        self.counts[former, default: Counts()].merge(bytes)
        guard let name = counter.backend?.name, counter.openConnections > 0 else { return }
        let key: Key = Key(pool: counter.poolName, backend: name)
        self.counts[key, default: Counts()].openConnections += counter.openConnections
    }

    mutating func merge(_ other: TCPStreamTotals) {
        for (key, counts) in other.counts { self.counts[key, default: Counts()].merge(counts) }
    }

    /// The TCP connection and byte counts of each backend, sorted by pool and backend name.
    var report: [ListenerReport.BackendTCPStats] {
        self.counts.sorted { ($0.key.pool, $0.key.backend) < ($1.key.pool, $1.key.backend) }.map { key, counts in
            var streams = ListenerReport.BackendTCPStats()
            (streams.pool, streams.backend) = (key.pool, key.backend)
            (streams.openConnections, streams.totalConnections) = (
                counts.openConnections, Int(clamping: counts.totalConnections)
            )
            (streams.bytesReceived, streams.bytesSent) = (
                Int(clamping: counts.bytesReceived), Int(clamping: counts.bytesSent)
            )
            return streams
        }
    }
}

extension TCPStreamTotals.Counts {
    fileprivate mutating func merge(_ other: Self) {
        self.openConnections += other.openConnections
        self.totalConnections &+= other.totalConnections
        self.bytesReceived &+= other.bytesReceived
        self.bytesSent &+= other.bytesSent
    }
}
