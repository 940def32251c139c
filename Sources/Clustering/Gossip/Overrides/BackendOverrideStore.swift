import Base

/// A last-writer-wins store of backend overrides, which keeps cleared ones as tombstones for a while.
struct BackendOverrideStore: Sendable {
    /// The result of adding an override.
    enum Outcome: Sendable, Equatable {
        /// The override is now the current one for its backend and property.
        case stored
        /// The override is a duplicate, or older than the stored one.
        case duplicateOrStale
        /// The override expired or was cleared too long ago: before the retention period or, in a full store, before
        /// all others.
        case expired
        case rejected
    }

    /// All backend overrides, including tombstones, sorted by the backend and property that they override.
    private(set) var all: [BackendOverride] = []
    private var digests: [BackendOverride.Kind: UInt64] = [:]
    private var counts: [BackendOverride.Kind: Int] = [:]
    /// Built when a kind is full, and dropped whenever the passing of time changes which overrides are active.
    private var evictionQueues: [BackendOverride.Kind: EvictionQueue] = [:]
    /// When the next backend override expires or is purged, in milliseconds since 1970.
    private(set) var nextExpiryAt: UInt64?
    private let maxOverridesPerKind: Int
    private let retentionMilliseconds: UInt64
    /// The time of the last call to ``expire(at:)``, in milliseconds since 1970.
    private var lastExpiryCheckAt: UInt64 = 0
    /// The active overrides as last published, or nil before the first publication.
    private var lastPublishedOverrides: [BackendOverride]?
    /// Whether the active overrides may have changed since they were last published.
    private var needsPublish = true
    /// Whether the files on disk may differ from ``all``.
    private var hasUnsavedChanges = false

    /// Creates a store for a limited number of overrides of each kind, which keeps cleared and expired ones for the
    /// retention period.
    init(maxOverridesPerKind: Int, retentionMilliseconds: UInt64) {
        self.maxOverridesPerKind = maxOverridesPerKind
        self.retentionMilliseconds = retentionMilliseconds
    }

    /// Returns an order-independent hash of all backend overrides of a kind.
    func digest(of kind: BackendOverride.Kind) -> UInt64 { digests[kind] ?? 0 }

    subscript(subject: BackendOverride.Subject) -> BackendOverride? {
        let index = index(of: subject)
        return index < all.count && all[index].subject == subject ? all[index] : nil
    }

    /// Stores an override unless the existing one for the same backend property takes precedence.
    ///
    /// `isRestored` is true if it was read from disk.
    mutating func store(_ backendOverride: BackendOverride, at wallMilliseconds: UInt64, isRestored: Bool = false)
        -> Outcome
    {
        expire(at: wallMilliseconds)
        let index = index(of: backendOverride.subject)
        if index < all.count, all[index].subject == backendOverride.subject {
            guard backendOverride.supersedes(all[index]) else {
                // The first copy may have come through a member that drops the targets.
                return all[index].targets.isEmpty && setTargets(from: backendOverride) ? .stored : .duplicateOrStale
            }
            didRemove(all[index])
            all[index] = backendOverride
        } else {
            if let end = purgeTime(of: backendOverride), end <= wallMilliseconds { return .expired }
            if let outcome = makeRoom(for: backendOverride, at: wallMilliseconds) { return outcome }
            // The index is computed again, since evicting an override may have moved it.
            all.insert(backendOverride, at: self.index(of: backendOverride.subject))
        }
        didAdd(backendOverride, at: wallMilliseconds)
        scheduleExpiry(of: backendOverride, wallMilliseconds: wallMilliseconds)
        needsPublish = true
        if !isRestored { hasUnsavedChanges = true }
        return .stored
    }

    /// Copies an override's targets to the stored one unless that is another version, and returns whether they changed.
    mutating func setTargets(from backendOverride: BackendOverride) -> Bool {
        guard let stored = self[backendOverride.subject], stored.targets != backendOverride.targets,
            stored.time == backendOverride.time, stored.originNodeName == backendOverride.originNodeName
        else { return false }
        all[index(of: stored.subject)].targets = backendOverride.targets
        needsPublish = true
        hasUnsavedChanges = true
        return true
    }

    /// Purges inactive overrides whose retention period has passed.
    mutating func expire(at wallMilliseconds: UInt64) {
        // The wall clock was set back, so overrides that had expired may be active again.
        let didClockMoveBack = wallMilliseconds < lastExpiryCheckAt
        lastExpiryCheckAt = wallMilliseconds
        guard didClockMoveBack || nextExpiryAt.map({ $0 <= wallMilliseconds }) ?? false else { return }
        nextExpiryAt = nil
        evictionQueues = [:]
        needsPublish = true
        var rest: [BackendOverride] = []
        for backendOverride in all {
            if let end = purgeTime(of: backendOverride), end <= wallMilliseconds {
                didRemove(backendOverride)
                hasUnsavedChanges = true
            } else {
                rest.append(backendOverride)
                scheduleExpiry(of: backendOverride, wallMilliseconds: wallMilliseconds)
            }
        }
        all = rest
    }

