/// What a member is serving, in absolute numbers, so that a lost, duplicated or late report does no lasting harm.
///
/// The node's own report contains every backend and pool. A report received from another member contains those that changed, and
/// a part of the others, such that each is repeated within a second.
package struct LoadReport: Sendable, Equatable {
    /// What one backend is serving for the member.
    package struct BackendCount: Sendable, Equatable {
        package var key: BackendKey
        /// Exchanges, TCP connections or UDP sessions in flight there for this member alone.
        package var inFlight: UInt32

        package init(key: BackendKey, inFlight: UInt32) {
            self.key = key
            self.inFlight = inFlight
        }
    }

    /// How much new work comes to one pool at the member.
    package struct PoolRate: Sendable, Equatable {
        package var key: PoolKey
        /// Decisions a second, in thousandths.
        package var milliPerSecond: UInt32

        package init(key: PoolKey, milliPerSecond: UInt32) {
            self.key = key
            self.milliPerSecond = milliPerSecond
        }
    }

    /// What the member took out of one bucket of a rate limit since its last report.
    package struct BucketUse: Sendable, Equatable {
        package var key: BucketKey
        /// The time in which the bucket refills by that amount, in microseconds.
        package var microseconds: UInt64

        package init(key: BucketKey, microseconds: UInt64) {
            self.key = key
            self.microseconds = microseconds
        }
    }

    /// How many connections one client has at the member, where a limit counts them.
    package struct ClientCount: Sendable, Equatable {
        package var key: CountedKey
        /// Its connections at this member alone, up to ``countMax``.
        package var count: UInt32
        /// Whether the member asks the others for theirs.
        package var asks: Bool

        /// The highest count that packets have: more than any limit.
        package static let countMax: UInt32 = 1 << 24

        package init(key: CountedKey, count: UInt32, asks: Bool) {
            self.key = key
            self.count = min(count, Self.countMax)
            self.asks = asks
        }
    }

    /// For how long a member goes on naming a backend that it no longer has, at least, while its packets arrive.
    package static let farewellTime = Duration.milliseconds(800) * (RollingTable.farewellsMax - 1)

    /// In-flight counts by backend.
    package var counts: [BackendCount]
    package var rates: [PoolRate]
    /// Exchanges in flight at the member, over all pools.
    package var inFlight: UInt32
    /// Client connections open at the member that came from sockets which the instances of its host share.
    package var connections: UInt32
    /// One more than the client connections that the member has accepted from such sockets since it began, modulo 2^32
    /// without 0; 0 when it accepts from none.
    package var accepted: UInt32
    /// Uses by bucket; unlike the other numbers these are increments, so each is sent once.
    package var bucketUses: [BucketUse] = []
    /// Clients that the others have to know of; a report received from another member has 0 for those that matter no more.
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
