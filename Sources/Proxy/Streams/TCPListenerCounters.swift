import Backends
import Statistics

/// One event loop's connection and byte counts for one TCP listener and backend.
final class TCPBackendCounter {
    let pool: String
    /// The counted backend, or nil if this counter totals all removed backends.
    let backend: SharedBackend?
    /// The number of open connections.
    var openConnections = 0
    /// The total number of connections.
    var totalConnections: UInt64 = 0
    /// Bytes received from clients.
    var bytesReceived: UInt64 = 0
    /// Bytes sent to clients.
    var bytesSent: UInt64 = 0

    init(pool: String, backend: SharedBackend?) {
        self.pool = pool
        self.backend = backend
    }
}

/// The counters of one tcp listener on one event loop.
struct TCPListenerCounters {
    private var counters: [ObjectIdentifier: TCPBackendCounter] = [:]
    /// The counters of removed backends that still had connections at the last check.
    private var drainingCounters: [TCPBackendCounter] = []
    /// The accumulated counts of removed backends, by pool, so that totals never decrease.
    private var removedTotalsByPool: [String: TCPBackendCounter] = [:]

    /// Counts a new connection to a backend, and returns the counter for its bytes and its close.
    mutating func countConnection(at backend: SharedBackend, of pool: LoopPool) -> TCPBackendCounter {
        let key = ObjectIdentifier(backend)
        let counter = self.counters[key] ?? TCPBackendCounter(pool: pool.settings.name, backend: backend)
        self.counters[key] = counter
        counter.openConnections += 1
        counter.totalConnections &+= 1
        return counter
    }

    /// Retires the counter of a removed backend.
    mutating func finish(with backend: SharedBackend) {
        if let counter = self.counters.removeValue(forKey: ObjectIdentifier(backend)) {
            self.drainingCounters.append(counter)
        }
        for counter in self.drainingCounters where counter.openConnections == 0 {
            let removed = self.removedTotalsByPool[counter.pool] ?? TCPBackendCounter(pool: counter.pool, backend: nil)
            self.removedTotalsByPool[counter.pool] = removed
            removed.totalConnections &+= counter.totalConnections
            removed.bytesReceived &+= counter.bytesReceived
            removed.bytesSent &+= counter.bytesSent
        }
        self.drainingCounters.removeAll { $0.openConnections == 0 }
    }

    /// Retires the counters of backends that are in none of these pools.
    mutating func prune(_ pools: [LoopPool]) {
        guard !self.counters.isEmpty || !self.removedTotalsByPool.isEmpty else { return }
        let known = Set(pools.flatMap { $0.backendList.backends.map { ObjectIdentifier($0) } })
        for (key, counter) in self.counters where !known.contains(key) {
            if let backend = counter.backend { self.finish(with: backend) }
        }
        let names = Set(pools.map(\.settings.name))
        self.removedTotalsByPool = self.removedTotalsByPool.filter { names.contains($0.key) }
    }

    var totals: TCPStreamTotals {
        var totals = TCPStreamTotals()
        for counter in Array(self.counters.values) + self.drainingCounters + self.removedTotalsByPool.values {
            totals.add(counter)
        }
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

    fileprivate mutating func add(_ counter: TCPBackendCounter) {
        let key = Key(pool: counter.pool, backend: counter.backend?.name ?? PoolReport.removedBackendsLabel)
        let counts = Counts(
            openConnections: counter.openConnections,
            totalConnections: counter.totalConnections,
            bytesReceived: counter.bytesReceived,
            bytesSent: counter.bytesSent
        )
        self.counts[key, default: Counts()].merge(counts)
    }

    mutating func merge(_ other: TCPStreamTotals) {
        for (key, counts) in other.counts { self.counts[key, default: Counts()].merge(counts) }
    }

    /// The counts, sorted by pool and backend name.
    var report: [ListenerReport.Streams] {
        self.counts.sorted { ($0.key.pool, $0.key.backend) < ($1.key.pool, $1.key.backend) }.map { key, counts in
            var streams = ListenerReport.Streams()
            (streams.pool, streams.backend) = (key.pool, key.backend)
            (streams.open, streams.total) = (counts.openConnections, Int(clamping: counts.totalConnections))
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
