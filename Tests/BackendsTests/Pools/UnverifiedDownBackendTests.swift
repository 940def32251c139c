import Health
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

/// Backends that other members marked down before the local threshold was reached.
@Suite(.sockets) struct UnverifiedDownBackendTests {
    private func supervisor(backends: Int) throws -> PoolSupervisor {
        let list = (1...backends).map { "\"127.0.0.1:\($0)\"" }.joined(separator: ", ")
        let supervisor = try Sample.supervisor(
            "backends: [\(list)], health_check: {path: /health, interval: 1s}"
        )
        supervisor.healthCheckingMembers = ["a", "b", "own"]
        supervisor.start()
        return supervisor
    }

    private func receiveReports(_ supervisor: PoolSupervisor, of backend: Int, isUp: Bool) {
        let observation = BackendHealthConsensus.Observation(isUp: isUp, consecutiveResults: 1, age: .zero)
        for member in ["a", "b"] {
            _ = supervisor.backends[backend].healthState?.receiveReport(
                from: member,
                observation,
                now: supervisor.now()
            )
        }
        supervisor.publishSnapshot()
    }

    private func states(_ supervisor: PoolSupervisor) -> [HealthCheckHistory.State?] {
        supervisor.backends.map(\.healthState?.state)
    }

    private func usable(_ supervisor: PoolSupervisor) -> [Bool] { supervisor.backends.map(\.isUsable) }

    /// Fails this many local checks, then has the other members report the backend as down.
    private func markDown(_ backend: Int, failures: Int, _ supervisor: PoolSupervisor) {
        self.receiveReports(supervisor, of: backend, isUp: true)
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 3)
        for isSuccess in [true] + Array(repeating: false, count: failures) {
            _ = history.record(isSuccess: isSuccess)
            _ = supervisor.backends[backend].healthState?.recordCheck(history, now: supervisor.now())
        }
        self.receiveReports(supervisor, of: backend, isUp: false)
    }

    @Test("a backend that just served a request follows the local thresholds")
    func served() throws {
        let supervisor = try self.supervisor(backends: 2)
        defer { supervisor.stop() }
        var history = HealthCheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)
        _ = history.record(isSuccess: false)
        let down = BackendHealthConsensus.Observation(isUp: false, consecutiveResults: 1, age: .zero)
        for backend in 0..<2 {
            self.receiveReports(supervisor, of: backend, isUp: true)
            _ = supervisor.backends[backend].healthState?.recordCheck(history, now: supervisor.now())
            _ = supervisor.receive(down, aboutBackend: backend, from: "a")
        }
        supervisor.sharedPool.backends[0].failureStreak.recordSuccess()
        #expect(
            !supervisor.receive(down, aboutBackend: 0, from: "b")
                && supervisor.receive(down, aboutBackend: 1, from: "b")
        )
        #expect(self.states(supervisor) == [.up, .down])
    }

    @Test("the last backend gets requests until local checks mark it down")
    func last() throws {
        let supervisor = try self.supervisor(backends: 2)
        defer { supervisor.stop() }
        for backend in 0..<2 { self.markDown(backend, failures: 0, supervisor) }
        #expect(self.usable(supervisor) == [true, true])
        self.markDown(0, failures: 1, supervisor)
        #expect(self.states(supervisor) == [.down, .up] && self.usable(supervisor) == [false, true])
        self.markDown(1, failures: 1, supervisor)
        #expect(self.states(supervisor) == [.down, .down] && self.usable(supervisor) == [true, true])
        self.markDown(0, failures: 3, supervisor)
        #expect(self.usable(supervisor) == [false, true])
        self.markDown(1, failures: 3, supervisor)
        #expect(self.usable(supervisor) == [false, false])
    }

    /// Lets a health check of the only backend time out; returns whether the backend is in use afterwards.
    private func isUsable(after timeout: BackendOverloadDetector.CheckTimeoutPhase, _ supervisor: PoolSupervisor)
        -> Bool
    {
        supervisor.backends[0].healthCheckEnded(timeoutPhase: timeout, now: .zero)
        supervisor.publishSnapshot()
        return supervisor.backends[0].isUsable
    }

    @Test(
        "the last backend stays in use while its checks get no response and requests succeed",
        arguments: [true, false]
    )
    func responseTimeout(hasPassiveHealth: Bool) throws {
        let supervisor = try self.supervisor(backends: 1)
        defer { supervisor.stop() }
        self.markDown(0, failures: 3, supervisor)
        #expect(!self.isUsable(after: .response, supervisor))
        let backend = supervisor.sharedPool.backends[0]
        backend.failureStreak.recordSuccess()
        for _ in 0..<5 {
            #expect(self.isUsable(after: .response, supervisor))
            if hasPassiveHealth { _ = backend.failureStreak.recordFailureAndCheckThreshold(5) }
            backend.recordRequestFailure(hasPassiveHealth ? .status(503) : .timeout)
        }
        #expect(!self.isUsable(after: .response, supervisor))
        backend.failureStreak.recordSuccess()
        #expect(self.isUsable(after: .response, supervisor))
    }

    @Test("the last backend needs a successful request between any two checks that cannot connect")
    func connectTimeout() throws {
        let supervisor = try self.supervisor(backends: 1)
        defer { supervisor.stop() }
        self.markDown(0, failures: 3, supervisor)
        for _ in 0..<3 {
            supervisor.sharedPool.backends[0].failureStreak.recordSuccess()
            #expect(self.isUsable(after: .connect, supervisor))
        }
        #expect(!self.isUsable(after: .connect, supervisor))
    }

    @Test("last-resort use ends when the local failure threshold is reached")
    func ownThreshold() throws {
        let supervisor = try self.supervisor(backends: 1)
        defer { supervisor.stop() }
        self.markDown(0, failures: 2, supervisor)
        #expect(supervisor.backends[0].healthState?.state == .down && self.usable(supervisor) == [true])
        var history = HealthCheckHistory(state: .up, healthyThreshold: 1, unhealthyThreshold: 3)
        for _ in 1...3 { _ = history.record(isSuccess: false) }
        supervisor.applyCheckHistory(history, ofBackend: 0, reason: "status 503")
        supervisor.runPendingTasks()
        #expect(self.usable(supervisor) == [false])
    }
}
