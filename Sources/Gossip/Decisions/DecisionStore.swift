import Base

/// Operators' decisions: the last writer's for each subject, those taken back included for a while.
struct DecisionStore: Sendable {
    /// The result of adding a decision.
    enum Outcome: Sendable, Equatable {
        /// It is now the valid one for its subject.
        case stored
        /// It was known already, or is older than the stored one.
        case known
        /// It has expired or was taken back so long ago that it need not be remembered.
        case over
        case refused
    }

    /// All decisions, sorted by subject.
    private(set) var all: [Decision] = []
    private var digests: [Decision.Kind: UInt64] = [:]
    /// The wall clock at which the next decision expires or is forgotten.
    private(set) var nextChange: UInt64?
    private let max: Int
    private let memory: UInt64
    /// The wall clock at the last call of ``expire(wall:)``.
    private var lookedAt: UInt64 = 0
    /// The decisions that ``takeInForce(wall:)`` last returned; nil before the first time.
    private var published: [Decision]?
    /// Whether the decisions in force may have changed since then.
    private var mayDiffer = true
    /// Whether the files on disk may differ from ``all``.
    private var isUnkept = false

    /// No decisions.
    ///
    /// - Parameters:
    ///   - max: How many of each kind are kept, at most.
    ///   - memory: How long a decision without effect is remembered, in milliseconds.
    init(max: Int, memory: UInt64) {
        self.max = max
        self.memory = memory
    }

    /// A hash over all decisions of a kind that does not depend on their order.
    func digest(of kind: Decision.Kind) -> UInt64 { digests[kind] ?? 0 }

    subscript(subject: Decision.Subject) -> Decision? {
        let index = index(of: subject)
        return index < all.count && all[index].subject == subject ? all[index] : nil
    }

    /// Adds a decision, unless the present one about the subject wins.
    ///
    /// `isKept`: Whether it comes from the disk.
    mutating func store(_ decision: Decision, wall: UInt64, isKept: Bool = false) -> Outcome {
        let index = index(of: decision.subject)
        if index < all.count, all[index].subject == decision.subject {
            guard decision.wins(over: all[index]) else { return .known }
            digests[decision.kind, default: 0] &-= all[index].hash
            all[index] = decision
        } else {
            if let end = end(of: decision), end <= wall { return .over }
            guard hasRoom(for: decision.kind) || evict(decision.kind, wall: wall) else { return .refused }
            // The index is computed again, since evicting a decision may have moved it.
            all.insert(decision, at: self.index(of: decision.subject))
        }
        digests[decision.kind, default: 0] &+= decision.hash
        schedule(decision, wall: wall)
        mayDiffer = true
        if !isKept { isUnkept = true }
        return .stored
    }

    /// Forgets decisions that need not be remembered any more.
    mutating func expire(wall: UInt64) {
        // The wall clock was set back, so decisions that had expired may be in force again.
        let hasGoneBack = wall < lookedAt
        lookedAt = wall
        guard hasGoneBack || nextChange.map({ $0 <= wall }) ?? false else { return }
        nextChange = nil
        mayDiffer = true
        var rest: [Decision] = []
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

    /// The decisions in force, if they have changed since the last call; else nil.
    mutating func takeInForce(wall: UInt64) -> [Decision]? {
        guard mayDiffer else { return nil }
        mayDiffer = false
        let now = all.filter { !$0.isVoid(wall: wall) }
        guard now != published else { return nil }
        published = now
        return now
    }

    /// All decisions, if the files on disk may differ from them, else nil; they count as saved from then on.
    mutating func takeUnkept() -> [Decision]? {
        guard isUnkept else { return nil }
        isUnkept = false
        return all
    }

    /// Notes that the files on disk differ from the stored decisions, so that they are written again.
    mutating func noteUnkept() { isUnkept = true }

    /// When a decision is forgotten: a while after it was taken back or has expired; never while it is in force.
    private func end(of decision: Decision) -> UInt64? {
        if let expiry = decision.expiry { return expiry.saturatingAdd(memory) }
        return decision.value == nil ? decision.time.milliseconds.saturatingAdd(memory) : nil
    }

    private mutating func schedule(_ decision: Decision, wall: UInt64) {
        for moment in [decision.expiry, end(of: decision)] {
            guard let moment, moment > wall else { continue }
            nextChange = Swift.min(nextChange ?? moment, moment)
        }
    }

    private func hasRoom(for kind: Decision.Kind) -> Bool { all.count < max || all.count { $0.kind == kind } < max }

    /// Makes room by forgetting the oldest decision of a kind that was taken back or has expired.
    private mutating func evict(_ kind: Decision.Kind, wall: UInt64) -> Bool {
        let void = all.indices.filter { all[$0].kind == kind && all[$0].isVoid(wall: wall) }
        guard let oldest = void.min(by: { all[$0].time < all[$1].time }) else { return false }
        digests[kind, default: 0] &-= all.remove(at: oldest).hash
        return true
    }

    /// Where the decision about a subject is in ``all``, or belongs.
    private func index(of subject: Decision.Subject) -> Int { all.partitionPoint { $0.subject >= subject } }
}

extension UInt64 {
    /// The sum, or the greatest number when it would be greater.
    func saturatingAdd(_ other: UInt64) -> UInt64 {
        let (sum, isOverflow) = addingReportingOverflow(other)
        return isOverflow ? .max : sum
    }
}
