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
        /// A health check that sends a custom payload; the caller decides whether the response passes.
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
        /// Call ``startDueCheck()`` after this time.
        case schedule(after: Duration)
        /// Open a connection for this check; call ``timedOut(checkID:using:)`` unless it ends within `timeout`.
        case connect(check: UInt64, timeout: Duration)
        /// Send the request on the connection just opened.
        case sendRequest(check: UInt64)
        /// The health check has finished.
        ///
        /// Close its connection, cancel its timeout, apply the result and call ``startDueCheck()`` after the result's delay.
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
        package var transition: HealthCheckHistory.Transition
        /// The time until the next check is due.
        package var nextCheckDelay: Duration
    }

    private enum State: Sendable, Equatable {
        /// Waiting until the next health check is due; the next state is `connecting` or `stopped`.
        case idle
        /// The health check is connecting; the next state is `awaitingResponse`, `idle` or `stopped`.
        case connecting
        /// The health check request was sent; the next state is `connecting`, `idle` or `stopped`.
        case awaitingResponse
        /// Health checking has stopped permanently, and all events are ignored.
        case stopped
    }

    /// The health state derived from the results so far.
    package private(set) var history: HealthCheckHistory
    private let kind: Kind
    private let schedule: HealthCheckSchedule
    private let timeout: Duration
    private var state = State.idle
    private var currentCheckID: UInt64 = 0

    /// Creates an idle machine, on which ``start(using:)`` must be called first.
    ///
    /// `timeout` includes the connect. `history` has results if the backend was checked before a reload.
    package init(kind: Kind, schedule: HealthCheckSchedule, timeout: Duration, history: HealthCheckHistory) {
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
    package mutating func startDueCheck() -> Action {
        guard state == .idle else { return .none }
        state = .connecting
        currentCheckID += 1
        return .connect(check: currentCheckID, timeout: timeout)
    }

    /// Returns the shortened delay before the next check, used while peers report the backend down but the local
    /// failure threshold is not reached.
    ///
    /// Nil unless the state machine is between checks.
    package func fastRecheckDelay(using random: inout some RandomNumberGenerator) -> Duration? {
        guard state == .idle else { return nil }
        return schedule.fastRecheckDelay(unhealthyThreshold: history.unhealthyThreshold, using: &random)
    }

    /// Handles an established connection.
    package mutating func handleConnected(checkID: UInt64, using random: inout some RandomNumberGenerator)
        -> Action
    {
        guard state == .connecting, checkID == self.currentCheckID else { return .none }
        switch kind {
        case .tcp:
            return finishCheck(nil, using: &random)
        case .http, .exchange:
            state = .awaitingResponse
            return .sendRequest(check: checkID)
        }
    }

    /// Returns to connecting, because the request could not be delivered and another backend address is being tried.
    package mutating func handleRetryAtNextAddress(checkID: UInt64) {
        if state == .awaitingResponse, checkID == self.currentCheckID { state = .connecting }
    }

    /// Handles the final response head of an HTTP check.
    package mutating func receivedResponse(
        checkID: UInt64,
        status: Int,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        guard state == .awaitingResponse, checkID == self.currentCheckID, case .http(let expected) = kind else {
            return .none
        }
        let isExpected = expected.contains { $0.contains(status) }
        return finishCheck(isExpected ? nil : .status(status), using: &random)
    }

    /// Handles a response with a drain status, which is a failure unless `isAccepted` is set.
    package mutating func receivedDrainStatus(
        checkID: UInt64,
        status: Int,
        isAccepted: Bool,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        guard state == .awaitingResponse, checkID == self.currentCheckID else { return .none }
        return isAccepted
            ? finishCheck(nil, drainStatus: status, using: &random) : finishCheck(.status(status), using: &random)
    }

    /// Handles the response to a health check that sends a custom payload.
    package mutating func receivedResponse(
        checkID: UInt64,
        isExpected: Bool,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        guard state == .awaitingResponse, checkID == self.currentCheckID, kind == .exchange else { return .none }
        return finishCheck(isExpected ? nil : .invalidResponse, using: &random)
    }

    /// Handles a failed connect, a broken connection or an invalid response.
    package mutating func checkFailed(checkID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard checkID == self.currentCheckID else { return .none }
        switch state {
        case .connecting: return finishCheck(.connect, using: &random)
        case .awaitingResponse: return finishCheck(.invalidResponse, using: &random)
        case .idle, .stopped: return .none
        }
    }

    /// Schedules the next check without recording a result, after a failure that was not the backend's.
    package mutating func skipCheck(checkID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard state == .connecting, checkID == self.currentCheckID else { return .none }
        state = .idle
        return .schedule(after: schedule.nextDelay(using: &random))
    }

    /// Handles a check's timeout.
    package mutating func timedOut(checkID: UInt64, using random: inout some RandomNumberGenerator) -> Action {
        guard checkID == self.currentCheckID, state == .connecting || state == .awaitingResponse else {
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
        drainStatus: Int? = nil,
        using random: inout some RandomNumberGenerator
    ) -> Action {
        state = .idle
        let transition =
            drainStatus.map { history.record(drainStatus: $0) } ?? history.record(isSuccess: failure == nil)
        let delay = schedule.nextDelay(using: &random)
        return .conclude(
            CheckOutcome(checkID: currentCheckID, failure: failure, transition: transition, nextCheckDelay: delay)
        )
    }
}
