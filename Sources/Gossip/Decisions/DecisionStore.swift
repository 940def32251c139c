import Base

/// A last-writer-wins store of backend overrides, which keeps cleared ones as tombstones for a while.
struct OverrideStore: Sendable {
    /// The result of adding an override.
    enum Outcome: Sendable, Equatable {
        /// The override is now the current one for its subject.
        case stored
        /// The override is a duplicate, or older than the stored one.
        case known
        /// The override expired or was cleared longer ago than the retention period.
        case over
        case refused
    }

    /// All overrides, sorted by subject.
    private(set) var all: [BackendOverride] = []
    private var digests: [BackendOverride.Kind: UInt64] = [:]
    /// The wall-clock time at which the next override expires or is purged.
    private(set) var nextChange: UInt64?
    private let max: Int
    private let memory: UInt64
    /// The wall clock at the last call of ``expire(wall:)``.
    private var lookedAt: UInt64 = 0
    /// The last result of ``takeActive(wall:)``, or nil before the first call.
    private var published: [BackendOverride]?
    /// Whether the active overrides may have changed since they were last published.
    private var mayDiffer = true
    /// Whether the files on disk may differ from ``all``.
    private var isUnkept = false

    /// Creates a store for up to `max` overrides of each kind, keeping inactive ones for `retention` milliseconds.
    init(max: Int, memory: UInt64) {
        self.max = max
        self.memory = memory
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
    mutating func store(_ decision: BackendOverride, wall: UInt64, isKept: Bool = false) -> Outcome {
        let index = index(of: decision.subject)
        if index < all.count, all[index].subject == decision.subject {
            guard decision.wins(over: all[index]) else { return .known }
            digests[decision.kind, default: 0] &-= all[index].hash
            all[index] = decision
        } else {
            if let end = end(of: decision), end <= wall { return .over }
            guard hasRoom(for: decision.kind) || evict(decision.kind, wall: wall) else { return .refused }
            // The index is computed again, since evicting an override may have moved it.
            all.insert(decision, at: self.index(of: decision.subject))
        }
        digests[decision.kind, default: 0] &+= decision.hash
        schedule(decision, wall: wall)
        mayDiffer = true
        if !isKept { isUnkept = true }
        return .stored
    }

    /// Purges inactive overrides whose retention period has passed.
    mutating func expire(wall: UInt64) {
        // The wall clock was set back, so overrides that had expired may be active again.
        let hasGoneBack = wall < lookedAt
        lookedAt = wall
        guard hasGoneBack || nextChange.map({ $0 <= wall }) ?? false else { return }
        nextChange = nil
        mayDiffer = true
        var rest: [BackendOverride] = []
        for decision in all {
            if let end = end(of: decision), end <= wall {
                digests[decision.kind, default: 0] &-= decision.hash
                isUnkept = true
            } else {
                rest.append(decision)
                schedule(decision, wall: wall)
            }
        }
        all = rest
    }

    /// Returns the active overrides if they have changed since the last call.
    mutating func takeInForce(wall: UInt64) -> [BackendOverride]? {
        guard mayDiffer else { return nil }
        mayDiffer = false
        let now = all.filter { !$0.isVoid(wall: wall) }
        guard now != published else { return nil }
        published = now
        return now
    }

    /// Returns all overrides if there are unsaved changes, and marks them as saved.
    mutating func takeUnkept() -> [BackendOverride]? {
        guard isUnkept else { return nil }
        isUnkept = false
        return all
    }

    /// Forces the override files to be rewritten.
    mutating func noteUnkept() { isUnkept = true }

    /// When an override is purged: one retention period after it is cleared or expires.
    private func end(of decision: BackendOverride) -> UInt64? {
        if let expiry = decision.expiry { return expiry.saturatingAdd(memory) }
        return decision.value == nil ? decision.time.milliseconds.saturatingAdd(memory) : nil
    }

    private mutating func schedule(_ decision: BackendOverride, wall: UInt64) {
        for moment in [decision.expiry, end(of: decision)] {
            guard let moment, moment > wall else { continue }
            nextChange = Swift.min(nextChange ?? moment, moment)
        }
    }

    private func hasRoom(for kind: BackendOverride.Kind) -> Bool { all.count < max || all.count { $0.kind == kind } < max }

    /// Evicts the oldest inactive override of a kind.
    private mutating func evict(_ kind: BackendOverride.Kind, wall: UInt64) -> Bool {
        let void = all.indices.filter { all[$0].kind == kind && all[$0].isVoid(wall: wall) }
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
