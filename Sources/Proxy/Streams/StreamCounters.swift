import Backends
import Statistics

/// One event loop's connection and byte counts for one TCP listener and backend.
final class StreamCounter {
    let pool: String
    /// Nil for the total of all removed backends.
    let backend: SharedBackend?
    /// The number of open connections.
    var open = 0
    /// The total number of connections.
    var total: UInt64 = 0
    /// Bytes received from clients.
    var received: UInt64 = 0
    /// Bytes sent to clients.
    var sent: UInt64 = 0

    init(pool: String, backend: SharedBackend?) {
        self.pool = pool
        self.backend = backend
    }
}

/// The counters of one tcp listener on one event loop.
struct StreamCounters {
    private var counters: [ObjectIdentifier: StreamCounter] = [:]
    /// The counters of removed backends that still had connections at the last check.
    private var leaving: [StreamCounter] = []
    /// The accumulated counts of removed backends, by pool, so that totals never decrease.
    private var removed: [String: StreamCounter] = [:]

    /// Counts a new connection to a backend, and returns the counter for its bytes and its close.
    mutating func begin(at backend: SharedBackend, of pool: LoopPool) -> StreamCounter {
        let key = ObjectIdentifier(backend)
        let counter = self.counters[key] ?? StreamCounter(pool: pool.settings.name, backend: backend)
        self.counters[key] = counter
        counter.open += 1
        counter.total &+= 1
        return counter
    }

    /// Retires the counter of a removed backend.
    mutating func finish(with backend: SharedBackend) {
        if let counter = self.counters.removeValue(forKey: ObjectIdentifier(backend)) { self.leaving.append(counter) }
        for counter in self.leaving where counter.open == 0 {
            let removed = self.removed[counter.pool] ?? StreamCounter(pool: counter.pool, backend: nil)
            self.removed[counter.pool] = removed
            removed.total &+= counter.total
            removed.received &+= counter.received
            removed.sent &+= counter.sent
        }
        self.leaving.removeAll { $0.open == 0 }
    }

    /// Retires the counters of backends that are in none of these pools.
    mutating func prune(_ pools: [LoopPool]) {
        guard !self.counters.isEmpty || !self.removed.isEmpty else { return }
        let known = Set(pools.flatMap { $0.roster.backends.map { ObjectIdentifier($0) } })
        for (key, counter) in self.counters where !known.contains(key) {
            if let backend = counter.backend { self.finish(with: backend) }
        }
        let names = Set(pools.map(\.settings.name))
        self.removed = self.removed.filter { names.contains($0.key) }
    }

    var totals: StreamTotals {
        var totals = StreamTotals()
        for counter in Array(self.counters.values) + self.leaving + self.removed.values { totals.add(counter) }
        return totals
    }
}

/// TCP stream counters summed across event loops.
struct StreamTotals: Sendable {
    struct Key: Hashable, Sendable {
        var pool: String
        var backend: String
    }

    /// Counts of one listener at one backend.
    struct Counts: Sendable {
        var open = 0
        var total: UInt64 = 0
        var received: UInt64 = 0
        var sent: UInt64 = 0
    }

    private(set) var counts: [Key: Counts] = [:]

    fileprivate mutating func add(_ counter: StreamCounter) {
        let key = Key(pool: counter.pool, backend: counter.backend?.name ?? PoolReport.removedBackendsLabel)
        let counts = Counts(
            open: counter.open,
            total: counter.total,
            received: counter.received,
            sent: counter.sent
        )
        self.counts[key, default: Counts()].merge(counts)
    }

    mutating func merge(_ other: StreamTotals) {
        for (key, counts) in other.counts { self.counts[key, default: Counts()].merge(counts) }
    }

    /// The counts, sorted by pool and backend name.
    var report: [ListenerReport.Streams] {
        self.counts.sorted { ($0.key.pool, $0.key.backend) < ($1.key.pool, $1.key.backend) }.map { key, counts in
            var streams = ListenerReport.Streams()
            (streams.pool, streams.backend) = (key.pool, key.backend)
            (streams.open, streams.total) = (counts.open, Int(clamping: counts.total))
            (streams.received, streams.sent) = (Int(clamping: counts.received), Int(clamping: counts.sent))
            return streams
        }
    }
}

extension StreamTotals.Counts {
    fileprivate mutating func merge(_ other: Self) {
        self.open += other.open
        self.total &+= other.total
        self.received &+= other.received
        self.sent &+= other.sent
    }
}
