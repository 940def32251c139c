import Health
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import Routing

/// The interaction of passive ejection and active health checks.
@Suite(.sockets) struct EjectedBackendTests {
    private func supervisor() throws -> PoolSupervisor {
        let supervisor = try Sample.supervisor(
            """
            backends: ["127.0.0.1:1", "127.0.0.1:2"], health_check: {path: /health, interval: 1s},
            passive_health: {base_ejection: 1h, max_ejection: 2h}
            """
        )
        supervisor.start()
        return supervisor
    }

    /// Applies these health check results to the first backend.
    private func check(_ supervisor: PoolSupervisor, _ results: Bool...) {
        let state = supervisor.backends[0].healthState?.state ?? .unchecked
        var history = HealthCheckHistory(state: state, healthyThreshold: 1, unhealthyThreshold: 3)
        for isSuccess in results {
            _ = history.record(isSuccess: isSuccess)
            supervisor.applyCheckHistory(history, ofBackend: 0, reason: "no connection")
            supervisor.runPendingTasks()
        }
    }

    @Test("an ejected backend that goes down and up again serves at once, as after a restart")
    func returns() throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        self.check(supervisor, true)
        supervisor.failureThresholdReached(
            backend: supervisor.backendList.backends[0],
            lastFailure: .connection(.connectionRefused)
        )
        supervisor.runPendingTasks()
        #expect(supervisor.backends[0].state == .ejected)
        self.check(supervisor, false, false, false)
        #expect(supervisor.backends[0].state == .down)
        self.check(supervisor, true)
        #expect(supervisor.backends[0].state == .up)
    }

    /// Makes the first backend reach the failure threshold with this failure.
    private func fail(_ supervisor: PoolSupervisor, _ failure: BackendFailure) {
        supervisor.failureThresholdReached(backend: supervisor.backendList.backends[0], lastFailure: failure)
        supervisor.runPendingTasks()
        #expect(supervisor.backends[0].state == .ejected)
    }

    @Test(
        "an ejection for connection failures ends with a passed check",
        arguments: [
            LocalResponseReason.connectionRefused, .backendUnreachable, .connectionTerminated, .responseIncomplete,
        ]
    )
    func returnsWithCheck(reason: LocalResponseReason) throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        self.check(supervisor, true)
        self.fail(supervisor, .connection(reason))
        self.check(supervisor, false)
        #expect(supervisor.backends[0].state == .ejected)
        self.check(supervisor, true)
        #expect(supervisor.backends[0].state == .up && supervisor.snapshot.isUsableByBackend[0])
    }

    @Test("a repeated ejection is not ended by a check unless a request succeeded in between")
    func breaksAgain() throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        self.check(supervisor, true)
        self.fail(supervisor, .connection(.connectionTerminated))
        self.check(supervisor, true)
        self.fail(supervisor, .connection(.connectionTerminated))
        self.check(supervisor, true, true)
        #expect(supervisor.backends[0].state == .ejected)
        self.check(supervisor, false, false, false, true)
        supervisor.backends[0].sharedState.failureStreak.recordSuccess()
        self.fail(supervisor, .connection(.connectionRefused))
        self.check(supervisor, true)
        #expect(supervisor.backends[0].state == .up)
    }

    @Test(
        "an ejection for other failures is not ended by a passed check",
        arguments: [BackendFailure.status(503), .timeout, .invalid, .connection(.connectTimeout)]
    )
    func stays(failure: BackendFailure) throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        self.check(supervisor, true)
        self.fail(supervisor, failure)
        self.check(supervisor, true, false, false, true)
        #expect(supervisor.backends[0].state == .ejected)
    }
}
