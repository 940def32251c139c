package import Base

/// The status and statistics of one backend.
///
/// A new property needs one line in each output: `NodeReport+Packing` (other members), `PoolReport+JSON` in `Control`
/// (admin API), `Metrics` in `Node` and `pools.js` in `Dashboard`.
package struct BackendReport: Sendable, Equatable {
    /// The name, which is unique within the pool.
    package var name = ""
    /// The name of the configured backend that expanded to this and other backends.
    ///
    /// Commands that use this name apply to all of them.
    package var entry: String?
    /// The configured address, or the resolved one for a backend expanded from an entry.
    package var address = ""
    package var zone: String?
    package var state = State.draining
    /// The reason and duration if the backend is down.
    @Boxed package var down: Down?
    /// The effective weight, 0 to 256: the override or else the configured weight.
    package var weight = 0
    package var configuredWeight = 0
    /// The percentage of its weight that the backend gets during slow start.
    package var slowStartPercent = 100
    @Boxed package var weightOverride: ActiveOverride<Int>?
    /// An operator's override of whether the backend is draining.
    @Boxed package var drainOverride: ActiveOverride<Bool>?
    /// Whether the backend still serves its sticky sessions although it receives no new ones.
    package var keepsSessions = false
    /// The sticky sessions seen in the last minute or two, if the backend receives no new ones.
    @Boxed package var sessions: SessionCount?
    /// When the backend last served a request successfully or passed a health check, in Unix seconds.
    package var lastSuccess: Int?
    /// The backend's traffic statistics, in which each retry counts as a request.
    package var traffic = TrafficStats()

    // MARK: Local node only

    package var inFlight = InFlight()
    package var counts = Counts()
    package var idleConnections = 0
    /// The drain deadline for remaining sticky sessions and TCP streams, in Unix seconds; nil if there is none.
    package var sessionsClosedAt: Int?

    // MARK: Cluster totals only

    /// The members that see the backend in a different state.
    package var differingStates: [DifferingState]?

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
    package struct Down: Sendable, Equatable, Codable {
        package var reason: String
        package var seconds: Double

        private enum CodingKeys: String, CodingKey { case reason, seconds }

        package init(reason: String, seconds: Double) {
            self.reason = reason
            self.seconds = seconds
        }
    }

    /// The requests in flight on this node and in the whole cluster.
    package struct InFlight: Sendable, Equatable, Codable {
        package var local = 0
        package var cluster = 0

        private enum CodingKeys: String, CodingKey { case local, cluster }

        package init(local: Int = 0, cluster: Int = 0) {
            self.local = local
            self.cluster = cluster
        }
    }

    /// Counters since the node started.
    package struct Counts: Sendable, Equatable {
        /// Requests sent, repeated attempts included.
        package var requests = 0
        /// Refused or broken connections, timeouts, invalid responses and 5xx statuses.
        package var failures = 0
        package var connects = 0
        package var connectFailures = 0
        /// Requests retried on any backend after an attempt on this one failed.
        package var retries = 0
        package var ejections = 0
        package var checkSuccesses = 0
        package var checkFailures = 0

        package init() {}
    }

    /// An operator override that is in effect.
    package struct ActiveOverride<Value: Codable & Sendable & Equatable>: Sendable, Equatable {
        /// The overriding value; nil in other members' reports, where weight and state reflect it.
        package var value: Value?
        /// The node on which the override was set.
        package var origin = ""
        /// Seconds until the override expires, or nil for never.
        package var expiresSeconds: Double?

        package init() {}

        package init(value: Value, origin: String, expiresSeconds: Double? = nil) {
            self.value = value
            self.origin = origin
            self.expiresSeconds = expiresSeconds
        }
    }

    /// One member's differing view of a backend's state.
    package struct DifferingState: Sendable, Codable, Equatable {
        package var member: String
        package var state: State
        package var reason: String?

        private enum CodingKeys: String, CodingKey { case member, state, reason }
    }
}

// Accessors for the format that members exchange and `/v1/cluster` returns.
extension BackendReport {
    package var reason: String? {
        get { down?.reason }
        set { down = newValue.map { Down(reason: $0, seconds: down?.seconds ?? 0) } }
    }

    /// The whole seconds since the backend went down.
    package var downSeconds: UInt32 {
        get { UInt32(clamping: down?.seconds ?? 0) }
        set { down?.seconds = Double(newValue) }
    }

    /// The drain override, if it drains the backend.
    package var activeDrain: ActiveOverride<Bool>? {
        get { drainOverride?.value == false ? nil : drainOverride }
        set { drainOverride = newValue }
    }
}