    /// Returns the active overrides if they have changed since the last call.
    mutating func takeActiveIfChanged(at wallMilliseconds: UInt64) -> [BackendOverride]? {
        guard needsPublish else { return nil }
        needsPublish = false
        let now = all.filter { !$0.isInactive(at: wallMilliseconds) }
        guard now != lastPublishedOverrides else { return nil }
        lastPublishedOverrides = now
        return now
    }

    /// Returns all overrides if there are unsaved changes, and marks them as saved.
    mutating func takeUnsaved() -> [BackendOverride]? {
        guard hasUnsavedChanges else { return nil }
        hasUnsavedChanges = false
        return all
    }

    /// Forces the override files to be rewritten.
    mutating func markUnsaved() { hasUnsavedChanges = true }

    /// When an override is purged: one retention period after it is cleared or expires.
    private func purgeTime(of backendOverride: BackendOverride) -> UInt64? {
        if let expiry = backendOverride.expiry { return expiry.saturatingAdd(retentionMilliseconds) }
        return backendOverride.value == nil
            ? backendOverride.time.milliseconds.saturatingAdd(retentionMilliseconds) : nil
    }

    private mutating func scheduleExpiry(of backendOverride: BackendOverride, wallMilliseconds: UInt64) {
        for moment in [backendOverride.expiry, purgeTime(of: backendOverride)] {
            guard let moment, moment > wallMilliseconds else { continue }
            nextExpiryAt = Swift.min(nextExpiryAt ?? moment, moment)
        }
    }

    /// Evicts the oldest inactive override to make room for a new one, and returns nil or why the new one is not stored.
    private mutating func makeRoom(for new: BackendOverride, at wallMilliseconds: UInt64) -> Outcome? {
        let kind: BackendOverride.Kind = new.kind
        guard counts[kind, default: 0] >= maxOverridesPerKind else { return nil }
        if evictionQueues[kind] == nil {
            evictionQueues[kind] = EvictionQueue(all.filter { $0.kind == kind && $0.isInactive(at: wallMilliseconds) })
        }
        guard let oldest = evictionQueues[kind]?.oldest else { return .rejected }
        // A host that returns with an old disk offers thousands of overrides that were evicted already.
        if new.isInactive(at: wallMilliseconds), EvictionQueue.Entry(new) < oldest { return .expired }
        didRemove(all.remove(at: index(of: oldest.subject)))
        return nil
    }

    private mutating func didAdd(_ backendOverride: BackendOverride, at wallMilliseconds: UInt64) {
        digests[backendOverride.kind, default: 0] &+= backendOverride.hash
        counts[backendOverride.kind, default: 0] += 1
        if backendOverride.isInactive(at: wallMilliseconds) {
            evictionQueues[backendOverride.kind]?.insert(backendOverride)
        }
    }

    private mutating func didRemove(_ backendOverride: BackendOverride) {
        digests[backendOverride.kind, default: 0] &-= backendOverride.hash
        counts[backendOverride.kind, default: 0] -= 1
        evictionQueues[backendOverride.kind]?.remove(backendOverride)
    }

    /// Returns the index in ``all`` of the override for a backend property, or the index at which to insert it.
    private func index(of subject: BackendOverride.Subject) -> Int { all.partitionPoint { $0.subject >= subject } }
}

/// Inactive overrides in order of age, which is the same order on every node.
private struct EvictionQueue: Sendable {
    struct Entry: Sendable, Comparable {
        let time: HybridTime
        let subject: BackendOverride.Subject

        init(_ backendOverride: BackendOverride) {
            (time, subject) = (backendOverride.time, backendOverride.subject)
        }

        static func < (one: Entry, other: Entry) -> Bool { (one.time, one.subject) < (other.time, other.subject) }
    }

    private var entries: [Entry]

    init(_ overrides: [BackendOverride]) { entries = overrides.map(Entry.init).sorted() }

    var oldest: Entry? { entries.first }

    mutating func insert(_ backendOverride: BackendOverride) {
        let entry = Entry(backendOverride)
        entries.insert(entry, at: index(of: entry))
    }

    mutating func remove(_ backendOverride: BackendOverride) {
        let entry = Entry(backendOverride)
        let index: Int = index(of: entry)
        if index < entries.count, entries[index] == entry { entries.remove(at: index) }
    }

    private func index(of entry: Entry) -> Int { entries.partitionPoint { $0 >= entry } }
}

extension UInt64 {
    /// Adds `other`, returning `UInt64.max` on overflow.
    func saturatingAdd(_ other: UInt64) -> UInt64 {
        let (sum, isOverflow) = addingReportingOverflow(other)
        return isOverflow ? .max : sum
    }
}
