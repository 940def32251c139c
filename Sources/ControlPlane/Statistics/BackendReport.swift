package import Base

/// The status and statistics of one backend.
///
/// A new property needs one line in each output: `NodeReport+Packing` (other members), `PoolReport+JSON` in `Control`
/// (admin API), `Metrics` in `Node` and `pools.js` in `Dashboard`.
package struct BackendReport: Sendable, Equatable {
    /// The backend's name, which is unique within its pool.
    package var name = ""
    /// The name of the configured entry, such as a DNS name with several addresses, from which this backend was discovered.
    ///
    /// Commands that use this name apply to all backends of the entry.
    package var configuredEntryName: String?
    /// The configured address, or the resolved address if one configured backend expanded to several.
    package var address = ""
    package var zone: String?
    package var state = State.draining
    /// The reason and duration if the backend is down.
    @Boxed package var downStatus: DownStatus?
    /// The weight, 0 to 256: the override or else the configured weight.
    package var weight = 0
    package var configuredWeight = 0
    /// The percentage of its weight that the backend gets during slow start.
    package var slowStartPercent = 100
    /// The percentage of its weight that remains after failures, response time and slow start.
    package var weightPercent: Int = 100
    /// The main reason for a reduced weight: `failures`, `response_time` or `slow_start`.
    package var weightReason: String?
    /// How the backend fails, if it is up although its last requests all failed.
    package var failing: String?
    /// Set while the backend fails more than the others.
    @Boxed package var recentFailures: FailureReport?
    @Boxed package var weightOverride: ActiveOverride<Int>?
    /// An operator's override of whether the backend is draining.
    @Boxed package var drainOverride: ActiveOverride<Bool>?
    /// The cause of the backend's own drain, such as `health check: 404`; nil if it does not drain itself.
    package var drainReason: String?
    /// Whether the backend still serves its sticky sessions although it receives no new ones.
    package var servesStickySessions = false
    /// An estimate of the sticky sessions active in the last minute or two; set only while the backend accepts no new sessions.
    @Boxed package var recentStickySessions: StickySessionCountEstimator?
    /// When the backend last served a request successfully or passed a health check, in Unix seconds.
    package var lastSuccessUnixSeconds: Int?
    /// The backend's traffic statistics, in which each retry counts as a request.
    package var traffic = TrafficStats()
    /// Whether the backend is down only because it does not have the active role in a `single_active` pool.
    package var isStandby: Bool = false
    /// Whether the node is about to drain the backend, provided that enough others are up.
    package var isDrainPending: Bool = false
    /// Why the backend gets no new traffic, such as `backup`; in a cluster total, nil if any member may send it some.
    package var idleReason: String?
    package var maxConnections: Int?

    // MARK: Local node only

    package var inFlight = InFlightCounts()
    package var counts = CumulativeCounters()
    package var idleConnections = 0
    /// The backup level, or nil for a primary backend.
    package var backupLevel: Int?
    /// The drain deadline for remaining sticky sessions and TCP streams, in Unix seconds; nil if there is none.
    package var drainDeadlineUnixSeconds: Int?
    /// When the drain closes the backend's tunnels, in Unix seconds; nil if it does not.
    package var tunnelDeadlineUnixSeconds: Int?
    /// The configured or resolved addresses other than ``address``; nil for a backend without a host name.
    package var otherAddresses: [String]?

    // MARK: Cluster totals only

    /// The members that see the backend in a different state.
    package var differingStates: [MemberBackendState]?

    package init() {}

    package enum State: String, Sendable, Codable, CaseIterable {
        case up = "up"
        /// The backend failed its health check, was ejected or does not resolve.
        case down = "down"
        /// The first health check has not finished.
        case unchecked = "unchecked"
        /// The backend finishes its requests and receives no new ones.
        case draining = "draining"
    }

    /// Why and for how long a backend has been down.
    package struct DownStatus: Sendable, Equatable, Codable {
        package var reason: String
        package var elapsedSeconds: Double

        private enum CodingKeys: String, CodingKey { case reason, elapsedSeconds = "seconds" }

        package init(reason: String, elapsedSeconds: Double) {
            self.reason = reason
            self.elapsedSeconds = elapsedSeconds
        }
    }

    /// The requests in flight on this node and in the whole cluster.
    package struct InFlightCounts: Sendable, Equatable {
        package var local = 0
        package var cluster = 0

        package init() {}

        package init(local: Int, cluster: Int = 0) {
            self.local = local
            self.cluster = cluster
        }
    }

    /// The backend's counters since the node started.
    package struct CumulativeCounters: Sendable, Equatable {
        /// The number of requests sent to the backend, including retries.
        package var requests = 0
        /// Refused or broken connections, timeouts, invalid responses and 5xx statuses.
        package var failures = 0
        package var responses: ResponseCounts = ResponseCounts()
        package var connects = 0
        package var connectFailures = 0
        /// Requests retried on any backend after an attempt on this one failed.
        package var retries = 0
        package var ejections = 0
        package var healthCheckSuccesses = 0
        package var healthCheckFailures = 0

        package init() {}
    }

    /// An operator override that is in effect.
    package struct ActiveOverride<Value: Codable & Sendable & Equatable>: Sendable, Equatable {
        /// The override's value; nil in reports from other members, where the backend's weight and state already
        /// reflect it.
        package var value: Value?
        /// The node on which the override was set.
        package var originNode = ""
        /// Seconds until the override expires, or nil for never.
        package var secondsUntilExpiry: Double?

        package init() {}

        package init(value: Value, originNode: String, secondsUntilExpiry: Double? = nil) {
            self.value = value
            self.originNode = originNode
            self.secondsUntilExpiry = secondsUntilExpiry
        }
    }

    /// One member's differing view of a backend's state.
    package struct MemberBackendState: Sendable, Codable, Equatable {
        package var member: String
        package var state: State
        package var reason: String?

        private enum CodingKeys: String, CodingKey { case member, state, reason }
    }
}

