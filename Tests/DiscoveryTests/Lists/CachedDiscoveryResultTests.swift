import TestTraits
import Testing

@testable import Discovery

/// Tests keeping a stale list after empty or failed lookups.
@Suite("Cached lists", .sockets)
struct CachedDiscoveryResultTests {
    private static let start = ContinuousClock.now
    private static let hold = StaleDiscoveryResultPolicy(
        retentionWhileLookupsAreEmpty: .seconds(60),
        retentionWhileLookupsFail: .seconds(600)
    )

    /// Records results at the given seconds and returns the list in use after each.
    private func values(_ results: [(Int, DiscoveryResult<Int>)], hold: StaleDiscoveryResultPolicy = hold) -> [[Int]] {
        var list = CachedDiscoveryResult<Int>()
        return results.map { second, result in
            _ = list.recordLookupResult(result, at: Self.start + .seconds(second), stalePolicy: hold)
            return list.values
        }
    }

    private static let some = DiscoveryResult.found([1, 2], lifetime: .zero)
    private static let none = DiscoveryResult<Int>.none(reason: "no such name", lifetime: .zero)
    private static let failed = DiscoveryResult<Int>.failed(reason: "silence")

    @Test("empty results clear the list after the hold time")
    func empty() {
        let results = [(0, Self.some), (10, Self.none), (69, Self.none), (70, Self.none)]
        #expect(values(results) == [[1, 2], [1, 2], [1, 2], []])
        #expect(values([(0, Self.some), (1, .found([], lifetime: .zero)), (61, Self.none)]) == [[1, 2], [1, 2], []])
        #expect(
            values(
                [(0, Self.some), (1, Self.none)],
                hold: StaleDiscoveryResultPolicy(retentionWhileLookupsAreEmpty: .zero)
            ) == [
                [1, 2], [],
            ]
        )
    }

    @Test("a failure does not count as an empty result")
    func silence() {
        let results = [
            (0, Self.some), (10, Self.none), (20, Self.failed), (100, Self.failed), (200, Self.none),
        ]
        #expect(values(results) == [[1, 2], [1, 2], [1, 2], [1, 2], []])
        #expect(
            values([(0, Self.some), (1, Self.failed), (600, Self.failed), (601, Self.failed)]).map(\.count) == [
                2, 2, 2, 0,
            ]
        )
        let forEver = StaleDiscoveryResultPolicy(retentionWhileLookupsAreEmpty: .zero, retentionWhileLookupsFail: nil)
        #expect(values([(0, Self.some), (1, Self.failed), (1 << 30, Self.failed)], hold: forEver).last == [1, 2])
    }

    @Test("a new list resets the hold time")
    func recovery() {
        let results = [(0, Self.some), (10, Self.none), (60, Self.some), (80, Self.none), (139, Self.none)]
        #expect(values(results).last == [1, 2])
        var list = CachedDiscoveryResult<Int>()
        #expect(!list.hasCompletedLookup)
        func changes(with result: DiscoveryResult<Int>) -> Bool {
            list.recordLookupResult(result, at: Self.start, stalePolicy: Self.hold)
        }
        #expect(changes(with: Self.failed), "that something is known is a change")
        #expect(list.lastLookupFailure == DiscoveryLookupFailure(reason: "silence", isEmptyResult: false))
        #expect(!changes(with: Self.failed))
        #expect(changes(with: Self.some))
        #expect(list.lastLookupFailure == nil)
        #expect(list.lastSuccessTime == Self.start)
        #expect(!changes(with: Self.some))
    }
}
