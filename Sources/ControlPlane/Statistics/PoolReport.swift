package struct PoolReport: Sendable, Equatable {
    /// The backend name under which metrics count the work that backends finish after their removal.
    package static let removedBackendsLabel = "(former)"

    package var name = ""
    /// The load balancing algorithm, as named in the configuration.
    package var algorithm = ""
    /// The pool's source, such as `container shop-web-1`, or nil for the configuration file.
    package var configurationSource: String?
    /// The backends in list order, followed by removed ones with requests in flight.
    package var backends: [BackendReport] = []
    /// Whether the report gives only the number of backends in each state, because the query did not select this pool.
    package var omitsBackends = false
    /// The number of queued requests.
    package var queuedRequestCount = 0
    /// The traffic as clients see it, counting each request once regardless of retries.
    package var traffic = TrafficStats()
    /// The chosen backend; nil without `single_active`.
    package var active: ActiveBackendReport?
    /// Nil until the pool has had a request on a caching route.
    package var cacheRequests: CacheRequestCounts?
    /// Nil unless the list of backends has shrunk recently.
    package var listShrinkage: BackendListShrinkage?
    /// Whether no client depends on the pool, because no route uses it or all its shares are 0.
    package var isUnrouted: Bool = false
    /// Whether the pool is empty although its containers run, which is never a scale to zero.
    package var lacksHealthyContainers: Bool = false
    package var failureWindow: PoolFailureWindow = PoolFailureWindow()
    /// The limit of the whole pool, apart from those of its backends.
    package var maxConnections: Int?

    // MARK: Local node only

    package var hasHealthCheck: Bool = false
    /// Whether connections to backends use TLS and certificates are checked: `verified` or `unverified`; nil without TLS.
    package var tlsVerification: String?
    /// Whether `max_connections` is `exact` or `approximate` across the cluster; nil if the pool has no limit.
    package var connectionLimitMode: String?
    /// Why `max_connections` is enforced only approximately, such as `member_unreachable`.
    package var approximateLimitReason: String?
    /// The zones in order of preference; nil if the pool does not route by zone.
    package var zones: [Zone]?
    /// The service discovery sources, such as files and DNS names.
    package var discoverySources: [DiscoverySource]?
    /// The counters of removed backends, which keep the pool's totals monotonic.
    package var removedBackendCounts = BackendReport.CumulativeCounters()
    /// The part of ``removedBackendCounts`` that was counted after each backend's removal.
    package var countsAfterRemoval: BackendReport.CumulativeCounters = BackendReport.CumulativeCounters()
    /// Responses by status code.
    package var responsesByStatus: [String: Int] = [:]
    /// Local error responses and aborted requests, by reason.
    package var errorsByReason: [String: Int] = [:]
    /// The queued requests by `queue_priority`; empty if the pool has no limit.
    package var queuedRequestsByPriority: [String: Int] = [:]
    /// HTTP requests that failed because of a full queue or a queue timeout, by `queue_priority`.
    package var queueFailuresByPriority: [String: Int] = [:]
    /// Rejected backend responses, by the rule they violated.
    package var invalidResponsesByRule: [String: Int] = [:]
    /// Seconds from the end of a request's head to the end of its response.
    package var requestDurations = Histogram()
    /// The part of ``requestDurations`` that the cache served without a backend.
    package var hitDurations: Histogram = Histogram()
    /// Seconds that clients waited for a response head, without ``longPollHeadTimes``.
    package var headTimes: Histogram = Histogram()
    /// The part of ``headTimes`` that the cache served without a backend.
    package var hitHeadTimes: Histogram = Histogram()
    /// Seconds that clients waited for a response head on routes that raise `timeouts.response`.
    package var longPollHeadTimes: Histogram = Histogram()
    /// Request body bytes.
    package var requestBytes = 0
    /// Response bytes, including heads.
    package var responseBytes = 0
    /// Requests by sticky routing outcome.
    package var requestsByStickyOutcome: [String: Int] = [:]
    /// The number of keys that this node remembers; nil without `sticky.table`.
    package var stickyEntryCount: Int?
    /// Requests mirrored to this pool.
    package var mirroredRequests = 0
    package var droppedMirrorRequests = 0
    /// The number of retries that the pool's retry budget or retry limit prevented.
    package var retriesRejected = 0
    /// The requests that got a stale response from the cache because the backends were failing.
    package var hiddenFailures: Int = 0
    /// The requests, TCP connections and UDP sessions that no backend could take.
    package var clientsWithoutBackend: Int = 0
    /// The bytes that `response_buffering` holds for slow clients; nil without that setting.
    package var responseBufferBytes: Int?
    /// The responses that reached a limit of `response_buffering`, by that limit; empty without the setting.
    package var responseBufferOverflows: [String: Int] = [:]
    /// How often `hash_balance_factor` diverted a request from the backend that it hashed to; nil without that setting.
    package var hashOverflows: Int?

    package init() {}

    /// How many backends are in each state.
    package var backendCountsByState: [String: Int] {
        backends.reduce(into: [:]) { $0[$1.state.rawValue, default: 0] += 1 }
    }

    package struct Zone: Sendable, Equatable, Codable {
        package var name: String
        package var roundTripSeconds: Double?
        /// The fraction of this node's latest requests that the zone served.
        package var share: Double
        /// Why requests pass this zone for a farther one.
        package var spillReason: String?

        private enum CodingKeys: String, CodingKey {
            case name, roundTripSeconds = "round_trip_seconds", share, spillReason = "spill_reason"
        }

        package init(name: String, roundTripSeconds: Double?, share: Double, spillReason: String?) {
            (self.name, self.roundTripSeconds, self.share, self.spillReason) = (
                name, roundTripSeconds, share, spillReason
            )
        }
    }

    /// A service discovery source of a pool.
    package struct DiscoverySource: Sendable, Equatable {
        package enum Kind: String, Sendable { case host, srv, file, url }

        package enum State: String, Sendable {
            case current
            /// A stale backend list is in use.
            case held
            case missing
            /// There is no result yet.
            case unknown
        }

        package var kind: OpenEnum<Kind> = OpenEnum(rawValue: "")
        /// The host name, SRV name, file path, or URL with its query redacted.
        package var name = ""
        package var state: OpenEnum<State> = OpenEnum(.unknown)
        /// The number of addresses, SRV records or backends from this service discovery source.
        package var entryCount = 0
        /// Seconds since the last successful service discovery lookup, if any.
        package var secondsSinceLastSuccess: Double?
        /// The number of failed service discovery lookups since the node started.
        package var failedLookupCount = 0
        /// The error of the last service discovery lookup, or nil if it succeeded.
        package var lastLookupError: String?

        package init() {}
    }
}

