import Backends
import Statistics

/// Connections and bytes of one tcp listener at one backend, as one event loop counts them.
final class StreamCounter {
    let pool: String
    /// Nil for all backends together that have left the pool.
    let backend: BackendShared?
    /// Connections now.
    var open = 0
    /// Connections so far.
    var total: UInt64 = 0
    /// Bytes of clients.
    var received: UInt64 = 0
    /// Bytes of the backend.
    var sent: UInt64 = 0

    init(pool: String, backend: BackendShared?) {
        self.pool = pool
        self.backend = backend
    }
}

/// The counters of one tcp listener on one event loop.
struct StreamCounters {
    private var counters: [ObjectIdentifier: StreamCounter] = [:]
    /// Counters of backends that have left their pools, as long as they had connections at the last check.
    private var leaving: [StreamCounter] = []
    /// What those have counted that have none any more, by pool: so totals never fall.
    private var former: [String: StreamCounter] = [:]

    /// Counts a connection that begins at a backend.
    ///
    /// Returns the counter, for its bytes and its end.
    mutating func begin(at backend: BackendShared, of pool: LoopPool) -> StreamCounter {
        let key = ObjectIdentifier(backend)
        let counter = self.counters[key] ?? StreamCounter(pool: pool.settings.name, backend: backend)
        self.counters[key] = counter
        counter.open += 1
        counter.total &+= 1
        return counter
    }

    /// A backend has left its pool.
    mutating func part(with backend: BackendShared) {
        if let counter = self.counters.removeValue(forKey: ObjectIdentifier(backend)) { self.leaving.append(counter) }
        for counter in self.leaving where counter.open == 0 {
            let former = self.former[counter.pool] ?? StreamCounter(pool: counter.pool, backend: nil)
            self.former[counter.pool] = former
            former.total &+= counter.total
            former.received &+= counter.received
            former.sent &+= counter.sent
        }
        self.leaving.removeAll { $0.open == 0 }
    }

    /// Parts with all backends that none of these pools has.
    mutating func keep(_ pools: [LoopPool]) {
        guard !self.counters.isEmpty || !self.former.isEmpty else { return }
        let known = Set(pools.flatMap { $0.roster.backends.map { ObjectIdentifier($0) } })
        for (key, counter) in self.counters where !known.contains(key) {
            if let backend = counter.backend { self.part(with: backend) }
        }
        let names = Set(pools.map(\.settings.name))
        self.former = self.former.filter { names.contains($0.key) }
    }

    var totals: StreamTotals {
        var totals = StreamTotals()
        for counter in Array(self.counters.values) + self.leaving + self.former.values { totals.add(counter) }
        return totals
    }
}

/// What the counters of several event loops add up to.
struct StreamTotals: Sendable {
    /// The backend that was counted, by its names.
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
        let key = Key(pool: counter.pool, backend: counter.backend?.name ?? PoolReport.formerBackends)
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

    /// Sorted by names.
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
