import ApusConfiguration
import Base
import Synchronization

/// Identifies a backend list that a pool fetches from a URL.
package struct RemoteBackendListID: Sendable, Hashable {
    /// The pool's name.
    ///
    /// Pools may send different headers to the same URL and get different lists.
    package var poolName: String
    /// The URL without its query, so that a pool keeps its backends when a reload replaces a token there.
    var baseURL: String
    /// The list's name in reports, which is unique within its pool.
    package var displayName: String

    init(poolName: String, list: Pool.RemoteList) {
        self.poolName = poolName
        self.baseURL = String(list.url.prefix { $0 != "?" })
        self.displayName = list.displayName
    }
}

/// Fetches backend lists from URLs, using conditional requests.
final class BackendListFetcher: Sendable {
    /// The default request headers.
    ///
    /// The configuration may override `Accept`.
    ///
    /// Compression is disabled because the decompressed size cannot be bounded in advance.
    private static let defaultRequestHeaders = [
        (name: "Accept", value: "application/json, application/yaml;q=0.9, */*;q=0.5"),
        (name: "Accept-Encoding", value: "identity"),
    ]

    private struct CacheEntry {
        var list: Pool.RemoteList
        /// The header that revalidates the cached version of the backend list, or nil to fetch unconditionally.
        var conditionalHeader: (name: String, value: String)?
        var result: DiscoveryResult<BackendListEntry>?
        /// Whether a reload changed the URL's query, and the pool still has the backends from the previous URL.
        var isFromPreviousURL: Bool = false
    }

    private let fetch: BackendListFetchFunction
    /// The values to hide in errors, which quote a response that may echo the request.
    private let secrets: Mutex<Secrets> = Mutex(Secrets())
    private let cacheByListID = Mutex<[RemoteBackendListID: CacheEntry]>([:])

    init(fetching fetch: @escaping BackendListFetchFunction) {
        self.fetch = fetch
    }

    /// Updates the backend list URLs to those in the configuration, and drops the cached results of all others.
    ///
    /// - Returns: The lists whose fetch settings changed.
    func updateListURLs(from configuration: Configuration) -> [RemoteBackendListID] {
        secrets.withLock { $0 = configuration.secrets }
        var lists: [RemoteBackendListID: Pool.RemoteList] = [:]
        for pool in configuration.staticPools {
            for case .url(let list) in pool.backendSources.map(\.kind) {
                lists[RemoteBackendListID(poolName: pool.name, list: list)] = list
            }
        }
        return cacheByListID.withLock { cached in
            let changed = lists.filter { listKey, list in cached[listKey].map { $0.list != list } ?? false }
            cached = cached.filter { lists[$0.key] != nil }
            for (listKey, list) in lists where cached[listKey]?.list != list {
                let isFromPreviousURL: Bool =
                    cached[listKey].map { $0.isFromPreviousURL || $0.list.url != list.url } ?? false
                cached[listKey] = CacheEntry(list: list, isFromPreviousURL: isFromPreviousURL)
            }
            return Array(changed.keys)
        }
    }

    /// The full URL of each list that may be exchanged with other members.
    var sharedURLs: [RemoteBackendListID: String] {
        cacheByListID.withLock { $0.compactMapValues { $0.isFromPreviousURL ? nil : $0.list.url } }
    }

    /// Fetches a backend list from its URL.
    ///
    /// - Returns: The list or the error, and the maximum delay until the next request.
    func refresh(_ listKey: RemoteBackendListID) async -> (
        result: DiscoveryResult<BackendListEntry>, interval: Duration
    ) {
        var last = (
            result: DiscoveryResult<BackendListEntry>.failed(reason: "no pool uses this backend list"),
            interval: Duration.seconds(1)
        )
        while let before = cacheByListID.withLock({ $0[listKey] }) {
            let (result, version) = await download(revalidating: before)
            last = (result, before.list.pollInterval)
            let isCurrent = cacheByListID.withLock { cached in
                guard cached[listKey]?.list == before.list else { return false }
                // After a failed fetch, keep the cached backend list and its ETag or Last-Modified value.
                if case .failed = result { return true }
                cached[listKey] = CacheEntry(list: before.list, conditionalHeader: version, result: result)
                return true
            }
            // The download is final unless a reload changed or removed the backend list's settings in the meantime.
            if isCurrent { break }
        }
        return last
    }

    private func download(revalidating cached: CacheEntry) async -> (
        DiscoveryResult<BackendListEntry>, version: (name: String, value: String)?
    ) {
        let list = cached.list
        let names = Set(list.requestHeaders.map { $0.name.lowercased() })
        let own =
            Self.defaultRequestHeaders.filter { !names.contains($0.name.lowercased()) }
            + [cached.conditionalHeader].compactMap(\.self)
        let response = await fetch(list, own + list.requestHeaders.map { ($0.name, $0.value) })
        func failed(_ reason: String) -> (DiscoveryResult<BackendListEntry>, version: (name: String, value: String)?) {
            (.failed(reason: reason), nil)
        }
        switch response {
        case .failed(let reason): return failed(reason)
        case .response(304, _, _):
            guard let result = cached.result, cached.conditionalHeader != nil else {
                return failed("returned status 304")
            }
            return (result, cached.conditionalHeader)
        case .response(200, _, let body):
            if let encoding = response["content-encoding"], encoding.lowercased() != "identity" {
                return failed("is unexpectedly compressed; disable compression on the server")
            }
            if response["content-type"]?.lowercased().hasPrefix("text/html") == true {
                return failed("is an HTML page; use the URL of a backend list")
            }
            let result = try? await BlockingQueue.computation.run {
                DiscoveryResult(
                    list: body,
                    named: list.displayName,
                    maxSize: list.maxResponseBytes,
                    lifetime: list.pollInterval
                )
            }
            if case .failed(let reason)? = result { return failed(secrets.withLock { $0.redact(reason) }) }
            return result.map { ($0, response.conditionalHeader) }
                ?? failed("cannot be read: failed to create a thread")
        case .response(301...308, _, _):
            let isSecure = list.url.lowercased().hasPrefix("https:")
            return failed("redirects to an invalid\(isSecure ? " or non-HTTPS" : "") URL")
        case .response(let status, _, _): return failed("returned status \(status)")
        }
    }
}
