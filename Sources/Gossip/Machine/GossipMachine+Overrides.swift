extension GossipMachine {
    /// The most overrides from one state transfer that are gossiped.
    ///
    /// The rest propagate through digest comparison.
    static let maxMergedUpdates = 32

    /// Applies an override that an operator set on this node.
    mutating func setOverride(_ subject: BackendOverride.Subject, value: UInt32?, expiry: UInt64?) {
        guard lifecycle != .left else { return }
        guard hasValidNames(subject) else { return log(.limitReached("pool or backend name length")) }
        let time = clock.next(wall: wallMilliseconds, after: overrides[subject]?.time)
        let backendOverride = BackendOverride(
            subject: subject,
            value: value,
            time: time,
            origin: localIdentity.name,
            expiry: expiry
        )
        guard store(backendOverride, isRestored: false) else { return }
        broadcast(encoded(backendOverride), for: backendOverride.kind.protocolNumber)
    }

    /// Restores and gossips the overrides saved before a restart.
    ///
    /// Newer overrides from other nodes win.
    mutating func restore(_ saved: [BackendOverride]) {
        for backendOverride in saved where hasValidNames(backendOverride.subject) {
            receive(backendOverride, isRestored: true)
        }
        if overrides.all.count < saved.count { overrides.markUnsaved() }
    }

    private func hasValidNames(_ subject: BackendOverride.Subject) -> Bool {
        subject.pool.utf8.count <= settings.maxNameLength && subject.backend.utf8.count <= settings.maxNameLength
    }

    /// Stores a received or restored override.
    ///
    /// Returns false for nil, which stands for an invalid message.
    @discardableResult
    mutating func receive(_ backendOverride: BackendOverride?, isRestored: Bool = false) -> Bool {
        guard let backendOverride else { return false }
        if !clock.observe(backendOverride.time, wall: wallMilliseconds), !isRestored {
            log(.limitReached("clock skew of member \(backendOverride.origin)"))
        }
        // An override restored from disk does not need to be persisted again.
        _ = store(backendOverride, isRestored: isRestored)
        return true
    }

    /// Stores and gossips an override.
    ///
    /// Returns whether it became the current one for its subject.
    private mutating func store(_ backendOverride: BackendOverride, isRestored: Bool) -> Bool {
        let outcome = overrides.store(backendOverride, wall: wallMilliseconds, isRestored: isRestored)
        if outcome == .rejected { log(.limitReached(backendOverride.kind.rawValue)) }
        guard outcome == .stored else { return false }
        enqueueUpdate(backendOverride)
        return true
    }

    /// Queues an override for gossip.
    ///
    /// During a merge it is only recorded in ``MergedChanges``.
    mutating func enqueueUpdate(_ backendOverride: BackendOverride) {
        guard lifecycle == .running else { return }
        if mergedChanges != nil {
            mergedChanges?.overrides.append(backendOverride)
            return
        }
        updates.add(
            encoded(backendOverride),
            priority: .backendOverride,
            subject: backendOverride.subject.hash,
            for: backendOverride.kind.protocolNumber
        )
    }

    /// Requeues a random sample of overrides, which is how they reach members that are unreachable over TCP.
    mutating func requeueOverrides() {
        for backendOverride in overrides.all.shuffled(using: &random).prefix(Self.maxMergedUpdates) {
            enqueueUpdate(backendOverride)
        }
    }

    /// Publishes the active overrides and persists the store, if they changed.
    mutating func publishOverrides() {
        if let changed = overrides.takeActiveIfChanged(wall: wallMilliseconds) {
            activeOverrides = changed
            isViewStale = true
        }
        if let changed = overrides.takeUnsaved() { effects.append(.persistOverrides(changed)) }
    }

    private func encoded(_ backendOverride: BackendOverride) -> [UInt8] {
        Self.encoded { [wallMilliseconds] in $0.backendOverride(backendOverride, wall: wallMilliseconds) }
    }
}
