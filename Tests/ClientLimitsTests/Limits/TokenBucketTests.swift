import Balancing
import Base
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import Routing

@Suite struct TokenBucketTests {
    private func bucket(_ requests: Int, per period: Duration = .seconds(1), burst: Int? = nil) -> TokenBucket {
        TokenBucket(RateLimit(requestsPerPeriod: requests, period: period, burst: burst ?? requests, bucketKey: nil))
    }

    @Test func a_bucket_serves_a_burst_and_then_the_refill_rate() {
        let bucket = self.bucket(10, burst: 3)
        var fullAt: UInt64 = 0
        func take(_ now: UInt64) -> UInt64? {
            switch bucket.takeToken(bucketFullAt: fullAt, now: now) {
            case .taken(let next):
                fullAt = next
                return nil
            case .empty(let wait): return wait
            }
        }
        let start: UInt64 = 5_000_000_000
        #expect((0..<4).map { _ in take(start) } == [nil, nil, nil, 100_000_000])
        #expect(take(start + 40_000_000) == 60_000_000)
        #expect(take(start + 100_000_000) == nil)
        #expect(take(start + 100_000_000) == 100_000_000)
        // After a long idle period the bucket holds exactly one burst.
        #expect((0..<4).map { _ in take(start * 10) } == [nil, nil, nil, 100_000_000])
    }

    @Test func extreme_rates_do_not_overflow() {
        let slow = self.bucket(1, per: .seconds(86_400), burst: 1_000_000)
        guard case .taken(let fullAt) = slow.takeToken(bucketFullAt: 0, now: 1 << 60) else {
            Issue.record("a full bucket is empty")
            return
        }
        #expect(fullAt == 1 << 60 + 86_400 * 1_000_000_000)
        #expect(self.bucket(1_000_000).tokenRefillInterval == 1_000)
        // A second does not divide evenly by three, but all three tokens must fit.
        let uneven = self.bucket(3)
        var moment: UInt64 = 7
        for _ in 0..<3 {
            guard case .taken(let next) = uneven.takeToken(bucketFullAt: moment, now: 7) else {
                Issue.record("a token is missing")
                return
            }
            moment = next
        }
    }

    /// Compares the bucket with a model that counts tokens.
    @Test(arguments: 0..<30)
    func matches_a_token_counting_model(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        // Use whole-millisecond intervals so that the model is exact.
        let milliseconds = 1 + random.nextIntBelow(50)
        let burst = 1 + random.nextIntBelow(20)
        let bucket = TokenBucket(
            RateLimit(requestsPerPeriod: 1_000, period: .seconds(Int64(milliseconds)), burst: burst, bucketKey: nil)
        )
        #expect(bucket.tokenRefillInterval == UInt64(milliseconds) * 1_000_000)
        var now = UInt64(random.nextIntBelow(1 << 30)) * 1_000_000
        var fullAt: UInt64 = 0
        // Milliseconds' worth of tokens.
        var credit = burst * milliseconds
        for _ in 0..<5_000 {
            let passed = random.nextIntBelow(random.chance(95) ? milliseconds : 30 * milliseconds)
            now += UInt64(passed) * 1_000_000
            credit = min(credit + passed, burst * milliseconds)
            switch bucket.takeToken(bucketFullAt: fullAt, now: now) {
            case .taken(let next):
                #expect(credit >= milliseconds)
                credit -= milliseconds
                fullAt = next
            case .empty(let wait):
                #expect(credit < milliseconds && wait == UInt64(milliseconds - credit) * 1_000_000)
            }
        }
    }
}
