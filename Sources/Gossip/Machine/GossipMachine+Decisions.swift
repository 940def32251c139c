extension GossipMachine {
    /// The most overrides from one state transfer that are gossiped.
    ///
    /// The rest propagate through digest comparison.
    static let mergedNewsMax = 32

    /// Applies an override that an operator set on this node.
    mutating func decide(_ subject: BackendOverride.Subject, value: UInt32?, expiry: UInt64?) {
        guard life != .left else { return }
        guard isNameable(subject) else { return note(.limitReached("length of a name")) }
        let time = clock.next(wall: wall, after: decisions[subject]?.time)
        let decision = BackendOverride(subject: subject, value: value, time: time, origin: own.name, expiry: expiry)
        guard store(decision, isKept: false) else { return }
        broadcast(encoded(decision), for: decision.kind.protocolNumber)
    }

    /// Restores and gossips the overrides saved before a restart.
    ///
    /// Newer overrides from other nodes win.
    mutating func restore(_ saved: [BackendOverride]) {
        for decision in saved where isNameable(decision.subject) { receive(decision, isRestored: true) }
        if decisions.all.count < saved.count { decisions.noteUnkept() }
    }

    private func isNameable(_ subject: BackendOverride.Subject) -> Bool {
        subject.pool.utf8.count <= settings.nameMax && subject.backend.utf8.count <= settings.nameMax
    }

    /// Stores a received or restored override.
    ///
    /// Returns false for nil, which stands for an invalid message.
    @discardableResult
    mutating func receive(_ decision: BackendOverride?, isRestored: Bool = false) -> Bool {
        guard let decision else { return false }
        if !clock.see(decision.time, wall: wall), !isRestored {
            note(.limitReached("clock of \(decision.origin) far ahead"))
        }
        // An override that comes from this node's file need not be saved again.
        _ = store(decision, isKept: isRestored)
        return true
    }

    /// Stores and gossips an override.
    ///
    /// Returns whether it became the current one for its subject.
    private mutating func store(_ decision: BackendOverride, isKept: Bool) -> Bool {
        let outcome = decisions.store(decision, wall: wall, isKept: isKept)
        if outcome == .refused { note(.limitReached(decision.kind.rawValue)) }
        guard outcome == .stored else { return false }
        spread(decision)
        return true
    }

    /// Queues an override for gossip.
    ///
    /// During a merge it is only recorded in ``MergedChanges``.
    mutating func spread(_ decision: BackendOverride) {
        guard life == .running else { return }
        if merged != nil {
            merged?.decisions.append(decision)
            return
        }
        news.add(
            encoded(decision),
            priority: .decision,
            subject: decision.subject.hash,
            for: decision.kind.protocolNumber
        )
    }

    /// Requeues a random sample of overrides, which is how they reach members that are unreachable over TCP.
    mutating func repeatDecisions() {
        for decision in decisions.all.shuffled(using: &random).prefix(Self.mergedNewsMax) { spread(decision) }
    }

    /// Publishes the active overrides and persists the store, if they changed.
    mutating func publishDecisions() {
        if let changed = decisions.takeInForce(wall: wall) {
            inForce = changed
            isViewStale = true
        }
        if let changed = decisions.takeUnkept() { effects.append(.keep(changed)) }
    }

    private func encoded(_ decision: BackendOverride) -> [UInt8] {
        Self.encoded { [wall] in $0.decision(decision, wall: wall) }
    }
}
