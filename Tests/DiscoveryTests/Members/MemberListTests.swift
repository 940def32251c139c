import TestTraits
import Testing

@testable import Discovery

/// Tests falling back to peers when a node's DNS servers fail.
@Suite("Lists from peers", .sockets, DedicatedThreadsTrait.cpuBound)
struct MemberListTests {
    private static let start = ContinuousClock.now
    private static let hold = StaleDiscoveryResultPolicy(
        retentionWhileLookupsAreEmpty: .seconds(60),
        retentionWhileLookupsFail: .seconds(600)
    )
    private static let failed = DiscoveryResult<Int>.failed(reason: "silence")

    /// Records a failure at the given second, together with a peer's list of the given age.
    private func fail(_ list: inout CachedDiscoveryResult<Int>, at second: Int, _ values: [Int], age: Int) {
        let reported = values.isEmpty ? nil : DiscoveryEntriesWithAge(values: values, age: .seconds(age))
        _ = list.recordLookupResult(
            Self.failed,
            peerFallback: reported,
            at: Self.start + .seconds(second),
            stalePolicy: Self.hold
        )
    }

    @Test("only a newer list replaces the current one")
    func younger() {
        var list = CachedDiscoveryResult<Int>()
        fail(&list, at: 0, [1], age: 30)
        #expect(list.values == [1] && list.lastSuccessTime == Self.start - .seconds(30))
        #expect(list.lastLookupFailure?.reason == "silence")
        fail(&list, at: 10, [2], age: 41)
        #expect(list.values == [1])
        fail(&list, at: 10, [3], age: 39)
        #expect(list.values == [3])
        #expect(
            list.entriesWithAge(at: Self.start + .seconds(20))
                == DiscoveryEntriesWithAge(values: [3], age: .seconds(49))
        )
        _ = list.recordLookupResult(.found([4], lifetime: .zero), at: Self.start + .seconds(20), stalePolicy: Self.hold)
        #expect(list.values == [4] && list.lastLookupFailure == nil)
    }

    @Test("a list expires by its cluster-wide age")
    func hold() {
        var list = CachedDiscoveryResult<Int>()
        fail(&list, at: 0, [1], age: 0)
        fail(&list, at: 599, [2], age: 5)
        fail(&list, at: 1_193, [], age: 0)
        #expect(list.values == [2])
        fail(&list, at: 1_194, [], age: 0)
        #expect(list.values == [])
        #expect(list.entriesWithAge(at: Self.start) == nil)
    }

    @Test("a host's local entries are used but not shared")
    func hostLocal() {
        var list = CachedDiscoveryResult<Int>()
        _ = list.recordLookupResult(.foundLocally([1], lifetime: .zero), at: Self.start, stalePolicy: Self.hold)
        #expect(list.values == [1] && list.entriesWithAge(at: Self.start) == nil)
        fail(&list, at: 1, [], age: 0)
        #expect(list.values == [1] && list.entriesWithAge(at: Self.start) == nil)
        fail(&list, at: 2, [2], age: 0)
        #expect(list.entriesWithAge(at: Self.start)?.values == [2])
        _ = list.recordLookupResult(.foundLocally([1], lifetime: .zero), at: Self.start, stalePolicy: Self.hold)
        _ = list.recordLookupResult(.found([3], lifetime: .zero), at: Self.start, stalePolicy: Self.hold)
        #expect(list.entriesWithAge(at: Self.start)?.values == [3])
    }

    @Test("the reason names the member that changed the list")
    func supplier() {
        var list = CachedDiscoveryResult<Int>()
        _ = list.recordLookupResult(.found([1], lifetime: .zero), at: Self.start, stalePolicy: Self.hold)
        var reasons: [String?] = []
        for (second, value, member) in [(1, 1, "a"), (2, 2, "b"), (3, 2, "c")] {
            _ = list.recordLookupResult(
                Self.failed,
                peerFallback: DiscoveryEntriesWithAge(values: [value], age: .zero, memberName: member),
                at: Self.start + .seconds(second),
                stalePolicy: Self.hold
            )
            reasons.append(list.lastLookupFailure?.reason)
        }
        let borrowed = "silence; using the list from member b"
        #expect(reasons == ["silence", borrowed, borrowed])
    }
}
