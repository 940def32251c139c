import Testing

@testable import Health

@Suite struct HealthCheckStateMachineTests {
    private var random = MiddleGenerator()

    private func machine(
        _ kind: HealthCheckStateMachine.Kind = .http(expectedStatuses: [200...299, 304...304])
    ) -> HealthCheckStateMachine {
        HealthCheckStateMachine(
            kind: kind,
            schedule: HealthCheckSchedule(interval: .seconds(4)),
            timeout: .seconds(1),
            history: HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 2)
        )
    }

    private func conclusion(
        _ check: UInt64,
        _ failure: HealthCheckStateMachine.Failure? = nil,
        _ transition: HealthCheckHistory.Transition = .unchanged
    ) -> HealthCheckStateMachine.Action {
        .conclude(.init(checkID: check, failure: failure, transition: transition, nextCheckDelay: .seconds(4)))
    }

    @Test mutating func a_backend_comes_up_and_goes_down() {
        var machine = machine()
        #expect(machine.start(using: &random) == .schedule(after: .milliseconds(500)))
        #expect(machine.startDueCheck() == .connect(check: 1, timeout: .seconds(1)))
        #expect(machine.handleConnected(checkID: 1, using: &random) == .sendRequest(check: 1))
        #expect(
            machine.receivedResponse(checkID: 1, status: 204, using: &random) == conclusion(1, nil, .becameUp)
        )
        #expect(machine.startDueCheck() == .connect(check: 2, timeout: .seconds(1)))
        #expect(machine.checkFailed(checkID: 2, using: &random) == conclusion(2, .connect))
        #expect(machine.history.state == .up)
        #expect(machine.startDueCheck() == .connect(check: 3, timeout: .seconds(1)))
        #expect(machine.handleConnected(checkID: 3, using: &random) == .sendRequest(check: 3))
        #expect(
            machine.receivedResponse(checkID: 3, status: 503, using: &random)
                == conclusion(3, .status(503), .becameDown)
        )
        #expect(machine.history.state == .down)
    }

    @Test(arguments: [(199, false), (200, true), (299, true), (300, false), (304, true), (500, false)])
    mutating func expected_statuses_are_ranges(status: Int, isSuccess: Bool) {
        var machine = machine()
        _ = machine.startDueCheck()
        _ = machine.handleConnected(checkID: 1, using: &random)
        _ = machine.receivedResponse(checkID: 1, status: status, using: &random)
        #expect(machine.history.state == (isSuccess ? .up : .down))
    }

    @Test mutating func tcp_check_passes_on_connect() {
        var machine = machine(.tcp)
        _ = machine.startDueCheck()
        #expect(machine.handleConnected(checkID: 1, using: &random) == conclusion(1, nil, .becameUp))
        #expect(machine.receivedResponse(checkID: 1, status: 200, using: &random) == .none)
    }

    @Test mutating func runner_validates_an_exchange_check() {
        var machine = machine(.exchange)
        _ = machine.startDueCheck()
        #expect(machine.handleConnected(checkID: 1, using: &random) == .sendRequest(check: 1))
        #expect(machine.receivedResponse(checkID: 1, status: 200, using: &random) == .none)
        #expect(
            machine.receivedResponse(checkID: 1, isExpected: true, using: &random)
                == conclusion(1, nil, .becameUp)
        )
        _ = machine.startDueCheck()
        _ = machine.handleConnected(checkID: 2, using: &random)
        #expect(
            machine.receivedResponse(checkID: 2, isExpected: false, using: &random)
                == conclusion(2, .invalidResponse)
        )
    }

    @Test mutating func time_runs_out_while_connecting_or_waiting() {
        var machine = machine()
        _ = machine.startDueCheck()
        #expect(machine.timedOut(checkID: 1, using: &random) == conclusion(1, .timeout, .becameDown))
        _ = machine.startDueCheck()
        _ = machine.handleConnected(checkID: 2, using: &random)
        #expect(machine.timedOut(checkID: 2, using: &random) == conclusion(2, .timeout))
    }

    @Test mutating func a_connection_that_breaks_before_the_response_is_a_failure() {
        var machine = machine()
        _ = machine.startDueCheck()
        _ = machine.handleConnected(checkID: 1, using: &random)
        #expect(machine.checkFailed(checkID: 1, using: &random) == conclusion(1, .invalidResponse, .becameDown))
    }

    @Test mutating func skipped_check_records_nothing_and_reschedules() {
        var machine = machine()
        let before = machine.history.state
        _ = machine.startDueCheck()
        guard case .schedule = machine.skipCheck(checkID: 1, using: &random) else {
            Issue.record("no other check is due")
            return
        }
        #expect(machine.history.state == before)
        #expect(machine.startDueCheck() == .connect(check: 2, timeout: .seconds(1)))
        #expect(machine.skipCheck(checkID: 1, using: &random) == .none)
    }

    @Test mutating func late_events_are_ignored() {
        var machine = machine()
        _ = machine.startDueCheck()
        _ = machine.timedOut(checkID: 1, using: &random)
        #expect(machine.handleConnected(checkID: 1, using: &random) == .none)
        #expect(machine.startDueCheck() == .connect(check: 2, timeout: .seconds(1)))
        #expect(machine.handleConnected(checkID: 1, using: &random) == .none)
        #expect(machine.checkFailed(checkID: 1, using: &random) == .none)
        #expect(machine.timedOut(checkID: 1, using: &random) == .none)
        #expect(machine.handleConnected(checkID: 2, using: &random) == .sendRequest(check: 2))
        #expect(machine.receivedResponse(checkID: 1, status: 200, using: &random) == .none)
        #expect(machine.history.state == .down)
    }

    @Test mutating func a_check_is_not_begun_twice() {
        var machine = machine()
        _ = machine.startDueCheck()
        #expect(machine.startDueCheck() == .none)
        #expect(machine.start(using: &random) == .none)
    }

    @Test mutating func the_next_check_may_come_sooner_unless_one_is_under_way() {
        var machine = machine()
        #expect(machine.fastRecheckDelay(using: &random) == .seconds(2))
        _ = machine.startDueCheck()
        #expect(machine.fastRecheckDelay(using: &random) == nil)
        _ = machine.checkFailed(checkID: 1, using: &random)
        #expect(machine.fastRecheckDelay(using: &random) == .seconds(2))
        _ = machine.stop()
        #expect(machine.fastRecheckDelay(using: &random) == nil)
    }

    @Test mutating func a_stopped_check_is_over_for_good() {
        var waiting = machine()
        #expect(waiting.stop() == .none)
        #expect(waiting.startDueCheck() == .none)
        #expect(waiting.start(using: &random) == .none)
        var checking = machine()
        _ = checking.startDueCheck()
        #expect(checking.stop() == .abandon(check: 1))
        #expect(checking.handleConnected(checkID: 1, using: &random) == .none)
        #expect(checking.checkFailed(checkID: 1, using: &random) == .none)
        #expect(checking.stop() == .none)
        #expect(checking.history.state == .unchecked)
    }
}