/// A histogram with explicit bucket bounds.
package struct Histogram: Sendable, Equatable {
    /// The inclusive upper bounds of the histogram's buckets, in ascending order.
    ///
    /// A final bound of infinity is implied.
    package var bounds: [Double] = []
    /// The non-cumulative count of each bucket.
    ///
    /// A final extra bucket counts the values above the highest bound.
    package var counts = [0]
    package var sum = 0.0

    package init() {}

    package init(bounds: [Double], counts: [Int], sum: Double) {
        precondition(counts.count == bounds.count + 1, "a histogram needs a count for each bound and one above")
        self.bounds = bounds
        self.counts = counts
        self.sum = sum
    }
}

extension [BackendReport] {
    /// Returns the named backend's report, or a combined report of all backends discovered from the configured entry `name`.
    ///
    /// The combined state is that of the first backend that is not draining, or draining if all are.
    package func named(_ name: String) -> BackendReport? {
        if let backend = self.first(where: { $0.name == name }) { return backend }
        let parts = self.filter { $0.configuredEntryName == name }
        guard var whole = parts.first(where: { $0.state != .draining }) ?? parts.first else {
            return self.first { $0.isNamed(name) }
        }
        whole.name = name
        whole.configuredEntryName = nil
        whole.address = parts.map(\.address).joined(separator: ", ")
        whole.inFlight.local = parts.reduce(0) { $0 + $1.inFlight.local }
        whole.inFlight.cluster = parts.reduce(0) { $0 + $1.inFlight.cluster }
        whole.counts.requests = parts.reduce(0) { $0 + $1.counts.requests }
        whole.counts.failures = parts.reduce(0) { $0 + $1.counts.failures }
        whole.drainReason = parts.lazy.compactMap(\.drainReason).first
        whole.servesStickySessions = parts.contains(where: \.servesStickySessions)
        whole.drainDeadlineUnixSeconds = parts.compactMap(\.drainDeadlineUnixSeconds).max()
        whole.tunnelDeadlineUnixSeconds = parts.compactMap(\.tunnelDeadlineUnixSeconds).max()
        return whole
    }
}
