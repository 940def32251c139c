import Balancing
import Base
import Glibc
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import Routing

/// Simulates a cluster-wide limit of 100 requests per second, with reports every 100 ms.
@Suite struct SharedRateTests {
    /// One run of a minute.
    struct Run: CustomTestStringConvertible {
        var nodes: Int
        /// The offered load, as a multiple of the limit.
        var load: Double
        var burst = 100
        /// The fraction of reports lost.
        var loss = 0.0
        /// The fraction of requests sent to the first node on top of its even share.
        var skew = 0.0

        var testDescription: String {
            "\(self.nodes) nodes, load \(self.load), burst \(self.burst), loss \(self.loss), skew \(self.skew)"
        }

        /// The admitted requests, as a fraction of the limit and of all requests.
        func measure(seed: UInt64 = 1) -> (ofLimit: Double, ofRequests: Double) {
            let seconds = 60.0
            let bucket = TokenBucket(
                RateLimit(requestsPerPeriod: 100, period: .seconds(1), burst: self.burst, bucketKey: nil)
            )
            let tables = (0..<self.nodes).map { _ in TokenBucketTable(setCount: 1) }
            var random = FastRandomGenerator(seed: seed)
            func unit() -> Double { Double(random.nextIntBelow(1 << 30) + 1) / Double(1 << 30) }
            var reports = tables.map { _ in unit() * 0.1 }
            var (time, came, passed) = (0.0, 0, 0)
            while time < seconds {
                time -= log(unit()) / (100 * self.load)
                // Reports that are due before the request.
                while let next = reports.indices.min(by: { reports[$0] < reports[$1] }), reports[next] < time {
                    let now = Self.nanoseconds(reports[next])
                    for use in tables[next].takeUnreportedUsage(atMost: 64, now: now) {
                        for other in tables.indices where other != next && unit() > self.loss {
                            tables[other].chargeRemoteUsage(refillNanoseconds: use.nanoseconds, key: use.key, now: now)
                        }
                    }
                    reports[next] += 0.1
                }
                let node = unit() < self.skew ? 0 : random.nextIntBelow(self.nodes)
                came += 1
                if tables[node].takeTokenOrDelay(from: bucket, key: 7, now: Self.nanoseconds(time)) == nil {
                    passed += 1
                }
            }
            return (Double(passed) / (100 * seconds), Double(passed) / Double(came))
        }

        private static func nanoseconds(_ seconds: Double) -> UInt64 { UInt64((1_000 + seconds) * 1e9) }
    }

    @Test(
        "a cluster admits the same rate as a single node under any load",
        arguments: [
            Run(nodes: 1, load: 5), Run(nodes: 3, load: 5), Run(nodes: 10, load: 5), Run(nodes: 10, load: 1.2),
            Run(nodes: 10, load: 50), Run(nodes: 10, load: 5, burst: 10), Run(nodes: 10, load: 5, skew: 0.9),
        ]
    )
    func limit(run: Run) {
        let ofLimit = run.measure().ofLimit
        #expect(ofLimit > 0.98 && ofLimit < 1.02, "\(ofLimit) of the limit")
    }

    @Test(
        "a client below its limit is not rejected, wherever its requests go",
        arguments: [Run(nodes: 3, load: 0.8), Run(nodes: 10, load: 0.8), Run(nodes: 10, load: 0.8, skew: 1)]
    )
    func belowTheLimit(run: Run) {
        let ofRequests = run.measure().ofRequests
        #expect(ofRequests == 1)
    }

    @Test("overshoot is roughly proportional to report loss")
    func loss() {
        let ofLimit = Run(nodes: 10, load: 5, loss: 0.1).measure().ofLimit
        #expect(ofLimit > 1 && ofLimit < 1.13, "\(ofLimit) of the limit")
    }
}
