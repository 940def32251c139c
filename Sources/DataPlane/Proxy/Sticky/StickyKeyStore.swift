import Backends
package import SharedTables

/// The backends of the keys of all pools with `sticky.table`.
///
/// An entry's `inlineValue` identifies the backend, and `retainedUntil` is its expiry. A renewal changes only the
/// expiry, so it cannot undo a move. Times are Unix milliseconds.
package final class StickyKeyStore: Sendable {
    /// A key with the settings of its pool.
    struct Key {
        let id: SharedTableKey
        let ttl: UInt64
        let limit: Int

        init(hash: UInt64, in pool: StickyKeyTable) {
            self.id = SharedTableKey(high: pool.poolID, low: pool.digest(ofKey: hash), kind: 0)
            (self.ttl, self.limit) = (pool.ttlMilliseconds, pool.limit)
        }

        /// An entry outlasts `ttl`, so that a busy key is written only twice per `ttl`.
        fileprivate func expiry(now: UInt64) -> UInt64 { now + self.ttl * 3 / 2 }
    }

    /// The decision that a key belongs to a backend.
    struct Placement: Equatable {
        let backendID: UInt32
        let time: UInt64
    }

    /// The memory of an entry, with its part of the spare capacity and of a file rewrite.
    private static let bytesPerEntry: Int = 256
    /// The limit for all pools together, which bounds the time that a starting node needs to copy the table.
    private static let maxEntries: Int = 1_250_000

    package let table: SharedTable
    private let quota: SharedTableQuota = SharedTableQuota(capacity: StickyKeyStore.maxEntries)

    init() { self.table = SharedTable(quota: self.quota, seed: .random(in: 1 ... .max)) }

    func setMemoryLimit(_ bytes: Int) { self.quota.setCapacity(min(Self.maxEntries, bytes / Self.bytesPerEntry)) }

    func count(in pool: StickyKeyTable) -> Int { self.quota.count(inGroup: pool.poolID) }

    /// Returns a key's placement and the time of its next renewal, after renewing it if that is due.
    func find(_ key: Key, renews: Bool = true, now: UInt64) -> (placement: Placement, renewAt: UInt64)? {
        guard var entry = self.table[key.id], entry.retainedUntil > now else { return nil }
        if renews, entry.retainedUntil <= now + key.ttl {
            entry.retainedUntil = key.expiry(now: now)
            self.table.mergeAndReplicate([SharedTableRecord(key.id, entry)], now: now)
        }
        return (Placement(backendID: entry.inlineValue, time: entry.writtenAt), entry.retainedUntil &- key.ttl)
    }

    /// Stores a placement, unless the key has got one other than `previous` in the meantime.
    ///
    /// - Returns: False if the table has no room for the key.
    func place(_ key: Key, _ placement: Placement, replacing previous: Placement?, now: UInt64) -> Bool {
        var isOvertaken: Bool = false
        let written: SharedTableEntry? = self.table.update(key.id, groupLimit: key.limit) { value in
            if let present = value?.latest, present.retainedUntil > now, present.inlineValue != previous?.backendID {
                isOvertaken = true
                return nil
            }
            var entry: SharedTableEntry = .init(
                writtenAt: placement.time,
                validUntil: 0,
                retainedUntil: key.expiry(now: now)
            )
            entry.inlineValue = placement.backendID
            entry.isMove = previous != nil
            return entry
        }
        return written != nil || isOvertaken
    }
}

extension ProxyServer {
    package var stickyKeys: StickyKeyStore { self.workers[0].stickyKeys.store }
}
