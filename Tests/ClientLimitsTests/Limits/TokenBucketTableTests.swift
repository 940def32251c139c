import Balancing
import Synchronization
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import Routing

@Suite struct TokenBucketTableTests {
    /// Ten per second, with a burst of five.
    private let bucket = TokenBucket(RateLimit(requestsPerPeriod: 10, period: .seconds(1), burst: 5, bucketKey: nil))
    private let now: UInt64 = 1 << 50

    private func hash(_ number: Int) -> UInt64 { WeightedSplit.remixHashKey(UInt64(number)) }

    /// Takes tokens until there is none.
    private func drain(_ table: TokenBucketTable, _ key: UInt64, at now: UInt64) -> Int {
        (0..<1_000).prefix { _ in table.takeTokenOrDelay(from: self.bucket, key: key, now: now) == nil }.count
    }

    @Test func each_key_has_a_bucket_of_its_own() {
        let table = TokenBucketTable(setCount: 512)
        for key in 0..<100 { #expect(self.drain(table, self.hash(key), at: self.now) == 5) }
        for key in 0..<100 { #expect(self.drain(table, self.hash(key), at: self.now + 200_000_000) == 2) }
        // Key 0, which marks free entries, works like any other.
        #expect(self.drain(table, 0, at: self.now) == 5 && self.drain(table, 0, at: self.now) == 0)
    }

    @Test func a_starting_node_copies_all_pages_and_is_charged_once() {
        let (source, copy, count) = (TokenBucketTable(), TokenBucketTable(), 10_000)
        for key in 1...count {
            source.chargeRemoteUsage(refillNanoseconds: 200_000_000, key: self.hash(key), now: self.now)
        }
        _ = source.takeTokenOrDelay(from: self.bucket, key: self.hash(1), now: self.now)
        // The two nodes' clocks are unrelated, and a failed sync is repeated.
        for _ in 0..<2 {
            var next: TokenBucketPage? = TokenBucketPage()
            while let request = next {
                let page = source.page(after: request, now: self.now)
                copy.merge(page, now: 7)
                next = page.nextRequest
            }
        }
        for (key, usage) in source.takeUnreportedUsage(atMost: 64, now: self.now) {
            copy.chargeRemoteUsage(refillNanoseconds: usage, key: key, now: 7)
        }
        #expect(self.drain(copy, self.hash(1), at: 7) == 2)
        #expect((2...count).allSatisfy { self.drain(copy, self.hash($0), at: 7) == 3 })
    }

    @Test func a_limited_key_is_not_evicted_by_many_others() {
        let table = TokenBucketTable(setCount: 16)
        let greedy = (0..<32).map { self.hash($0) }
        for key in greedy { #expect(self.drain(table, key, at: self.now) == 5) }
        for key in 1_000..<50_000 {
            #expect(table.takeTokenOrDelay(from: self.bucket, key: self.hash(key), now: self.now) == nil)
        }
        let forgotten = greedy.count { table.takeTokenOrDelay(from: self.bucket, key: $0, now: self.now) == nil }
        #expect(forgotten == 0)
    }

    @Test func a_refilled_bucket_is_evicted_without_loss() {
        let table = TokenBucketTable(setCount: 1)
        for round in 0..<100 {
            // The table holds eight buckets, and all refill within half a second.
            let time = self.now + UInt64(round) * 500_000_000
            for key in 0..<8 { #expect(self.drain(table, self.hash(8 * round + key), at: time) == 5) }
            for key in 0..<8 { #expect(self.drain(table, self.hash(8 * round + key), at: time) == 0) }
        }
    }

    @Test func event_loops_share_a_bucket() async {
        let table = TokenBucketTable(setCount: 4)
        let bucket = TokenBucket(RateLimit(requestsPerPeriod: 1_000, period: .seconds(1), burst: 1_000, bucketKey: nil))
        let now = self.now
        let taken = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    (0..<2_000).count { _ in table.takeTokenOrDelay(from: bucket, key: 7, now: now) == nil }
                }
            }
            return await group.reduce(0, +)
        }
        #expect(taken == 1_000)
    }

    // MARK: Other nodes

    @Test func remote_consumption_is_deducted() {
        let table = TokenBucketTable(setCount: 4)
        table.chargeRemoteUsage(refillNanoseconds: 300_000_000, key: 7, now: self.now)
        #expect(self.drain(table, 7, at: self.now) == 2)
        table.chargeRemoteUsage(refillNanoseconds: 1_000_000_000, key: 7, now: self.now)
        #expect(table.takeTokenOrDelay(from: self.bucket, key: 7, now: self.now) == 1_100_000_000)
        // Reported consumption is capped at one week.
        for _ in 0..<3 { table.chargeRemoteUsage(refillNanoseconds: .max, key: 7, now: self.now) }
        #expect(self.drain(table, 7, at: self.now + 7 * 86_400 * 1_000_000_000) == 5)
    }

    @Test func consumption_is_reported_once_until_refilled() {
        let table = TokenBucketTable(setCount: 4)
        #expect(table.takeUnreportedUsage(atMost: 9, now: self.now).isEmpty)
        for key in 1...3 as ClosedRange<UInt64> {
            for _ in 0..<key { _ = table.takeTokenOrDelay(from: self.bucket, key: key, now: self.now) }
        }
        // By then the first bucket is full again.
        let reported = table.takeUnreportedUsage(atMost: 9, now: self.now + 100_000_000)
        #expect(reported.map(\.key) == [2, 3] && reported.map(\.nanoseconds) == [200_000_000, 300_000_000])
        #expect(table.takeUnreportedUsage(atMost: 9, now: self.now + 100_000_000).isEmpty)
        // Remote consumption is not reported again.
        table.chargeRemoteUsage(refillNanoseconds: 1_000_000_000, key: 5, now: self.now)
        #expect(table.takeUnreportedUsage(atMost: 9, now: self.now).isEmpty)
    }

    @Test func all_consumption_is_eventually_reported() {
        let table = TokenBucketTable(setCount: 16)
        for key in 1...20 as ClosedRange<UInt64> {
            for _ in 0..<(1 + key % 5) { _ = table.takeTokenOrDelay(from: self.bucket, key: key, now: self.now) }
        }
        var reported: [UInt64: UInt64] = [:]
        var last = UInt64.max
        for _ in 0..<5 {
            let part = table.takeUnreportedUsage(atMost: 4, now: self.now)
            #expect(part.count == 4)
            // The most used buckets are reported first.
            let most = part.map(\.nanoseconds).max() ?? 0
            #expect(most <= last)
            last = part.map(\.nanoseconds).min() ?? 0
            for (key, nanoseconds) in part { reported[key, default: 0] += nanoseconds }
        }
        for key in 1...20 as ClosedRange<UInt64> { #expect(reported[key] == (1 + key % 5) * 100_000_000) }
        #expect(table.takeUnreportedUsage(atMost: 4, now: self.now).isEmpty)
    }
}
