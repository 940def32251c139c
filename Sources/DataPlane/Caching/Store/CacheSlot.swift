import Synchronization

/// What the store knows about one key, and its place in the eviction order.
///
/// The locks of ``CacheStore`` guard the variables, which makes the unchecked conformance sound.
final class CacheSlot: @unchecked Sendable {
    enum Content {
        case entry(CacheEntry)
        /// The responses are stored under longer keys.
        case variants(Vary)
        /// The last response could not be stored, so requests do not wait for each other.
        case unshareable
        /// There is no response, as after a purge, but the next one can probably be stored.
        case storable
        /// Only a 304 without a lifetime has been seen, so requests with validators do not wait, but others do.
        case notModified
    }

    private static let maxUses: UInt8 = 3
    /// How long requests do not wait for each other after an unshareable response.
    private static let unshareableTime: UInt64 = 120 * Freshness.second

    // Changed under both the eviction lock and the shard's lock, and read under either.
    var key: CacheKey
    var content: Content = .unshareable
    /// When the fetch that brought the content began.
    var fetchedAt: UInt64 = 0

    /// When the last attempt to replace the entry failed, and under which watched definition; guarded by the shard's lock.
    var failure: (time: UInt64, watchedKey: PurgeKey?)?

    // Guarded by the eviction lock.
    var newer: CacheSlot?
    var older: CacheSlot?
    var isInMainQueue: Bool = false
    var queuedWeight: Int = 0

    private let uses: Atomic<UInt8> = Atomic(0)

    init(key: CacheKey) { self.key = key }

    var entry: CacheEntry? { if case .entry(let entry) = self.content { entry } else { nil } }

    /// Whether the key is known to be no long poll or stream, and to have a response that requests can share.
    var isStorable: Bool { if case .storable = self.content { true } else { self.entry?.isWorthWaiting == true } }

    var isUnshareable: Bool { if case .unshareable = self.content { true } else { false } }

    /// The approximate memory use in bytes, including the table's and without the body's.
    var cost: Int {
        let own: Int = 304 + self.key.bytes.count
        return switch self.content {
        case .entry(let entry): own + entry.cost
        case .variants(let vary): own + vary.cost
        case .unshareable, .storable, .notModified: own
        }
    }

    var weight: Int { self.cost + (self.entry?.response.body.length ?? 0) }

    func preventsWaiting(hasValidators: Bool, at now: UInt64) -> Bool {
        guard now < self.fetchedAt + Self.unshareableTime else { return false }
        return if case .notModified = self.content { hasValidators } else { self.isUnshareable }
    }

    /// Whether the content shows more than a 304 does, for example that the whole response is too large.
    func outranksNotModified(at now: UInt64) -> Bool {
        switch self.content {
        case .entry, .variants, .storable: true
        case .unshareable: now < self.fetchedAt + Self.unshareableTime
        case .notModified: false
        }
    }

    func countUse() {
        let uses: UInt8 = self.uses.load(ordering: .relaxed)
        if uses < Self.maxUses { self.uses.store(uses + 1, ordering: .relaxed) }
    }

    /// Takes back one use, and returns false if there was none.
    func spendUse() -> Bool {
        let uses: UInt8 = self.uses.load(ordering: .relaxed)
        if uses > 0 { self.uses.store(uses - 1, ordering: .relaxed) }
        return uses > 0
    }
}
