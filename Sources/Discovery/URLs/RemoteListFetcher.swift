import ApusConfiguration
import Synchronization

/// Identifies a pool's URL backend list.
package struct RemoteListKey: Sendable, Hashable {
    /// The pool's name.
    ///
    /// Pools may send different headers to the same URL and get different lists.
    package var pool: String
    /// The list's display name, which is stable when a secret in its URL changes.
    package var name: String
}

/// Fetches backend lists from URLs, using conditional requests.
final class RemoteListFetcher: Sendable {
    /// The default request headers.
    ///
    /// The configuration may override `Accept`.
    ///
    /// Compression is disabled because the decompressed size cannot be bounded in advance.
    private static let defaultHeaders = [
        (name: "Accept", value: "application/json, application/yaml;q=0.9, */*;q=0.5"),
        (name: "Accept-Encoding", value: "identity"),
    ]

    private struct CacheEntry {
        var list: Pool.RemoteList
        /// The conditional request header, or nil to fetch unconditionally.
        var version: (name: String, value: String)?
        var answer: DiscoveryResult<BackendListEntry>?
    }

    private let fetch: ListFetch
    private let cached = Mutex<[RemoteListKey: CacheEntry]>([:])

    init(fetching fetch: @escaping ListFetch) {
        self.fetch = fetch
    }

    /// Keeps only the lists in the configuration.
    ///
    /// - Returns: The lists whose fetch settings changed.
    func apply(_ configuration: Configuration) -> [RemoteListKey] {
        var lists: [RemoteListKey: Pool.RemoteList] = [:]
        for pool in configuration.filePools {
            for case .url(let list) in pool.sources.map(\.kind) {
                lists[RemoteListKey(pool: pool.name, name: list.name)] = list
            }
        }
        return cached.withLock { cached in
            let changed = lists.filter { listKey, list in cached[listKey].map { $0.list != list } ?? false }
            cached = cached.filter { lists[$0.key] == $0.value.list }
            for (listKey, list) in lists where cached[listKey] == nil { cached[listKey] = CacheEntry(list: list) }
            return Array(changed.keys)
        }
    }

    /// Identifies the URL backend lists that the configuration uses.
    var listKeys: [RemoteListKey] { cached.withLock { Array($0.keys) } }

    /// Fetches a list.
    ///
    /// - Returns: The list or the error, and the maximum delay until the next request.
    func refresh(at listKey: RemoteListKey) async -> (answer: DiscoveryResult<BackendListEntry>, interval: Duration) {
        var last = (
            answer: DiscoveryResult<BackendListEntry>.failed(reason: "no pool uses this list"),
            interval: Duration.seconds(1)
        )
        while let before = cached.withLock({ $0[listKey] }) {
            let (answer, version) = await download(to: before)
            last = (answer, before.list.interval)
            let isCurrent = cached.withLock { cached in
                guard cached[listKey]?.list == before.list else { return false }
                // After a failed fetch, keep the cached list and its validator.
                if case .failed = answer { return true }
                cached[listKey] = CacheEntry(list: before.list, version: version, answer: answer)
                return true
            }
            // If the entry is not current, a reload changed or removed the list during the download.
            if isCurrent { break }
        }
        return last
    }

    private func download(to cached: CacheEntry) async -> (
        DiscoveryResult<BackendListEntry>, version: (name: String, value: String)?
    ) {
        let list = cached.list
        let names = Set(list.headers.map { $0.name.lowercased() })
        let own =
            Self.defaultHeaders.filter { !names.contains($0.name.lowercased()) } + [cached.version].compactMap(\.self)
        let response = await fetch(list, own + list.headers.map { ($0.name, $0.value) })
        func failed(_ reason: String) -> (DiscoveryResult<BackendListEntry>, version: (name: String, value: String)?) {
            (.failed(reason: reason), nil)
        }
        switch response {
        case .failed(let reason): return failed(reason)
        case .response(304, _, _):
            guard let answer = cached.answer, cached.version != nil else { return failed("returned status 304") }
            return (answer, cached.version)
        case .response(200, _, let body):
            if let encoding = response["content-encoding"], encoding.lowercased() != "identity" {
                return failed("is unexpectedly compressed; disable compression on the server")
            }
            if response["content-type"]?.lowercased().hasPrefix("text/html") == true {
                return failed("is an HTML page; use the URL of a backend list")
            }
            let answer = await BlockingWorkThread.value {
                DiscoveryResult(list: body, named: list.name, maxSize: list.maxSize, lifetime: list.interval)
            }
            return answer.map { ($0, response.conditionalHeader) }
                ?? failed("cannot be read: failed to create a thread")
        case .response(301...308, _, _):
            let isSecure = list.url.lowercased().hasPrefix("https:")
            return failed("redirects to an invalid\(isSecure ? " or non-HTTPS" : "") URL")
        case .response(let status, _, _): return failed("returned status \(status)")
        }
    }
}
