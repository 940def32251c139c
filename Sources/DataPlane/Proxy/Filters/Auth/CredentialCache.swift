import Backends
import Synchronization

/// How much a cached result is worth; a result never displaces one of a higher rank.
enum CredentialRank: Int, CaseIterable {
    /// Any client can produce these in any number.
    case rejected
    case token
    /// Verifying it again may take tens of milliseconds.
    case password
}

/// Expiring results of verified credentials, held in ``OptionalMemory`` and shared by all event loops.
///
/// Times are monotonic nanoseconds.
final class CredentialCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    struct Entry {
        let value: Value
        /// The memory that the value refers to.
        let bytes: Int
        let expiry: UInt64

        fileprivate var cost: Int { self.bytes + CredentialCache.entryOverhead }
    }

    /// The entries of one rank.
    private struct Tier {
        var entries: [Key: Entry] = [:]
        var bytes: Int = 0
        /// No entry expires before this time.
        var nextExpiry: UInt64 = .max

        mutating func insert(_ entry: Entry, for key: Key) {
            self.entries[key] = entry
            self.bytes += entry.cost
            self.nextExpiry = min(self.nextExpiry, entry.expiry)
        }

        /// Returns a copy without the entries that expire by `time`, which unlike a removal also shrinks the table.
        func expiring(after time: UInt64) -> Tier {
            var tier: Tier = Tier()
            for (key, entry) in self.entries where entry.expiry > time { tier.insert(entry, for: key) }
            return tier
        }
    }

    /// The memory of a key and of its slots in the table.
    private static var entryOverhead: Int { 192 }
    /// Bounds the time for which a sweep holds the lock.
    private static var maxCount: Int { 65_536 }
    /// The size that needs no grant, since a node without any results would verify each request.
    static var minBytes: Int { 1 << 20 }

    let budget: BufferBudget = BufferBudget()
    private let limit: Atomic<Int> = Atomic(.max)
    /// Indexed by rank.
    private let tiers: Mutex<[Tier]> = Mutex(CredentialRank.allCases.map { _ in Tier() })

    func setLimit(_ bytes: Int) { self.limit.store(bytes, ordering: .relaxed) }

    /// The entry for a key, even if it has expired.
    subscript(key: Key) -> Entry? {
        self.tiers.withLock { tiers in
            for tier in tiers.reversed() { if let entry = tier.entries[key] { return entry } }
            return nil
        }
    }

    /// Stores an entry, unless those of higher ranks leave no room for it.
    func insert(_ entry: Entry, for key: Key, rank: CredentialRank) {
        self.update { tiers, discarded in
            for index in tiers.indices {
                tiers[index].bytes -= tiers[index].entries.removeValue(forKey: key)?.cost ?? 0
            }
            guard self.makeRoom(for: entry.cost, upTo: rank, in: &tiers, discarded: &discarded) else { return }
            tiers[rank.rawValue].insert(entry, for: key)
        }
    }

    func removeExpired(now: UInt64) {
        self.update { tiers, discarded in
            for index in tiers.indices where tiers[index].nextExpiry <= now {
                discarded.append(exchange(&tiers[index], with: tiers[index].expiring(after: now)))
            }
        }
    }

    /// Evicts entries until the rest fit the node's memory.
    func reclaim() {
        self.update { tiers, discarded in _ = self.makeRoom(for: 0, upTo: .password, in: &tiers, discarded: &discarded)
        }
    }

    /// Changes the tiers, counts the difference, and frees the discarded tiers outside the lock.
    private func update(_ change: (_ tiers: inout [Tier], _ discarded: inout [Tier]) -> Void) {
        var discarded: [Tier] = []
        self.tiers.withLock { tiers in
            change(&tiers, &discarded)
            self.budget.add(tiers.reduce(0) { $0 + $1.bytes } - self.budget.bufferedBytes)
        }
        withExtendedLifetime(discarded) {}
    }

    /// Evicts the entries of the lowest rank that expire first, and returns whether an entry of this size then fits.
    private func makeRoom(for bytes: Int, upTo rank: CredentialRank, in tiers: inout [Tier], discarded: inout [Tier])
        -> Bool
    {
        let grant: Int = self.budget.bufferedBytes + self.budget.unusedGrant
        let capacity: Int = min(self.limit.load(ordering: .relaxed), max(Self.minBytes, grant))
        func fits(beside tiers: ArraySlice<Tier>) -> Bool {
            tiers.reduce(bytes) { $0 + $1.bytes } <= capacity
                && tiers.reduce(0) { $0 + $1.entries.count } < Self.maxCount
        }
        guard fits(beside: tiers[(rank.rawValue + 1)...]) else { return false }
        while !fits(beside: tiers[...]), let index = tiers.firstIndex(where: { !$0.entries.isEmpty }) {
            // A quarter goes at once, so that the cost of the scan is spread over many insertions.
            let expiries: [UInt64] = tiers[index].entries.values.map(\.expiry).sorted()
            let rest: Tier = tiers[index].expiring(after: expiries[expiries.count / 4])
            discarded.append(exchange(&tiers[index], with: rest))
        }
        return true
    }
}
