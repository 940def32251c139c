import ClientLimits
import Gossip
import NIOCore

extension TokenBucketTable {
    /// Deducts from the local rate limit bucket the tokens that another member reports as used.
    func charge(_ usage: LoadReport.RateLimitBucketUsage) {
        let (nanoseconds, overflows) = usage.refillMicroseconds.multipliedReportingOverflow(by: 1_000)
        let now = NIODeadline.now().uptimeNanoseconds
        self.chargeRemoteUsage(refillNanoseconds: overflows ? .max : nanoseconds, key: usage.key.rawValue, now: now)
    }

    /// Returns this node's unreported token usage for a load report, and marks that usage as reported.
    func takeUsageReport(maxBuckets bucketCount: Int) -> [LoadReport.RateLimitBucketUsage] {
        self.takeUnreportedUsage(atMost: bucketCount, now: NIODeadline.now().uptimeNanoseconds).map {
            key,
            nanoseconds in
            .init(key: RateLimitBucketID(rawValue: key), refillMicroseconds: nanoseconds / 1_000)
        }
    }
}
