import ApusConfiguration
import Synchronization
import Testing

@testable import Caching

struct CacheStoreTests {
    private final class Grant: MemoryGrant {
        let unused = Atomic(1 << 30)
        var unusedGrant: Int { unused.load(ordering: .relaxed) }
        func add(_ bytes: Int) { unused.subtract(bytes, ordering: .relaxed) }
    }

    private final class Body: CacheBody {
        let length = 10_000
        let charge: MemoryCharge

        init(_ memory: CacheMemory) {
            charge = MemoryCharge(memory)
            charge.settle(at: length)
        }
    }

    private let grant = Grant()
    private let store: CacheStore

    init() {
        store = CacheStore(grant: grant)
        store.memory.capacity = 1 << 20
    }

    private func lookUp(_ page: Int, _ lines: String = "", now: UInt64 = 1) -> CacheStore.Lookup {
        withHead(lines) {
            store.lookUp(CacheKey(route: 1, bytes: Array("\(page)".utf8)), request: $0, as: .fetcher, now: now)
        }
    }

    private func begin(_ page: Int, _ lines: String = "", now: UInt64 = 1) -> CacheFetch? {
        if case .fetch(let fetch) = lookUp(page, lines, now: now) { fetch } else { nil }
    }

    @discardableResult
    private func complete(_ fetch: CacheFetch, _ page: Int, _ lines: String = "", vary: String = "") throws
        -> CacheEntry
    {
        let terms = try withHead("Cache-Control: max-age=9999|Vary: \(vary)") {
            try StorageRules(CacheSettings(), removesSetCookie: false)
                .terms(status: 200, head: $0, hasCredentials: false, now: 1, unixSeconds: 0)
        }
        let response = CachedResponse(status: 200, sharedHead: [], body: Body(store.memory), origin: nil)
        let entry = withHead(lines) {
            CacheEntry(response, terms: terms, purgeKeys: [Self.key(page)], fetch: fetch, request: $0, now: 1)
        }
        store.end(fetch, .complete(entry), now: 1)
        return entry
    }

    private static func key(_ page: Int) -> PurgeKey { PurgeKey(localHash: page + 1) }

    /// Requests pages, and returns the number of misses.
    @discardableResult
    private func misses(_ pages: Range<Int>, _ lines: String = "", vary: String = "") throws -> Int {
        try pages.count { page in try begin(page, lines).map { try complete($0, page, lines, vary: vary) } != nil }
    }

    @Test func aCrawlDisplacesNoPopularPage() throws {
        for _ in 0..<2 { try misses(0..<80) }
        try misses(100..<1_100)
        #expect(try misses(0..<80) == 0)
        #expect(store.memory.usedBytes <= 1 << 20)
        // These pages exceed the small queue, and get in because it remembers their keys.
        for _ in 0..<3 { try misses(2_000..<2_040) }
        #expect(try misses(2_000..<2_040) == 0)
    }

    @Test func evictedBodiesCountWhileTheyAreInUse() throws {
        let entry = try complete(try #require(begin(0)), 0)
        try misses(1..<10)
        grant.unused.store(-1 << 20, ordering: .relaxed)
        #expect(!store.shrink() && store.counts == (0, 10))
        withExtendedLifetime(entry) { #expect(store.memory.usedBytes == 10_000) }
    }

    @Test func bodiesThatAreBeingSentDisplaceNoPopularPage() throws {
        let sent = try (0..<85).map { try complete(try #require(begin($0)), $0).response.body.charge }
        for charge in sent + sent { charge.countSender(1) }
        for _ in 0..<2 { try misses(100..<105) }
        try misses(200..<400)
        #expect(try misses(0..<85) + misses(100..<105) == 0)
        #expect(store.memory.admitsBody(length: 1 << 20) && !store.memory.admitsBody(length: 2 << 20))
        store.purge([.all])
        store.sweep(now: 1) { _ in false }
        #expect(store.counts.entries == 0 && store.memory.sendingBytes == 850_000)
        for charge in sent + sent { charge.countSender(-1) }
        #expect(store.memory.admitsBody(length: 2 << 20))
    }

    @Test func variants() throws {
        let requests = ["", "A-B:", "A-B: 1", "A_B: 1", "A-B: 1, 2", "C: 1"]
        #expect(try requests.map { try misses(0..<1, $0, vary: "a-b, c") } == [1, 1, 1, 1, 1, 1])
        #expect(try (requests + ["a-b: 1|D: 1|A-B: 2"]).allSatisfy { try misses(0..<1, $0) == 0 })
    }

    @Test func anOlderFetchReplacesNothing() throws {
        let older = try #require(begin(0))
        let newer = try complete(try #require(begin(0, now: 2)), 0)
        try complete(older, 0)
        let found: CacheEntry? = if case .fresh(let entry) = lookUp(0) { entry } else { nil }
        #expect(found === newer)
    }

    @Test(arguments: [false, true]) func purgesOutlastTheirRecords(isSwept: Bool) throws {
        try misses(0..<2)
        let running = try #require(begin(2))
        store.purge([Self.key(1), Self.key(2)])
        for round in 1...3 {
            guard isSwept else {
                store.purge((0..<PurgeRecords.maxCount).map { Self.key(10 + $0) })
                continue
            }
            store.sweep(now: UInt64(round) * 200 * Freshness.second) { _ in false }
        }
        try complete(running, 2)
        #expect(try (0..<3).map { try misses($0..<$0 + 1) } == [isSwept ? 0 : 1, 1, 1])
        #expect(try misses(0..<3) == 0)
    }

    @Test func concurrentUseLeaksNothing() async throws {
        try await withThrowingTaskGroup { group in
            for task in 0..<8 {
                group.addTask {
                    for round in 0..<10 {
                        try misses((task * 10)..<(task * 10 + 60), "A: \(task % 2)", vary: round % 2 == 0 ? "a" : "")
                        store.purge([Self.key(task * round)])
                        store.sweep(now: 1) { _ in false }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(store.counts.evictions > 0)
        store.sweep(now: 1) { _ in true }
        #expect(store.memory.usedBytes == 0 && store.counts.entries == 0 && grant.unusedGrant == 1 << 30)
    }
}
