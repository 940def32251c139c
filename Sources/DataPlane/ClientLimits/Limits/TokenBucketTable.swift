import Glibc
import Routing
import Synchronization

/// A fixed-size, lock-free table of the token buckets of all rate limits, shared by all event loops.
///
/// A full bucket is equivalent to an unused one, so a new key evicts the bucket that will be full soonest. Clients that
/// exceed a limit therefore stay tracked however many others arrive.
///
/// Races during eviction are benign: they give away one token, or create a duplicate bucket that is soon evicted.
package final class TokenBucketTable: Sendable {
    /// The number of token buckets in each set of the hash table, chosen so that their keys fill one cache line.
    private static let bucketsPerHashTableSet = 8
    /// The longest time that a token bucket can take to refill after other nodes' usage is deducted: one week, in nanoseconds.
    private static let maxRefillNanoseconds: UInt64 = 7 * 86_400 * 1_000_000_000

    private let hashTableSetCount: Int
    /// A secret that randomizes each key's position in the table, so that clients cannot craft keys that evict others' buckets.
    private let salt: UInt64
    /// Each entry's bucket key; 0 if the entry is free.
    private nonisolated(unsafe) let bucketKeys: UnsafeMutablePointer<Atomic<UInt64>>
    /// The time at which each entry's token bucket will be full, in monotonic nanoseconds.
    private nonisolated(unsafe) let bucketFullTimes: UnsafeMutablePointer<Atomic<UInt64>>
    /// For each bucket, the consumed tokens not yet reported to other nodes, expressed as the nanoseconds needed to refill them.
    private nonisolated(unsafe) let unreportedUsageNanoseconds: UnsafeMutablePointer<Atomic<UInt64>>
    private let hasUnreportedUsage = Atomic<Bool>(false)

    /// Creates a table of `hashTableSetCount` × 8 token buckets.
    ///
    /// The default of 131,072 buckets uses at most 3 MiB.
    package init(setCount: Int = 16_384, salt: UInt64 = 0) {
        self.hashTableSetCount = setCount
        self.salt = salt
        self.bucketKeys = Self.allocateZeroed(setCount * Self.bucketsPerHashTableSet)
        self.bucketFullTimes = Self.allocateZeroed(setCount * Self.bucketsPerHashTableSet)
        self.unreportedUsageNanoseconds = Self.allocateZeroed(setCount * Self.bucketsPerHashTableSet)
    }

    deinit {
        for column in [self.bucketKeys, self.bucketFullTimes, self.unreportedUsageNanoseconds] {
            free(UnsafeMutableRawPointer(column))
        }
    }

    /// Allocates zeroed memory.
    ///
    /// Untouched pages cost nothing, so a node without rate limits uses none.
    private static func allocateZeroed(_ count: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        guard let memory = calloc(count, MemoryLayout<UInt64>.stride) else {
            preconditionFailure("cannot allocate the rate limit table")
        }
        return memory.bindMemory(to: Atomic<UInt64>.self, capacity: count)
    }

    /// Takes a token from a key's bucket.
    ///
    /// - Parameters:
    ///   - bucket: The rate and burst of the key's limit.
    ///   - key: A hash that is distinct across limits, barring collisions.
    ///   - now: The monotonic time in nanoseconds.
    /// - Returns: Nil on success; otherwise the nanoseconds until the next token.
    func takeTokenOrDelay(from bucket: TokenBucket, key: UInt64, now: UInt64) -> UInt64? {
        if case .empty(let wait) = self.takeToken(from: bucket, key: key, now: now) { wait } else { nil }
    }

    func takeToken(from bucket: TokenBucket, key: UInt64, now: UInt64) -> TokenBucket.Result {
        let entry = self.entryIndex(of: key, now: now)
        var seen = (self.bucketFullTimes + entry).pointee.load(ordering: .relaxed)
        while true {
            switch bucket.takeToken(bucketFullAt: seen, now: now) {
            case .empty(let wait):
                return .empty(wait: wait)
            case .taken(let next):
                let (isDone, current) = (self.bucketFullTimes + entry).pointee.weakCompareExchange(
                    expected: seen,
                    desired: next,
                    ordering: .relaxed
                )
                if isDone {
                    (self.unreportedUsageNanoseconds + entry).pointee.wrappingAdd(
                        bucket.tokenRefillInterval,
                        ordering: .relaxed
                    )
                    if !self.hasUnreportedUsage.load(ordering: .relaxed) {
                        self.hasUnreportedUsage.store(true, ordering: .relaxed)
                    }
                    return .taken(fullAt: next)
                }
                seen = current
            }
        }
    }

    /// Puts a token back; other nodes keep counting it if it has already been reported to them.
    func returnToken(to bucket: TokenBucket, key: UInt64, now: UInt64) {
        let entry: Int = self.entryIndex(of: key, now: now)
        Self.subtract(bucket.tokenRefillInterval, from: self.bucketFullTimes + entry)
        Self.subtract(bucket.tokenRefillInterval, from: self.unreportedUsageNanoseconds + entry)
    }

    /// Subtracts without going below zero.
    private static func subtract(_ amount: UInt64, from value: UnsafeMutablePointer<Atomic<UInt64>>) {
        var (isDone, seen): (Bool, UInt64) = (false, value.pointee.load(ordering: .relaxed))
        while !isDone {
            (isDone, seen) = value.pointee.weakCompareExchange(
                expected: seen,
                desired: seen - min(seen, amount),
                ordering: .relaxed
            )
        }
    }

    // MARK: Other nodes

    /// Deducts tokens consumed on another node from a key's bucket; `nanoseconds` is the time needed to refill them.
    package func chargeRemoteUsage(refillNanoseconds nanoseconds: UInt64, key: UInt64, now: UInt64) {
        let entry = self.entryIndex(of: key, now: now)
        var seen = (self.bucketFullTimes + entry).pointee.load(ordering: .relaxed)
        while true {
            let end = now + Self.maxRefillNanoseconds
            let next = min(min(max(seen, now), end) + min(nanoseconds, Self.maxRefillNanoseconds), end)
            let (isDone, current) = (self.bucketFullTimes + entry).pointee.weakCompareExchange(
                expected: seen,
                desired: next,
                ordering: .relaxed
            )
            if isDone { return }
            seen = current
        }
    }

    /// Collects unreported consumption that has not been refilled yet, for sending to other nodes.
    ///
    /// - Parameters:
    ///   - count: The maximum number of buckets. The most used are returned; the rest wait for a later call.
    ///   - now: The current time.
    /// - Returns: Each key with the refill time of its consumed tokens.
    package func takeUnreportedUsage(atMost count: Int, now: UInt64) -> [(key: UInt64, nanoseconds: UInt64)] {
        guard self.hasUnreportedUsage.exchange(false, ordering: .relaxed) else { return [] }
        // The token buckets to report to other nodes, in ascending order of tokens consumed.
        var chosen: [(entry: Int, taken: UInt64)] = []
        for entry in 0..<self.hashTableSetCount * Self.bucketsPerHashTableSet {
            let taken = (self.unreportedUsageNanoseconds + entry).pointee.load(ordering: .relaxed)
            guard taken > 0 else { continue }
            guard (self.bucketFullTimes + entry).pointee.load(ordering: .relaxed) > now else {
                (self.unreportedUsageNanoseconds + entry).pointee.store(0, ordering: .relaxed)
                continue
            }
            if chosen.count == count {
                self.hasUnreportedUsage.store(true, ordering: .relaxed)
                guard let least = chosen.first, least.taken < taken else { continue }
                chosen.removeFirst()
            }
            chosen.insert((entry, taken), at: chosen.firstIndex { $0.taken >= taken } ?? chosen.count)
        }
        return chosen.map { entry, _ in
            let taken = (self.unreportedUsageNanoseconds + entry).pointee.exchange(0, ordering: .relaxed)
            return ((self.bucketKeys + entry).pointee.load(ordering: .relaxed), taken)
        }
    }

    /// Returns one page of the buckets that are not full, for a starting node.
    ///
    /// Unreported usage is left out, because that node is about to be charged for it.
    package func page(after previous: TokenBucketPage, now: UInt64) -> TokenBucketPage {
        let count: Int = self.hashTableSetCount * Self.bucketsPerHashTableSet
        var page: TokenBucketPage = TokenBucketPage()
        for entry in min(previous.nextIndex ?? 0, count)..<count {
            guard page.buckets.count < TokenBucketPage.maxBucketCount else {
                page.nextIndex = entry
                break
            }
            let fullAt: UInt64 = (self.bucketFullTimes + entry).pointee.load(ordering: .relaxed)
            guard fullAt > now else { continue }
            let unreported: UInt64 = (self.unreportedUsageNanoseconds + entry).pointee.load(ordering: .relaxed)
            guard fullAt - now > unreported else { continue }
            let key: UInt64 = (self.bucketKeys + entry).pointee.load(ordering: .relaxed)
            page.buckets.append(TokenBucketPage.Bucket(key: key, refillNanoseconds: fullAt - now - unreported))
        }
        return page
    }

    /// Takes over another node's buckets, except where the local one is emptier.
    package func merge(_ page: TokenBucketPage, now: UInt64) {
        for bucket in page.buckets {
            let fullAt: UInt64 = now + min(bucket.refillNanoseconds, Self.maxRefillNanoseconds)
            (self.bucketFullTimes + self.entryIndex(of: bucket.key, now: now)).pointee.max(fullAt, ordering: .relaxed)
        }
    }

    // MARK: Entries

    /// Returns the index of a key's token bucket, allocating one if needed.
    private func entryIndex(of key: UInt64, now: UInt64) -> Int {
        let key = max(1, key)
        let first =
            Int(WeightedSplit.remixHashKey(key ^ self.salt) % UInt64(self.hashTableSetCount))
            * Self.bucketsPerHashTableSet
        while true {
            for entry in first..<first + Self.bucketsPerHashTableSet
            where (self.bucketKeys + entry).pointee.load(ordering: .relaxed) == key { return entry }
            let taken = self.evictionCandidate(inSetStartingAt: first)
            let owner = (self.bucketKeys + taken).pointee.load(ordering: .relaxed)
            let (isClaimed, _) = (self.bucketKeys + taken).pointee.compareExchange(
                expected: owner,
                desired: key,
                ordering: .relaxed
            )
            guard isClaimed else { continue }
            // Reset the counters left by the evicted bucket. Skip those that are already clear, since a needless store
            // could erase a concurrent request's update for the new key.
            let (fullAt, unreportedUsage) = (self.bucketFullTimes + taken, self.unreportedUsageNanoseconds + taken)
            if fullAt.pointee.load(ordering: .relaxed) > now { fullAt.pointee.store(0, ordering: .relaxed) }
            if unreportedUsage.pointee.load(ordering: .relaxed) > 0 {
                unreportedUsage.pointee.store(0, ordering: .relaxed)
            }
            return taken
        }
    }

    /// Returns the token bucket to evict from one set of the hash table: the bucket that will be full soonest.
    private func evictionCandidate(inSetStartingAt firstIndex: Int) -> Int {
        var (best, bestTime) = (firstIndex, UInt64.max)
        for entry in firstIndex..<firstIndex + Self.bucketsPerHashTableSet {
            let time = (self.bucketFullTimes + entry).pointee.load(ordering: .relaxed)
            if time < bestTime { (best, bestTime) = (entry, time) }
        }
        return best
    }
}
