import Synchronization

/// The node's memory from which the cache borrows.
package protocol MemoryGrant: AnyObject, Sendable {
    /// The bytes that the node can still spare; negative if it needs some back.
    var unusedGrant: Int { get }
    /// Counts bytes, or releases them if `bytes` is negative.
    func add(_ bytes: Int)
}

/// Counts the cache's memory against its capacity and the node's grant.
package final class CacheMemory: Sendable {
    private let grant: any MemoryGrant
    private let limit: Atomic<Int> = Atomic(0)
    private let used: Atomic<Int> = Atomic(0)
    fileprivate let fetching: Atomic<Int> = Atomic(0)
    fileprivate let sending: Atomic<Int> = Atomic(0)

    init(grant: any MemoryGrant) { self.grant = grant }

    package var capacity: Int {
        get { self.limit.load(ordering: .relaxed) }
        set { self.limit.store(newValue, ordering: .relaxed) }
    }

    package var usedBytes: Int { self.used.load(ordering: .relaxed) }

    /// The part of ``usedBytes`` that unfinished bodies and their read-ahead hold.
    package var fetchBytes: Int { self.fetching.load(ordering: .relaxed) }

    /// The part of ``usedBytes`` in large bodies that clients are receiving, which no eviction can free.
    var sendingBytes: Int { self.sending.load(ordering: .relaxed) }

    /// Whether a new body may be stored, or could let slow downloads take over the cache.
    package func admitsBody(length: Int) -> Bool { length <= 1 << 20 || self.sendingBytes < self.effectiveCapacity / 2 }

    package var maxBodyBytes: Int { min(16 << 20, self.capacity / 16) }

    /// The bytes that are left; negative if entries must be evicted.
    var room: Int { min(self.capacity - self.usedBytes, self.grant.unusedGrant) }

    /// The capacity, or less while the node is short of memory.
    var effectiveCapacity: Int { self.usedBytes + self.room }

    func add(_ bytes: Int) {
        self.used.add(bytes, ordering: .relaxed)
        self.grant.add(bytes)
    }
}

/// Bytes that count against the cache while this object lives, so also while an evicted body is still being sent.
///
/// Only its fetch resizes it, before anything else can see it, which makes the unchecked conformance sound.
package final class MemoryCharge: @unchecked Sendable {
    private let memory: CacheMemory
    private var isFetching: Bool = true
    private let senders: Atomic<Int> = Atomic(0)

    package var bytes: Int = 0 {
        didSet {
            self.memory.add(self.bytes - oldValue)
            if self.isFetching { self.memory.fetching.add(self.bytes - oldValue, ordering: .relaxed) }
        }
    }

    package init(_ memory: CacheMemory) { self.memory = memory }

    deinit { self.settle(at: 0) }

    package var hasSenders: Bool { self.senders.load(ordering: .relaxed) > 0 }

    /// Counts a transfer of the finished body that begins (1) or ends (-1).
    package func countSender(_ change: Int) {
        let (old, new): (Int, Int) = self.senders.add(change, ordering: .relaxed)
        if old == 0 || new == 0 { self.memory.sending.add(change * self.bytes, ordering: .relaxed) }
    }

    /// Sets the size of the finished body, which no longer counts among the fetches.
    package func settle(at bytes: Int) {
        self.bytes = 0
        self.isFetching = false
        self.bytes = bytes
    }
}
