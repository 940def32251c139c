import Synchronization

/// The recent purges of one node, numbered in the order in which it applied them.
///
/// A purge only records its number under its key. An entry is purged if one of its keys has a higher number than the
/// entry was last checked against, or if such a record may have been dropped.
final class PurgeRecords: Sendable {
    private struct State {
        var current: [PurgeKey: UInt64] = [:]
        var previous: [PurgeKey: UInt64] = [:]
        /// The highest number in ``previous``.
        var previousEnd: UInt64 = 0
        /// The number below which entries count as purged.
        var horizon: UInt64 = 0
        var rotatedAt: UInt64 = 0

        mutating func rotate(last: UInt64) {
            self.horizon = max(self.horizon, self.previousEnd)
            (self.previous, self.current, self.previousEnd) = (self.current, [:], last)
        }
    }

    /// How long records are kept at least, for running fetches, unless there are more than ``rotationCount``.
    private static let retention: UInt64 = 120 * Freshness.second
    private static let rotationCount: Int = 16_384
    /// The number of new records at which the older ones are dropped without waiting for a sweep.
    static let maxCount: Int = 98_304

    private let state: Mutex<State> = Mutex(State())
    private let count: Atomic<UInt64> = Atomic(0)

    var last: UInt64 { self.count.load(ordering: .sequentiallyConsistent) }

    func add(_ keys: [PurgeKey]) {
        self.state.withLock { state in
            let number: UInt64 = self.count.add(1, ordering: .sequentiallyConsistent).newValue
            for key in keys {
                if key == .all { state.horizon = number } else { state.current[key] = number }
                if state.current.count >= Self.maxCount { state.rotate(last: number) }
            }
        }
    }

    func covers(_ entry: CacheEntry) -> Bool {
        let checked: UInt64 = entry.checkedPurge.load(ordering: .relaxed)
        guard checked != self.last else { return false }
        return self.state.withLock { state in
            guard checked >= state.horizon else { return true }
            for key in entry.purgeKeys where state.current[key] ?? state.previous[key] ?? 0 > checked { return true }
            entry.checkedPurge.store(self.last, ordering: .relaxed)
            return false
        }
    }

    func isRotationDue(at now: UInt64) -> Bool {
        self.state.withLock { state in
            state.current.count >= Self.rotationCount
                || now >= state.rotatedAt + Self.retention && !(state.current.isEmpty && state.previous.isEmpty)
        }
    }

    /// Drops the older records, once all entries have been checked against them.
    func rotate(at now: UInt64) {
        self.state.withLock { state in
            state.rotate(last: self.last)
            state.rotatedAt = now
        }
    }
}
