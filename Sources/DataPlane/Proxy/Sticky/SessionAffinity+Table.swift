import Backends
import Balancing
import Base
import Routing
import SharedTables

/// Sticky sessions by a remembered key.
extension SessionAffinity {
    /// A session's use of its key, which holds no reference and so is cheap to copy.
    struct KeyUse {
        let key: StickyKeyStore.Key
        /// The slot in `openKeys`, from the first pick on.
        var slot: Int?
        /// The key's placement at the last pick.
        var placement: StickyKeyStore.Placement?
    }

    /// Returns the session of a TCP or UDP client; nil if the pool remembers no keys.
    static func make(for address: IPAddress?, in pool: PerLoopPoolState) -> SessionAffinity? {
        guard pool.admissionState.isSticky, address != nil, let table = pool.backendList.keyTable else { return nil }
        return SessionAffinity(keyHash: HashKeySource.clientAddressHashKey(address), in: table, of: pool)
    }

    /// Looks up the key's backend before each pick, since another node may have placed the key during a wait.
    func lookUpKey(in pool: PerLoopPoolState, isDryRun: Bool = false) {
        guard let use = self.keyUse, let openKeys = self.openKeys, let table = pool.backendList.keyTable else { return }
        let now: UInt64 = openKeys.clock()
        let placement: StickyKeyStore.Placement? = openKeys.store.find(use.key, renews: !isDryRun, now: now)?
            .placement
        if use.slot == nil, !isDryRun { self.keyUse?.slot = openKeys.open(use.key) }
        self.keyUse?.placement = placement
        (self.stickyBackend, self.state.mayNameBackendNotYetKnown) = (nil, false)
        guard let placement else { return self.record(.new) }
        let found: Int? = table.backendIndex(of: placement.backendID) { candidates in
            self.state.needsRenewal = true
            return self.hashedBackend(in: pool, where: candidates.contains)
        }
        guard let index = found else {
            let isRecent: Bool = now < placement.time &+ UInt64(StickySession.newBackendPropagationSeconds) * 1_000
            self.state.mayNameBackendNotYetKnown =
                isRecent && pool.shared.isClustered && !table.wasRemoved(placement.backendID)
            return self.record(.removed)
        }
        self.stickyBackend = pool.backends[index]
        if !isDryRun, !pool.snapshot.selectionTable.acceptsNewRequests(index) { self.countAsRecent(use.key.id.low) }
    }

    /// Remembers the backend to which the session has connected.
    func connected(to backend: PerLoopBackendState) {
        guard backend !== self.stickyBackend || self.state.needsRenewal, !self.state.mayNameBackendNotYetKnown,
            let use = self.keyUse, let openKeys = self.openKeys, let slot = use.slot
        else { return }
        let now: UInt64 = openKeys.clock()
        let placement: StickyKeyStore.Placement = .init(
            backendID: StickyKeyTable.backendID(backend.shared.name),
            time: now
        )
        guard placement.backendID != use.placement?.backendID else { return }
        openKeys.setPlacement(placement, of: slot)
        if !openKeys.store.place(use.key, placement, replacing: use.placement, now: now) { self.record(.tableFull) }
    }

    /// Returns the name of the backend that the key or header has or would get, without changing the table.
    func explainKey(in pool: PerLoopPoolState) -> String? {
        guard self.keyUse != nil || self.state.hasHeader else { return nil }
        if self.keyUse != nil { self.lookUpKey(in: pool, isDryRun: true) }
        return self.targetBackend(in: pool, tried: TriedBackendIndices()).map { pool.backends[$0].shared.name }
    }
}
