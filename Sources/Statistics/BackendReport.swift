package import Base

/// A backend of a pool.
///
/// A further fact is a property here, and one line for each output: `NodeReport+Packing` (other members), `PoolReport+JSON` in
/// `Control` (the admin API), `Metrics` in `Node`, and `pools.js` in `Page`.
package struct BackendReport: Sendable, Equatable {
    /// Unique in its pool.
    package var name = ""
    /// The entry of the configuration that stands for this and other addresses; commands about it are for all of them.
    package var entry: String?
    /// As configured; of an entry's backend the address that it has there.
    package var address = ""
    package var zone: String?
    package var state = State.draining
    /// nil unless it is down.
    @Boxed package var down: Down?
    /// The weight in force, 0 to 256: an operator's or else the configured one.
    package var weight = 0
    package var configuredWeight = 0
    /// The part of its weight that it gets while it warms up, in per cent.
    package var warmth = 100
    @Boxed package var weightDecision: StandingDecision<Int>?
    /// Whether it gets no new work.
    @Boxed package var drainDecision: StandingDecision<Bool>?
    /// Whether it serves the sessions that it has although it gets nothing new.
    package var keepsSessions = false
    /// The sessions that came in the last minute or two, where it gets nothing new; nil for none.
    @Boxed package var sessions: SessionCount?
    /// When it last answered a request without an error of its own or passed a check, in seconds since 1970.
    package var lastSuccess: Int?
    /// Each attempt counts.
    package var traffic = Tally()

    // MARK: Only of the node that is asked

    package var inFlight = InFlight()
    package var counts = Counts()
    package var idleConnections = 0
    /// When a drain ends the sessions and streams that are left, in seconds since 1970; nil for never.
    package var sessionsEnd: Int?

    // MARK: Only in the sum of several members

    /// Members that see it in another state.
    package var elsewhere: [StateElsewhere]?

    package init() {}

    package enum State: String, Sendable, Codable, CaseIterable {
        case up = "up"
        /// Its health check failed, live traffic ejected it, or its host name has no address.
        case down = "down"
        /// Its first health check has not ended.
        case unchecked = "unchecked"
        /// It gets no new work and finishes the old.
        case draining = "draining"
    }

    /// Why a backend is down, in words, and for how long.
    package struct Down: Sendable, Equatable, Codable {
        package var reason: String
        package var seconds: Double

        private enum CodingKeys: String, CodingKey { case reason, seconds }

        package init(reason: String, seconds: Double) {
            self.reason = reason
            self.seconds = seconds
        }
    }

    /// Exchanges in flight: of this node, and of all members, this node included.
    package struct InFlight: Sendable, Equatable, Codable {
        package var local = 0
        package var cluster = 0

        private enum CodingKeys: String, CodingKey { case local, cluster }

        package init(local: Int = 0, cluster: Int = 0) {
            self.local = local
            self.cluster = cluster
        }
    }

    /// What was counted since the node started.
    package struct Counts: Sendable, Equatable {
        /// Requests sent, repeated attempts included.
        package var requests = 0
        /// Refused or broken connections, late or invalid answers, 5xx.
        package var failures = 0
        package var connects = 0
        package var connectFailures = 0
        /// Requests that were sent again, here or elsewhere, after an attempt here failed.
        package var retries = 0
        package var ejections = 0
        package var checkSuccesses = 0
        package var checkFailures = 0

        package init() {}
    }

    /// What an operator decided and has not taken back.
    package struct StandingDecision<Value: Codable & Sendable & Equatable>: Sendable, Equatable {
        /// nil in what other members report: there, weight and state show it.
        package var value: Value?
        /// The name of the node on which it was made.
        package var origin = ""
        /// Seconds until it ends by itself; nil for never.
        package var expiresSeconds: Double?

        package init() {}

        package init(value: Value, origin: String, expiresSeconds: Double? = nil) {
            self.value = value
            self.origin = origin
            self.expiresSeconds = expiresSeconds
        }
    }

    /// How one member sees a backend that others see otherwise.
    package struct StateElsewhere: Sendable, Codable, Equatable {
        package var member: String
        package var state: State
        package var reason: String?

        private enum CodingKeys: String, CodingKey { case member, state, reason }
    }
}

// Facts in the form in which members exchange them and `/v1/cluster` shows them.
extension BackendReport {
    package var reason: String? {
        get { down?.reason }
        set { down = newValue.map { Down(reason: $0, seconds: down?.seconds ?? 0) } }
    }

    /// Whole seconds since it went down.
    package var downSeconds: UInt32 {
        get { UInt32(clamping: down?.seconds ?? 0) }
        set { down?.seconds = Double(newValue) }
    }

    /// The decision by which it gets no new work.
    package var drainInForce: StandingDecision<Bool>? {
        get { drainDecision?.value == false ? nil : drainDecision }
        set { drainDecision = newValue }
    }
}
