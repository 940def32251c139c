/// The state machine for one backend's active health checks, which turns events into actions and performs no I/O.
///
/// A runner sets the timers, opens the connections and sends the requests. Events carry their check's ID, so late
/// events from a finished check are ignored.
package struct HealthCheckStateMachine: Sendable {
    package enum Kind: Sendable, Equatable {
        /// Succeeds if a connection opens.
        case tcp
        /// Succeeds if the response status is in one of the ranges.
        case http(expectedStatuses: [ClosedRange<Int>])
        /// Sends a payload and lets the runner validate the response.
        case exchange
    }

    package enum Failure: Sendable, Equatable {
        /// No connection could be opened.
        case connect
        case timeout
        /// The response's status is none of the expected ones.
        case status(Int)
        /// The connection broke, or the response was invalid.
        case invalidResponse
    }

    package enum Action: Sendable, Equatable {
        case none
        /// Call ``tick()`` after this time.
        case schedule(after: Duration)
        /// Open a connection for this check; call ``timedOut(check:using:)`` unless it ends within `timeout`.
        case connect(check: UInt64, timeout: Duration)
        /// Send the request on the connection just opened.
        case sendRequest(check: UInt64)
        /// The health check has finished.
        ///
        /// Close its connection, cancel its timeout, apply the result and call ``tick()`` after the result's delay.
        case conclude(CheckOutcome)
        /// Close the connection of this check and stop its timeout; no event is awaited any more.
        case abandon(check: UInt64)
    }

    /// The outcome of one check.
    package struct CheckOutcome: Sendable, Equatable {
        /// The ID of the finished check.
        package var checkID: UInt64
        /// The failure, or nil if the check passed.
        package var failure: Failure?
        /// The resulting change in the backend's state.
        package var transition: CheckHistory.Transition
        /// The time until the next check is due.
        package var nextCheckDelay: Duration
    }

    private enum State: Sendable, Equatable {
        /// Waits for the next check to be due. Can become connecting or stopped.
        case idle
        /// A connection is being opened. Can become awaiting a response, idle or stopped.
        case connecting
        /// The request was sent. Can become connecting, idle or stopped.
        case awaitingResponse
        /// Health checking has stopped permanently, and all events are ignored.
        case stopped
    }

    /// The health state derived from the results so far.
    package private(set) var history: CheckHistory
    private let kind: Kind
    private let schedule: CheckSchedule
    private let timeout: Duration
    private var state = State.idle
    private var currentCheckID: UInt64 = 0

    /// Creates an idle machine, on which ``start(using:)`` must be called first.
    ///
    /// `timeout` includes the connect. `history` has results if the backend was checked before a reload.
    package init(kind: Kind, schedule: CheckSchedule, timeout: Duration, history: CheckHistory) {
        self.kind = kind
        self.schedule = schedule
        self.timeout = timeout
        self.history = history
    }

    /// Schedules the first check after a short random delay.
    package mutating func start(using random: inout some RandomNumberGenerator) -> Action {
        state == .idle ? .schedule(after: schedule.firstDelay(using: &random)) : .none
    }

    /// Starts the check that is due.
    package mutating func tick() -> Action {
        guard state == .idle else { return .none }
        state = .connecting
        currentCheckID += 1
        return .connect(check: currentCheckID, timeout: timeout)
    }

    /// The fast recheck delay for when peers report the backend down but the local threshold is not reached.
    ///
    /// Nil unless idle.
    package func fastRecheckDelay(using random: inout some RandomNumberGenerator) -> Duration? {
        guard state == .idle else { return nil }
        return schedule.fastRecheckDelay(threshold: history.unhealthyThreshold, using: &random)
    }

    /// Handles an established connection.
    package mutating func connected(currentCheckID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard state == .connecting, currentCheckID == self.currentCheckID else { return .none }
        switch kind {
        case .tcp:
            return finishCheck(nil, using: &random)
        case .http, .exchange:
            state = .awaitingResponse
            return .sendRequest(check: currentCheckID)
        }
    }

    /// Returns to connecting, because the request could not be delivered and another backend address is being tried.
    package mutating func reconnecting(currentCheckID: UInt64) {
        if state == .awaitingResponse, currentCheckID == self.currentCheckID { state = .connecting }
    }

    /// Handles the final response head of an HTTP check.
    package mutating func receivedResponse(
        currentCheckID: UInt64,
        status: Int,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        guard state == .awaitingResponse, currentCheckID == self.currentCheckID, case .http(let expected) = kind else {
            return .none
        }
        let isExpected = expected.contains { $0.contains(status) }
        return finishCheck(isExpected ? nil : .status(status), using: &random)
    }

    /// Handles the response to a ``Kind/exchange`` check.
    package mutating func receivedResponse(
        currentCheckID: UInt64,
        isExpected: Bool,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        guard state == .awaitingResponse, currentCheckID == self.currentCheckID, kind == .exchange else { return .none }
        return finishCheck(isExpected ? nil : .invalidResponse, using: &random)
    }

    /// Handles a failed connect, a broken connection or an invalid response.
    package mutating func checkFailed(currentCheckID: UInt64, using random: inout some RandomNumberGenerator) -> Action
    {
        guard currentCheckID == self.currentCheckID else { return .none }
        switch state {
        case .connecting: return finishCheck(.connect, using: &random)
        case .awaitingResponse: return finishCheck(.invalidResponse, using: &random)
        case .idle, .stopped: return .none
        }
    }

    /// Schedules the next check without recording a result, after a failure that was not the backend's.
    package mutating func skipCheck(currentCheckID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard state == .connecting, currentCheckID == self.currentCheckID else { return .none }
        state = .idle
        return .schedule(after: schedule.nextDelay(using: &random))
    }

    /// Handles a check's timeout.
    package mutating func timedOut(currentCheckID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard currentCheckID == self.currentCheckID, state == .connecting || state == .awaitingResponse else {
            return .none
        }
        return finishCheck(.timeout, using: &random)
    }

    /// Stops checking the backend.
    package mutating func stop() -> Action {
        let wasChecking = state == .connecting || state == .awaitingResponse
        state = .stopped
        return wasChecking ? .abandon(check: currentCheckID) : .none
    }

    private mutating func finishCheck(
        _ failure: Failure?,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        state = .idle
        let transition = history.record(isSuccess: failure == nil)
        let delay = schedule.nextDelay(using: &random)
        return .conclude(
            CheckOutcome(checkID: currentCheckID, failure: failure, transition: transition, nextCheckDelay: delay)
        )
    }
}
