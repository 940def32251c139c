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

    /// The rate at which the member assigns requests or connections to one pool's backends.
    package struct PoolRate: Sendable, Equatable {
        package var key: PoolKey
        /// The number of times per second that the member selects a backend of the pool, multiplied by 1,000.
        package var milliPicksPerSecond: UInt32

        package init(key: PoolKey, milliPicksPerSecond: UInt32) {
            self.key = key
            self.milliPicksPerSecond = milliPicksPerSecond
        }
    }

    /// The member's consumption from one rate limit bucket since its last report.
    package struct RateLimitBucketUsage: Sendable, Equatable {
        package var key: RateLimitBucketID
        /// The consumed tokens, expressed as the time in microseconds that the bucket needs to refill them.
        package var refillMicroseconds: UInt64

        package init(key: RateLimitBucketID, refillMicroseconds: UInt64) {
            self.key = key
            self.refillMicroseconds = refillMicroseconds
        }
    }

    /// One client's connection count at the member, for connection limits.
    package struct ClientCount: Sendable, Equatable {
        package var key: ConnectionLimitClientID
        /// The client's connections at this member, capped at ``maxCount``.
        package var count: UInt32
        /// Whether the sender asks the other members to report their connection counts for this client.
        package var wantsPeerCounts: Bool

        /// The largest count that a load report can encode, which exceeds any configurable limit.
        package static let maxCount: UInt32 = 1 << 24

        package init(key: ConnectionLimitClientID, count: UInt32, wantsPeerCounts: Bool) {
            self.key = key
            self.count = min(count, Self.maxCount)
            self.wantsPeerCounts = wantsPeerCounts
        }
    }

    /// The minimum time for which a member's load reports still list a removed backend, with a count of 0, in case of packet loss.
    package static let minTimeToReportRemovedBackend =
        GossipDeltaSelector.zeroRepeatTime - .milliseconds(800)

    /// In-flight counts by backend.
    package var backendCounts: [BackendCount]
    package var poolRates: [PoolRate]
    /// Counts that are repeated every second however many others there are, and that arrive among ``backendCounts``.
    ///
    /// A pool's key with a count of 1 says that the member has run out of slots in that pool.
    package var essentialCounts: [BackendCount] = []
    /// Whether other members should forward this report, because one of them seems not to get this node's packets.
    package var needsRelay: Bool = false
    /// The member's in-flight requests and connections, summed over all pools.
    package var inFlight: UInt32
    /// The member's open client connections that came from listening sockets shared with other Apus processes on its host.
    package var sharedSocketConnections: UInt32
    /// A wrapping counter of the connections accepted from listening sockets shared with other instances on the host.
    ///
    /// It starts at 1 and skips 0, which means that the member accepts from no shared socket.
    package var acceptCounter: UInt32
    /// The usage of each rate limit bucket.
    ///
    /// Unlike the other values these are deltas, so each is sent once.
    package var rateLimitUsage: [RateLimitBucketUsage] = []
    /// The per-client connection counts that peers need to enforce limits.
    ///
    /// In a received report, a count of 0 withdraws the sender's earlier count for that client.
    package var clientCounts: [ClientCount] = []

    package init(
        backendCounts: [BackendCount] = [],
        poolRates: [PoolRate] = [],
        inFlight: UInt32 = 0,
        sharedSocketConnections: UInt32 = 0,
        acceptCounter: UInt32 = 0
    ) {
        self.backendCounts = backendCounts
        self.poolRates = poolRates
        self.inFlight = inFlight
        self.sharedSocketConnections = sharedSocketConnections
        self.acceptCounter = acceptCounter
    }
}
