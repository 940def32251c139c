import TestTraits
import Testing

@testable import Discovery

/// Tests lookup scheduling.
@Suite("Lookup scheduling", .sockets)
struct WatchedListTests {
    private let start = ContinuousClock.now
    private let hold = StaleDiscoveryResultPolicy(
        retentionWhileLookupsAreEmpty: .seconds(60),
        retentionWhileLookupsFail: nil
    )

    private func watched(_ keys: Set<String> = ["a"]) -> DiscoverySourceCache<String, Int> {
        var lists = DiscoverySourceCache<String, Int>(
            lookupIntervalRange: .seconds(1)...(.seconds(10)),
            stalePolicy: hold
        )
        lists.setRequiredSources(keys, for: "pool", at: start)
        return lists
    }

    /// Seconds until a list is due after an answer.
    private func wait(after results: DiscoveryResult<Int>..., chance: Double = 0) -> Double {
        var lists = watched()
        for result in results {
            _ = lists.takeDueSources(at: start + .seconds(100), limit: 1)
            _ = lists.recordLookupResult(result, for: "a", at: start, jitter: chance)
        }
        for tenths in 0..<2_000 where lists.takeDueSources(at: start + .milliseconds(100 * tenths), limit: 1) == ["a"] {
            return Double(tenths) / 10
        }
        return .infinity
    }

    @Test("follows the TTL within the interval bounds")
    func lifetime() {
        #expect(wait(after: .found([1], lifetime: .seconds(5))) == 5)
        #expect(wait(after: .found([1], lifetime: .zero)) == 1)
        #expect(wait(after: .found([1], lifetime: .seconds(600))) == 10)
        #expect(wait(after: .none(reason: "", lifetime: .seconds(7))) == 7)
        #expect(wait(after: .found([1], lifetime: .seconds(600)), chance: 1) == 8)
        #expect(wait(after: .found([1], lifetime: .zero), chance: 1) == 1)
    }

    @Test("backs off after failures, up to the maximum")
    func failures() {
        let failed = DiscoveryResult<Int>.failed(reason: "")
        #expect(wait(after: failed) == 1)
        #expect(wait(after: failed, failed) == 2)
        #expect(wait(after: failed, failed, failed) == 4)
        #expect(wait(after: failed, failed, failed, failed, failed) == 10)
        #expect(wait(after: failed, failed, .none(reason: "", lifetime: .zero), failed) == 1)
    }

    @Test("limits lookups and does not repeat one in flight")
    func begun() {
        var lists = watched(["a", "b", "c"])
        let first = lists.takeDueSources(at: start, limit: 2)
        let second = lists.takeDueSources(at: start, limit: 2)
        #expect(first.count == 2)
        #expect(Set(first + second) == ["a", "b", "c"])
        #expect(lists.takeDueSources(at: start, limit: 2) == [])
        #expect(!lists.allSourcesHaveResults)
    }

    @Test("a connection failure advances the next lookup, down to the minimum interval")
    func hurry() {
        var lists = watched()
        _ = lists.takeDueSources(at: start, limit: 1)
        _ = lists.recordLookupResult(.found([1], lifetime: .seconds(60)), for: "a", at: start, jitter: 0)
        lists.scheduleEarlyRefresh("a", at: start + .milliseconds(100))
        #expect(lists.takeDueSources(at: start + .milliseconds(999), limit: 1) == [])
        #expect(lists.takeDueSources(at: start + .seconds(1), limit: 1) == ["a"])
        _ = lists.recordLookupResult(.found([1], lifetime: .seconds(60)), for: "a", at: start + .seconds(1), jitter: 0)
        lists.scheduleEarlyRefresh("a", at: start + .seconds(5))
        #expect(lists.takeDueSources(at: start + .seconds(5), limit: 1) == ["a"])
    }

    @Test("a pool without backends refreshes only its empty lists early")
    func hurryEmpty() {
        var lists = watched(["a", "b"])
        lists.setRequiredSources(["c"], for: "other", at: start)
        _ = lists.takeDueSources(at: start, limit: 3)
        _ = lists.recordLookupResult(.found([1], lifetime: .seconds(60)), for: "a", at: start, jitter: 0)
        let nothing = DiscoveryResult<Int>.none(reason: "", lifetime: .seconds(60))
        for key in ["b", "c"] { _ = lists.recordLookupResult(nothing, for: key, at: start, jitter: 0) }
        lists.scheduleRefreshOfEmptySources(of: "pool", at: start)
        #expect(lists.takeDueSources(at: start + .seconds(1), limit: 3) == ["b"])
    }

    @Test("sharing a list with another pool does not delay its lookup")
    func shared() {
        var lists = watched()
        _ = lists.takeDueSources(at: start, limit: 1)
        _ = lists.recordLookupResult(.found([1], lifetime: .seconds(60)), for: "a", at: start, jitter: 0)
        lists.scheduleEarlyRefresh("a", at: start)
        lists.setRequiredSources(["a"], for: "other", at: start)
        #expect(lists.takeDueSources(at: start + .seconds(1), limit: 1) == ["a"])
    }

    @Test("reports each problem once")
    func news() {
        var lists = watched()
        func receive(_ result: DiscoveryResult<Int>, at second: Int) -> DiscoveryEvent? {
            lists.recordLookupResult(result, for: "a", at: start + .seconds(second), jitter: 0).event
        }
        #expect(receive(.failed(reason: "x"), at: 0) == .problem("x", kept: 0))
        #expect(receive(.failed(reason: "x"), at: 1) == nil)
        #expect(receive(.found([1, 2], lifetime: .zero), at: 2) == .recovered)
        #expect(receive(.found([1], lifetime: .zero), at: 3) == nil)
        #expect(receive(.none(reason: "y", lifetime: .zero), at: 4) == .problem("y", kept: 1))
        #expect(receive(.none(reason: "y", lifetime: .zero), at: 5) == nil)
        #expect(receive(.none(reason: "y", lifetime: .zero), at: 64) == .problem("y", kept: 0), "the list has run out")
        #expect(lists["a"]?.failedLookupCount == 5)
    }

    @Test("unused lists are retained for a while but not refreshed")
    func unused() {
        var lists = watched()
        _ = lists.takeDueSources(at: start, limit: 1)
        _ = lists.recordLookupResult(.found([1], lifetime: .zero), for: "a", at: start, jitter: 0)
        lists.setRequiredSources([], for: "pool", at: start)
        #expect(lists.allSourcesHaveResults)
        #expect(lists.takeDueSources(at: start + .seconds(30), limit: 1) == [])
        lists.setRequiredSources(["a"], for: "other", at: start + .seconds(30))
        #expect(lists["a"]?.cached.values == [1])
        #expect(
            lists.recordLookupResult(.found([2], lifetime: .zero), for: "a", at: start, jitter: 0).affectedPools == [
                "other"
            ]
        )
        lists.setRequiredSources([], for: "other", at: start + .seconds(40))
        _ = lists.takeDueSources(at: start + .seconds(101), limit: 1)
        #expect(lists["a"]?.cached.values == nil)
    }
}
