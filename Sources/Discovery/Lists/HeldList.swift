/// How long a list stays in use while look-ups bring no new one.
struct ListHold: Sendable, Equatable {
    /// While the answer is that there are no entries.
    var empty: Duration
    /// While there is no answer; nil to keep the list until there is one.
    var failed: Duration?
}

/// The reason why a look-up brought no list.
struct ListTrouble: Sendable, Equatable {
    var reason: String
    /// Whether there was an answer, which said that there are no entries.
    var isAnswer: Bool
}

/// The last list that a look-up brought, which stays in use for a while when later ones bring none.
struct HeldList<Value: Sendable & Equatable>: Sendable {
    /// The list in use; empty before the first one, and after the last one has expired.
    private(set) var values: [Value] = []
    /// When an answer last contained it.
    private(set) var confirmed: ContinuousClock.Instant?
    /// Why the latest look-up brought no list; nil when it did.
    private(set) var trouble: ListTrouble?
    /// Whether there was an answer of any kind.
    private(set) var isKnown = false
    /// Whether it was ever read, here or by another node; an answer that there is nothing counts.
    private(set) var wasRead = false
    /// When the first answer without entries came after the last one with some.
    private var emptySince: ContinuousClock.Instant?
    /// When the first failure came after the last answer.
    private var failedSince: ContinuousClock.Instant?

    /// Takes in the result of a look-up; if it has failed, the list of other nodes is used instead, if that is newer than the
    /// last one.
    ///
    /// - Returns: Whether the list in use has changed, or this is the first result or the first list.
    mutating func receive(
        _ answer: NameAnswer<Value>,
        or told: AgedList<Value>? = nil,
        at now: ContinuousClock.Instant,
        hold: ListHold
    ) -> Bool {
        let before = (values, isKnown, wasRead)
        isKnown = true
        if case .failed = answer { wasRead = wasRead || told != nil } else { wasRead = true }
        switch answer {
        case .found(let found, _) where !found.isEmpty:
            values = found
            confirmed = now
            (trouble, emptySince, failedSince) = (nil, nil, nil)
        case .found:
            takeNothing("the list is empty", at: now, hold: hold)
        case .none(let reason, _):
            takeNothing(reason, at: now, hold: hold)
        case .failed(let reason):
            trouble = ListTrouble(reason: reason, isAnswer: false)
            let since = failedSince ?? now
            failedSince = since
            if let told, confirmed.map({ $0 < now - told.age }) ?? true {
                (values, confirmed) = (told.values, now - told.age)
            }
            if let limit = hold.failed, now - max(since, confirmed ?? since) >= limit { values = [] }
        }
        return before.0 != values || !before.1 || before.2 != wasRead
    }

    /// Takes in an answer without entries: the list is dropped once such answers have lasted long enough.
    private mutating func takeNothing(_ reason: String, at now: ContinuousClock.Instant, hold: ListHold) {
        trouble = ListTrouble(reason: reason, isAnswer: true)
        let since = emptySince ?? now
        (emptySince, failedSince) = (since, nil)
        if now - since >= hold.empty { values = [] }
    }
}
