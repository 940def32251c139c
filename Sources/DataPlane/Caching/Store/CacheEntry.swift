import ApusConfiguration
package import Base
import HTTPWire
import Synchronization

/// A complete response body, in the buffers of the data plane.
package protocol CacheBody: AnyObject, Sendable {
    var length: Int { get }
    var charge: MemoryCharge { get }
}

/// A response as the backend sent it, without what belongs to one client or connection.
package struct CachedResponse: Sendable {
    package let status: Int
    /// The status line and the headers, without the final empty line.
    package var head: [UInt8]
    package let body: any CacheBody
    /// The backend that sent the response, whose address a redirect may contain.
    package let origin: Endpoint?

    /// Creates a response from the result of ``CacheHeads/shared(_:date:)``.
    package init(status: Int, sharedHead: [UInt8], body: any CacheBody, origin: Endpoint?) {
        let length: String = String(body.length)
        self.head = []
        self.head.reserveCapacity(sharedHead.count + "Content-Length: \r\n".utf8.count + length.utf8.count)
        self.head += sharedHead
        self.head.appendHeader("Content-Length", text: length)
        (self.status, self.body, self.origin) = (status, body, origin)
    }
}

/// A stored response; a revalidation makes a new entry with the same body.
package final class CacheEntry: Sendable {
    package let response: CachedResponse
    package let freshness: Freshness
    /// The key, including the values that ``vary`` names.
    let key: CacheKey
    let vary: Vary?
    let purgeKeys: [PurgeKey]
    /// Whether requests should wait for the fetch that replaces the entry; not if its body took longer than they wait.
    let isWorthWaiting: Bool
    /// The number of the last purge that is known to have spared the entry; see ``PurgeRecords``.
    let checkedPurge: Atomic<UInt64>

    /// Creates the entry for the response to a fetch, whose request had this head.
    package init(
        _ response: CachedResponse,
        terms: StorageRules.Terms,
        purgeKeys: [PurgeKey],
        fetch: CacheFetch,
        request: UnsafeRawBufferPointer,
        now: UInt64
    ) {
        // A 304 may name fewer headers or tags than the body depends on.
        let confirmed: CacheEntry? = fetch.expired?.response.body === response.body ? fetch.expired : nil
        self.vary = Vary(
            terms.varyNames.union(confirmed?.vary?.names ?? []),
            usesCredentialNames: terms.variesByCredentials
        )
        self.purgeKeys =
            confirmed.map { Array(Set(purgeKeys + $0.purgeKeys.prefix(4 * CacheGroups.maxCount))) }
            ?? purgeKeys.withUnsafeBufferPointer { Array($0) }
        self.key = self.vary?.variant(of: fetch.key, for: request).compacted ?? fetch.key
        (self.response, self.freshness) = (response, terms.freshness)
        self.isWorthWaiting = terms.freshness.isShareable && now < terms.freshness.receivedAt + CacheFetch.maxWait
        self.checkedPurge = Atomic(fetch.lastPurge)
    }

    /// Whether the entry comes from another definition of its pool than the one that a rollout is trying out.
    func predates(_ watchedKey: PurgeKey?) -> Bool { watchedKey.map { !self.purgeKeys.contains($0) } ?? false }

    /// The approximate memory use in bytes, without the key and the body.
    var cost: Int { 320 + self.response.head.count + 8 * self.purgeKeys.count + (self.vary?.cost ?? 0) }
}
