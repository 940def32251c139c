import Gossip

/// The coordinator's allocators, one per server.
///
/// Members may have different names for one address, during a reload or a DNS change, or different addresses for one
/// name, behind NAT. Claims that agree in either share an allocator, unless one member has both servers.
struct AllocatorTable {
    private(set) var allocators: [Int: ConnectionSlotAllocator] = [:]
    /// The allocators whose claims have changed.
    var changed: Set<Int> = []
    /// The allocators that have had claims with a key; the indexes may be stale until they are rebuilt.
    private var idsByLimitKey: [UInt64: [Int]] = [:]
    private var idsByServer: [Int: Int] = [:]
    private var lastID: Int = 0
    private var staleKeyCount: Int = 0

    mutating func record(_ claim: ConnectionSlotClaim, key: UInt64, of member: LimitCoordinatorMemberSession) {
        if let id = idsByLimitKey[key]?.first(where: { allocators[$0]?.keys(of: member)?.limit == key }),
            let known = allocators[id]
        {
            changed.insert(id)
            if claim.limit > 0, known.keys(of: member)?.server == claim.serverKey {
                return known.record(claim, key: key, of: member)
            }
            known.remove(member)
        }
        staleKeyCount += 1
        guard claim.limit > 0 else { return }
        let id: Int =
            allocator(forServer: claim.serverKey, of: member) ?? allocator(forKey: key, of: member)
            ?? add(ConnectionSlotAllocator())
        allocators[id]?.record(claim, key: key, of: member)
        index((key, claim.serverKey), id)
        changed.insert(id)
    }

    /// Returns the changed allocators, and removes those without claims.
    mutating func takeChanged() -> [Int] {
        defer { changed = [] }
        for id in changed where allocators[id]?.isEmpty == true { allocators[id] = nil }
        if staleKeyCount > 16 * allocators.count {
            (idsByLimitKey, idsByServer, staleKeyCount) = ([:], [:], 0)
            for id in allocators.keys.sorted() { for keys in allocators[id]?.allKeys ?? [] { index(keys, id) } }
        }
        return changed.sorted()
    }

    private mutating func allocator(forServer server: Int, of member: LimitCoordinatorMemberSession) -> Int? {
        guard let id = idsByServer[server], let found = allocators[id],
            found.allKeys.contains(where: { $0.server == server })
        else { return nil }
        guard let own = found.keys(of: member), own.server != server else { return id }
        changed.insert(id)
        return add(found.split(server: server))
    }

    private func allocator(forKey key: UInt64, of member: LimitCoordinatorMemberSession) -> Int? {
        idsByLimitKey[key]?.first { id in
            allocators[id].map { $0.keys(of: member) == nil && $0.allKeys.contains { $0.limit == key } } ?? false
        }
    }

    private mutating func add(_ allocator: ConnectionSlotAllocator) -> Int {
        lastID += 1
        allocators[lastID] = allocator
        for keys in allocator.allKeys { index(keys, lastID) }
        return lastID
    }

    private mutating func index(_ keys: (limit: UInt64, server: Int), _ id: Int) {
        if idsByLimitKey[keys.limit]?.contains(id) != true { idsByLimitKey[keys.limit, default: []].append(id) }
        if keys.server != 0 { idsByServer[keys.server] = id }
    }
}
