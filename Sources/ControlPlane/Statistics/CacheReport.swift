package import Base

/// The state of a node's response cache, or the sum over a cluster.
package struct CacheReport: Sendable, Equatable, Codable {
    /// The memory in use, in bytes.
    package var bytes: Int = 0
    /// The effective `cache_memory`, in bytes.
    package var capacity: Int = 0
    package var entries: Int = 0
    /// The entries that were removed to make room.
    package var evictions: Int = 0

    // MARK: Local node only

    /// The purges that this node has applied.
    package var purgesBySource: [String: Int] = [:]
    /// How often the node emptied its cache because it may have missed a purge.
    package var resets: Int = 0

    private enum CodingKeys: String, CodingKey { case bytes, capacity, entries, evictions }

    package init() {}

    mutating func add(_ other: Self) {
        bytes &+= other.bytes
        capacity &+= other.capacity
        entries &+= other.entries
        evictions &+= other.evictions
    }
}

extension CacheReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&bytes)
        packer.packInteger(&capacity)
        packer.packInteger(&entries)
        packer.packInteger(&evictions)
    }
}

/// How the response cache handled a request.
package enum CacheResult: String, Sendable, CaseIterable {
    /// A fresh stored response was served.
    case hit
    /// An expired stored response was served.
    case stale
    /// The request waited for another request's fetch, and shared its response.
    case collapsed
    /// The backend confirmed the stored response.
    case revalidated
    /// The backend sent the response.
    case miss
    /// The request was not eligible for the cache.
    case bypass
}

/// The requests on caching routes since the node started, by result.
package struct CacheRequestCounts: Sendable, Equatable, Codable {
    private var hit: Int = 0
    private var stale: Int = 0
    private var collapsed: Int = 0
    private var revalidated: Int = 0
    private var miss: Int = 0
    private var bypass: Int = 0

    private enum CodingKeys: String, CodingKey { case hit, stale, collapsed, revalidated, miss, bypass }

    package init() {}

    package subscript(result: CacheResult) -> Int {
        switch result {
        case .hit: hit
        case .stale: stale
        case .collapsed: collapsed
        case .revalidated: revalidated
        case .miss: miss
        case .bypass: bypass
        }
    }

    package mutating func record(_ result: CacheResult, count: Int = 1) {
        switch result {
        case .hit: hit &+= count
        case .stale: stale &+= count
        case .collapsed: collapsed &+= count
        case .revalidated: revalidated &+= count
        case .miss: miss &+= count
        case .bypass: bypass &+= count
        }
    }

    package mutating func add(_ other: Self) {
        for result in CacheResult.allCases { record(result, count: other[result]) }
    }

    package var byResult: [String: Int] {
        Dictionary(uniqueKeysWithValues: CacheResult.allCases.map { ($0.rawValue, self[$0]) })
    }
}

extension CacheRequestCounts: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&hit)
        packer.packInteger(&stale)
        packer.packInteger(&collapsed)
        packer.packInteger(&revalidated)
        packer.packInteger(&miss)
        packer.packInteger(&bypass)
    }
}
