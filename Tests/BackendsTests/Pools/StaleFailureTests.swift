import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends
@testable import Routing

@Suite("Failures that a passed health check clears", .sockets)
struct StaleFailureTests {
    /// Returns a pool whose backend other members check, and which has just failed requests of this node.
    private func supervisor(after failure: BackendFailure) throws -> PoolSupervisor {
        let supervisor = try Sample.supervisor("backends: ['127.0.0.1:1'], health_check: {path: /}")
        supervisor.healthCheckingMembers = ["one", "two", "three"]
        supervisor.start()
        let passed = HealthCheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 1)
        supervisor.applyCheckHistory(passed, ofBackend: 0, reason: "")
        supervisor.publishSnapshot()
        supervisor.backends[0].recentFailures = (5, failure)
        supervisor.backends[0].sharedState.recordRequestFailure(failure)
        _ = supervisor.receive(.init(isUp: true, consecutiveResults: 3, age: .zero), aboutBackend: 0, from: "one")
        return supervisor
    }

    @Test(arguments: [false, true]) func error_statuses_need_a_successful_request(isStatus: Bool) throws {
        let supervisor = try supervisor(after: isStatus ? .status(500) : .connection(.connectionRefused))
        defer { supervisor.stop() }
        #expect(supervisor.backends[0].healthState?.isCheckingLocally == !isStatus)
        supervisor.backends[0].checkPassed(atTrafficAddress: true)
        #expect((supervisor.backends[0].failureDescription != nil) == isStatus)
    }

    @Test func a_check_of_another_port_clears_only_failures_that_have_stopped() throws {
        let supervisor = try supervisor(after: .connection(.connectionRefused))
        defer { supervisor.stop() }
        for isFailing in [true, false] {
            supervisor.backends[0].checkPassed(atTrafficAddress: false)
            supervisor.backends[0].healthCheckEnded(timeoutPhase: nil, now: .zero)
            #expect((supervisor.backends[0].failureDescription != nil) == isFailing)
        }
    }
}
