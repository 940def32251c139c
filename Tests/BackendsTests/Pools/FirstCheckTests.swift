import Health
import NIOConcurrencyHelpers
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite("First health checks after startup", .sockets)
struct FirstCheckTests {
    /// The supervisor of a pool with two backends that others check, too.
    private func supervisor() throws -> PoolSupervisor {
        let supervisor = try Sample.supervisor(
            #"backends: ["127.0.0.1:1", "127.0.0.1:2"], health_check: {path: /health}"#
        )
        supervisor.healthCheckingMembers = ["a", "b", "c"]
        supervisor.start()
        return supervisor
    }

    @Test("other members' reports do not bring an undrained backend up")
    func recheck() throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        _ = supervisor.backends[0].healthState?.recheck()
        for (backend, member) in [(0, "a"), (0, "b"), (1, "a"), (1, "b")] {
            let isUp = BackendHealthConsensus.Observation(isUp: true, consecutiveResults: 9, age: .zero)
            _ = supervisor.receive(isUp, aboutBackend: backend, from: member)
        }
        supervisor.publishSnapshot()
        #expect(supervisor.backends.map(\.isUsable) == [false, true])
    }

    @Test("local results are awaited even if other members report the backends as up")
    func awaited() throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        func unchecked() -> Int {
            supervisor.publishSnapshot()
            return supervisor.sharedPool.uncheckedBackendCount.withLockedValue { $0 }
        }
        #expect(unchecked() == 2)
        for (backend, member) in [(0, "a"), (0, "b"), (1, "a"), (1, "b")] {
            let isUp = BackendHealthConsensus.Observation(isUp: true, consecutiveResults: 1, age: .zero)
            _ = supervisor.receive(isUp, aboutBackend: backend, from: member)
        }
        #expect(unchecked() == 2)
        #expect(supervisor.backends.map(\.isUsable) == [true, true])
        for (backend, isSuccess) in [true, false].enumerated() {
            var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
            _ = history.record(isSuccess: isSuccess)
            _ = supervisor.backends[backend].healthState?.recordCheck(history, now: supervisor.now())
            #expect(unchecked() == 1 - backend)
        }
        #expect(supervisor.backends.map(\.isUsable) == [true, false])
    }
}
