import Base

/// A last-writer-wins store of backend overrides, which keeps cleared ones as tombstones for a while.
struct OverrideStore: Sendable {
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

    /// All overrides, sorted by subject.
    private(set) var all: [BackendOverride] = []
    private var digests: [BackendOverride.Kind: UInt64] = [:]
    /// The wall-clock time at which the next override expires or is purged.
    private(set) var nextExpiryAt: UInt64?
    private let maxCount: Int
    private let retention: UInt64
    /// The wall clock at the last call of ``expire(wall:)``.
    private var lastExpiryCheck: UInt64 = 0
    /// The active overrides as last published, or nil before the first publication.
    private var lastPublished: [BackendOverride]?
    /// Whether the active overrides may have changed since they were last published.
    private var needsPublish = true
    /// Whether the files on disk may differ from ``all``.
    private var hasUnsavedChanges = false

    /// Creates a store for up to `max` overrides of each kind, keeping inactive ones for `retention` milliseconds.
    init(maxCount: Int, retention: UInt64) {
        self.maxCount = maxCount
        self.retention = retention
    }

    /// A hash over all overrides of a kind that does not depend on their order.
    func digest(of kind: BackendOverride.Kind) -> UInt64 { digests[kind] ?? 0 }

    subscript(subject: BackendOverride.Subject) -> BackendOverride? {
        let index = index(of: subject)
        return index < all.count && all[index].subject == subject ? all[index] : nil
    }

    /// Stores an override unless the current one for its subject wins.
    ///
    /// `isRestored` is true if it was read from disk.
    mutating func store(_ backendOverride: BackendOverride, wall: UInt64, isRestored: Bool = false) -> Outcome {
        let index = index(of: backendOverride.subject)
        if index < all.count, all[index].subject == backendOverride.subject {
            guard backendOverride.supersedes(over: all[index]) else { return .duplicateOrStale }
            digests[backendOverride.kind, default: 0] &-= all[index].hash
            all[index] = backendOverride
        } else {
            if let end = purgeTime(of: backendOverride), end <= wall { return .expired }
            guard hasRoom(for: backendOverride.kind) || evict(backendOverride.kind, wall: wall) else {
                return .rejected
            }
            // The index is computed again, since evicting an override may have moved it.
            all.insert(backendOverride, at: self.index(of: backendOverride.subject))
        }
        digests[backendOverride.kind, default: 0] &+= backendOverride.hash
        scheduleExpiry(backendOverride, wall: wall)
        needsPublish = true
        if !isRestored { hasUnsavedChanges = true }
        return .stored
    }

    /// Purges inactive overrides whose retention period has passed.
    mutating func expire(wall: UInt64) {
        // The wall clock was set back, so overrides that had expired may be active again.
        let didClockMoveBack = wall < lastExpiryCheck
        lastExpiryCheck = wall
        guard didClockMoveBack || nextExpiryAt.map({ $0 <= wall }) ?? false else { return }
        nextExpiryAt = nil
        needsPublish = true
        var rest: [BackendOverride] = []
        for backendOverride in all {
            if let end = purgeTime(of: backendOverride), end <= wall {
                digests[backendOverride.kind, default: 0] &-= backendOverride.hash
                hasUnsavedChanges = true
            } else {
                rest.append(backendOverride)
                scheduleExpiry(backendOverride, wall: wall)
            }
        }
        all = rest
    }

    /// Returns the active overrides if they have changed since the last call.
    mutating func takeActiveIfChanged(wall: UInt64) -> [BackendOverride]? {
        guard needsPublish else { return nil }
        needsPublish = false
        let now = all.filter { !$0.isInactive(wall: wall) }
        guard now != lastPublished else { return nil }
        lastPublished = now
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
        if let expiry = backendOverride.expiry { return expiry.saturatingAdd(retention) }
        return backendOverride.value == nil ? backendOverride.time.milliseconds.saturatingAdd(retention) : nil
    }

    private mutating func scheduleExpiry(_ backendOverride: BackendOverride, wall: UInt64) {
        for moment in [backendOverride.expiry, purgeTime(of: backendOverride)] {
            guard let moment, moment > wall else { continue }
            nextExpiryAt = Swift.min(nextExpiryAt ?? moment, moment)
        }
    }

    private func hasRoom(for kind: BackendOverride.Kind) -> Bool {
        all.count < maxCount || all.count { $0.kind == kind } < maxCount
    }

    /// Evicts the oldest inactive override of a kind.
    private mutating func evict(_ kind: BackendOverride.Kind, wall: UInt64) -> Bool {
        let void = all.indices.filter { all[$0].kind == kind && all[$0].isInactive(wall: wall) }
        guard let oldest = void.min(by: { all[$0].time < all[$1].time }) else { return false }
        digests[kind, default: 0] &-= all.remove(at: oldest).hash
        return true
    }

    /// The index or insertion point of a subject in ``all``.
    private func index(of subject: BackendOverride.Subject) -> Int { all.partitionPoint { $0.subject >= subject } }
}

extension UInt64 {
    /// Adds `other`, returning `UInt64.max` on overflow.
    func saturatingAdd(_ other: UInt64) -> UInt64 {
        let (sum, isOverflow) = addingReportingOverflow(other)
        return isOverflow ? .max : sum
    }
}
