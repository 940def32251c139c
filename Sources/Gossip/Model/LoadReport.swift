/// A member's current load, in absolute numbers so that a lost, duplicated or late report does no lasting harm.
///
/// The local report covers every backend and pool. A received report has the changed values and a share of the others,
/// so that each is repeated within a second.
package struct LoadReport: Sendable, Equatable {
    /// The member's in-flight count for one backend.
    package struct BackendCount: Sendable, Equatable {
        package var key: BackendKey
        /// This member's in-flight exchanges, TCP connections or UDP sessions.
        package var inFlight: UInt32

        package init(key: BackendKey, inFlight: UInt32) {
            self.key = key
            self.inFlight = inFlight
        }
    }

    /// The member's arrival rate for one pool.
    package struct PoolRate: Sendable, Equatable {
        package var key: PoolKey
        /// Backend selections per second, in thousandths.
        package var milliPerSecond: UInt32

        package init(key: PoolKey, milliPerSecond: UInt32) {
            self.key = key
            self.milliPerSecond = milliPerSecond
        }
    }

    /// The member's consumption from one rate limit bucket since its last report.
    package struct BucketUse: Sendable, Equatable {
        package var key: BucketKey
        /// The consumed tokens, expressed as the time in microseconds that the bucket needs to refill them.
        package var microseconds: UInt64

        package init(key: BucketKey, microseconds: UInt64) {
            self.key = key
            self.microseconds = microseconds
        }
    }

    /// One client's connection count at the member, for connection limits.
    package struct ClientCount: Sendable, Equatable {
        package var key: ClientCountKey
        /// The client's connections at this member, capped at ``maxCount``.
        package var count: UInt32
        /// Whether the sender asks the other members to report their connection counts for this client.
        package var wantsCounts: Bool

        /// The highest count on the wire, which exceeds any limit.
        package static let maxCount: UInt32 = 1 << 24

        package init(key: ClientCountKey, count: UInt32, wantsCounts: Bool) {
            self.key = key
            self.count = min(count, Self.maxCount)
            self.wantsCounts = wantsCounts
        }
    }

    /// The minimum time for which a reachable member keeps reporting a backend after removing it.
    package static let removedBackendReportTime = Duration.milliseconds(800) * (RollingUpdateTable.maxZerosSent - 1)

    /// In-flight counts by backend.
    package var counts: [BackendCount]
    package var rates: [PoolRate]
    /// Exchanges in flight at the member, over all pools.
    package var inFlight: UInt32
    /// The member's open client connections that were accepted from sockets shared by its host's instances.
    package var connections: UInt32
    /// One plus the total connections accepted from shared sockets, modulo 2^32 and skipping 0.
    ///
    /// Zero if the member accepts from none.
    package var accepted: UInt32
    /// Usage per bucket.
    ///
    /// Unlike the other values these are deltas, so each is sent once.
    package var bucketUses: [BucketUse] = []
    /// The client counts that peers need.
    ///
    /// In a received report, 0 marks a client that is no longer relevant.
    package var clientCounts: [ClientCount] = []

    package init(
        counts: [BackendCount] = [],
        rates: [PoolRate] = [],
        inFlight: UInt32 = 0,
        connections: UInt32 = 0,
        accepted: UInt32 = 0
    ) {
        self.counts = counts
        self.rates = rates
        self.inFlight = inFlight
        self.connections = connections
        self.accepted = accepted
    }
}
