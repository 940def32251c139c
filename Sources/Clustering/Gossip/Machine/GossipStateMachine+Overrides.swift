extension GossipStateMachine {
    /// The maximum number of backend overrides that this node gossips after learning them from a peer's full state.
    ///
    /// Other members fetch the rest when they notice that their state hashes differ.
    static let maxOverridesGossipedPerTransfer = 32

    /// Applies an override that an operator set on this node.
    mutating func setBackendOverride(
        _ subject: BackendOverride.Subject,
        value: UInt32?,
        expiry: UInt64?,
        targets: [BackendOverride.Target]
    ) {
        guard lifecycle != .left else { return }
        guard hasValidNames(subject) else { return log(.limitReached(.nameLength)) }
        let time = overrideClock.nextTimestamp(wallMilliseconds: wallMilliseconds, after: overrides[subject]?.time)
        var backendOverride = BackendOverride(
            subject: subject,
            value: value,
            time: time,
            originNodeName: localIdentity.name,
            expiry: expiry
        )
        backendOverride.targets = targets
        guard storeAndGossip(backendOverride, isRestoredFromDisk: false) else { return }
        broadcast(encoded(backendOverride))
    }

    /// Stores the targets that this node has found, and gossips an override's first ones.
    mutating func setOverrideTargets(from retargeted: [BackendOverride]) {
        guard lifecycle != .left else { return }
        for backendOverride in retargeted {
            let isFirst: Bool = overrides[backendOverride.subject]?.targets.isEmpty == true
            if overrides.setTargets(from: backendOverride), isFirst { enqueueUpdate(backendOverride) }
        }
    }

    /// Restores and gossips the overrides saved before a restart.
    ///
    /// Newer overrides from other nodes win.
    mutating func restoreOverrides(_ savedOverrides: [BackendOverride]) {
        for backendOverride in savedOverrides where hasValidNames(backendOverride.subject) {
            receive(backendOverride, isRestoredFromDisk: true)
        }
        if overrides.all.count < savedOverrides.count { overrides.markUnsaved() }
    }

    private func hasValidNames(_ subject: BackendOverride.Subject) -> Bool {
        subject.pool.utf8.count <= settings.maxNameLength && subject.backend.utf8.count <= settings.maxNameLength
    }

    /// Stores a received or restored override.
    ///
    /// Returns false for nil, which stands for an invalid message.
    @discardableResult
    mutating func receive(_ backendOverride: BackendOverride?, isRestoredFromDisk: Bool = false) -> Bool {
        guard let backendOverride else { return false }
        if !overrideClock.observe(backendOverride.time, wallMilliseconds: wallMilliseconds), !isRestoredFromDisk {
            log(.clockSkew(member: backendOverride.originNodeName))
        }
        // An override restored from disk does not need to be persisted again.
        _ = storeAndGossip(backendOverride, isRestoredFromDisk: isRestoredFromDisk)
        return true
    }

    /// Stores and gossips an override.
    ///
    /// Returns whether it is now the one in effect for its backend and property.
    private mutating func storeAndGossip(_ backendOverride: BackendOverride, isRestoredFromDisk: Bool) -> Bool {
        let outcome = overrides.store(backendOverride, at: wallMilliseconds, isRestored: isRestoredFromDisk)
        if outcome == .rejected { log(.limitReached(backendOverride.kind == .addition ? .additions : .overrides)) }
        guard outcome == .stored else { return false }
        enqueueUpdate(backendOverride)
        return true
    }

    /// Queues a backend override to be gossiped.
    ///
    /// While a peer's full state is being merged, the override is only collected, so that the number gossiped
    /// afterwards can be limited.
    mutating func enqueueUpdate(_ backendOverride: BackendOverride) {
        guard lifecycle == .running else { return }
        if changesInCurrentStateMerge != nil {
            changesInCurrentStateMerge?.overrides.append(backendOverride)
            return
        }
        updateQueue.add(encoded(backendOverride), priority: .backendOverride, subjectHash: backendOverride.subject.hash)
    }

    /// Requeues a random sample of overrides, which is how they reach members that are unreachable over TCP.
    mutating func regossipRandomBackendOverrides() {
        for backendOverride in overrides.all.shuffled(using: &random).prefix(Self.maxOverridesGossipedPerTransfer) {
            enqueueUpdate(backendOverride)
        }
    }

    /// Publishes the active overrides and persists the store, if they changed.
    mutating func publishOverrides() {
        if let changed = overrides.takeActiveIfChanged(at: wallMilliseconds) {
            activeOverrides = changed
            isClusterViewStale = true
        }
        if let changed = overrides.takeUnsaved() { pendingEffects.append(.persistOverrides(changed)) }
    }

    private func encoded(_ backendOverride: BackendOverride) -> [UInt8] {
        Self.encodeMessage { [wallMilliseconds] in
            $0.writeBackendOverride(backendOverride, wallMilliseconds: wallMilliseconds)
        }
    }
}