// Derived properties for serializing a backend report, both for other cluster members and for the `/v1/cluster` endpoint.
extension BackendReport {
    package var effectiveWeight: Double {
        get { Double(weight) * Double(weightPercent) / 100 }
        set { if weight > 0 { weightPercent = Int(UInt32(clamping: (newValue * 100 / Double(weight)).rounded())) } }
    }

    /// Whether the backend takes new requests and its last ones have not failed.
    package var isServing: Bool { state == .up && weight > 0 && failing == nil && !isDrainPending }

    /// Whether the backend is down for another reason than its role.
    package var isUnexpectedlyDown: Bool { state == .down && !isStandby }

    /// The addresses to which the backend's hostname resolves on the local node.
    package var resolvedAddresses: [String] {
        otherAddresses.map { configuredEntryName == nil ? $0 : [address] } ?? []
    }

    /// Whether a command that names a backend, a configured entry or a resolved address applies to this backend.
    package func isNamed(_ name: String) -> Bool {
        self.name == name || configuredEntryName == name || resolvedAddresses.contains(name)
    }

    /// Whether the backend drains itself and no operator drains it.
    package var isDrainedOnlyByItself: Bool { drainReason != nil && activeDrainOverride == nil }

    /// Whether the backend has left the pool, and is listed only for its remaining requests.
    package var isRemoved: Bool { state == .draining && activeDrainOverride == nil && drainReason == nil }

    /// Why the backend is down or drains itself.
    package var stateReason: String? { downReason ?? (state == .draining ? drainReason : nil) }

    package var downReason: String? {
        get { downStatus?.reason }
        set { downStatus = newValue.map { DownStatus(reason: $0, elapsedSeconds: downStatus?.elapsedSeconds ?? 0) } }
    }

    /// The whole seconds since the backend went down.
    package var downSeconds: UInt32 {
        get { UInt32(clamping: downStatus?.elapsedSeconds ?? 0) }
        set { downStatus?.elapsedSeconds = Double(newValue) }
    }

    /// The operator's override that drains the backend; nil if there is none or the override undrains it.
    package var activeDrainOverride: ActiveOverride<Bool>? {
        get { drainOverride?.value == false ? nil : drainOverride }
        set { drainOverride = newValue }
    }
}
