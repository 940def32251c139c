import ApusConfiguration
import Balancing
import Base
import Cryptography
package import Routing

/// Translates between a pool's keys and backends and the numbers that `sticky.table` stores for them.
///
/// The numbers depend only on names, so they are the same on all nodes and survive restarts and key rotation.
package final class StickyKeyTable: Sendable {
    private static let maxRemovedBackends: Int = 1_024

    package let poolID: UInt64
    package let ttlMilliseconds: UInt64
    package let limit: Int
    private let sources: HashKeyFallbackChain
    private let cipher: AES128
    /// The backends sorted by ID; one that stands for an address of a host name also has the ID of that entry.
    private let backends: [(id: UInt32, index: Int)]
    /// The IDs of recently removed backends, oldest first.
    private let removedIDs: [UInt32]

    init(_ settings: StickySettings.Table, pool: String, backends: [Pool.Backend], previous: StickyKeyTable?) {
        let digest: [UInt8] = SHA256.hash(Array("apus sticky table 1 \(pool)".utf8))
        self.poolID = digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
        self.cipher = AES128(key: SymmetricKey(data: Array(digest.suffix(AES128.keyAndBlockSize))))
        (self.ttlMilliseconds, self.limit) = (settings.ttl.nanoseconds / 1_000_000, settings.limit)
        self.sources = HashKeyFallbackChain(settings.keys.map { .head($0) })
        var entries: [(id: UInt32, index: Int)] = []
        for (index, backend) in backends.enumerated() {
            entries.append((Self.backendID(backend.name), index))
            if let parent = backend.parentEntryName { entries.append((Self.backendID(parent), index)) }
        }
        self.backends = entries.sorted { $0 < $1 }
        let present: Set<UInt32> = Set(entries.map(\.id))
        let known: [UInt32] = previous.map { $0.removedIDs + $0.backends.map(\.id) } ?? []
        self.removedIDs = known.filter { !present.contains($0) }.suffix(Self.maxRemovedBackends)
    }

    package static func backendID(_ name: String) -> UInt32 { UInt32(truncatingIfNeeded: XXH64.hash(name)) }

    /// Returns the hash of a request's key, or nil if it has none.
    package func keyHash(of request: RequestView) -> UInt64? {
        let hash: UInt64 = self.sources.firstAvailableHashKey(in: request).key
        return hash == BackendSelectionTable.noHashKey ? nil : hash
    }

    /// Returns the one-way digest under which a key is stored, since the key may be a secret token.
    package func digest(ofKey hash: UInt64) -> UInt64 { self.cipher.truncatedEncryption(of: hash) }

    /// Returns the index of the backend with an ID; `choose` decides in the rare case that several have it.
    package func backendIndex(of id: UInt32, choose: ([Int]) -> Int?) -> Int? {
        var (low, high): (Int, Int) = (0, self.backends.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if self.backends[middle].id < id { low = middle + 1 } else { high = middle }
        }
        while high < self.backends.count, self.backends[high].id == id { high += 1 }
        guard high > low else { return nil }
        return (high == low + 1 ? nil : choose(self.backends[low..<high].map(\.index))) ?? self.backends[low].index
    }

    package func wasRemoved(_ id: UInt32) -> Bool { self.removedIDs.contains(id) }
}
