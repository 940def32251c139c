import Base

/// A last-writer-wins store of backend overrides, which keeps cleared ones as tombstones for a while.
struct BackendOverrideStore: Sendable {
    /// The result of adding an override.
    enum Outcome: Sendable, Equatable {
        /// The override is now the current one for its backend and property.
        case stored
        /// The override is a duplicate, or older than the stored one.
        case duplicateOrStale
        /// The override expired or was cleared longer ago than the retention period.
        case expired
        case rejected
    }

    /// All backend overrides, including tombstones, sorted by the backend and property that they override.
    private(set) var all: [BackendOverride] = []
    private var digests: [BackendOverride.Kind: UInt64] = [:]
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
        let index = index(of: backendOverride.subject)
        if index < all.count, all[index].subject == backendOverride.subject {
            guard backendOverride.supersedes(all[index]) else { return .duplicateOrStale }
            digests[backendOverride.kind, default: 0] &-= all[index].hash
            all[index] = backendOverride
        } else {
            if let end = purgeTime(of: backendOverride), end <= wallMilliseconds { return .expired }
            guard
                hasCapacity(for: backendOverride.kind)
                    || evictOldestInactive(backendOverride.kind, at: wallMilliseconds)
            else {
                return .rejected
            }
            // The index is computed again, since evicting an override may have moved it.
            all.insert(backendOverride, at: self.index(of: backendOverride.subject))
        }
        digests[backendOverride.kind, default: 0] &+= backendOverride.hash
        scheduleExpiry(of: backendOverride, wallMilliseconds: wallMilliseconds)
        needsPublish = true
        if !isRestored { hasUnsavedChanges = true }
        return .stored
    }

    /// Purges inactive overrides whose retention period has passed.
    mutating func expire(at wallMilliseconds: UInt64) {
        // The wall clock was set back, so overrides that had expired may be active again.
        let didClockMoveBack = wallMilliseconds < lastExpiryCheckAt
        lastExpiryCheckAt = wallMilliseconds
        guard didClockMoveBack || nextExpiryAt.map({ $0 <= wallMilliseconds }) ?? false else { return }
        nextExpiryAt = nil
        needsPublish = true
        var rest: [BackendOverride] = []
        for backendOverride in all {
            if let end = purgeTime(of: backendOverride), end <= wallMilliseconds {
                digests[backendOverride.kind, default: 0] &-= backendOverride.hash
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

    private func hasCapacity(for kind: BackendOverride.Kind) -> Bool {
        all.count < maxOverridesPerKind || all.count { $0.kind == kind } < maxOverridesPerKind
    }

    /// Evicts the oldest inactive override of a kind.
    private mutating func evictOldestInactive(_ kind: BackendOverride.Kind, at wallMilliseconds: UInt64) -> Bool {
        let void = all.indices.filter { all[$0].kind == kind && all[$0].isInactive(at: wallMilliseconds) }
        guard let oldest = void.min(by: { all[$0].time < all[$1].time }) else { return false }
        digests[kind, default: 0] &-= all.remove(at: oldest).hash
        return true
    }

    /// Returns the index in ``all`` of the override for a backend property, or the index at which to insert it.
    private func index(of subject: BackendOverride.Subject) -> Int { all.partitionPoint { $0.subject >= subject } }
}

extension UInt64 {
    /// Adds `other`, returning `UInt64.max` on overflow.
    func saturatingAdd(_ other: UInt64) -> UInt64 {
        let (sum, isOverflow) = addingReportingOverflow(other)
        return isOverflow ? .max : sum
    }
}
