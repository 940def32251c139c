import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite("Pools with and without strict_health", .sockets)
struct StrictPoolTests {
    private func supervisor(isStrict: Bool) throws -> PoolSupervisor {
        let backends = "backends: ['127.0.0.1:1', {address: '127.0.0.1:2', backup: true}]"
        let supervisor = try Sample.supervisor("\(backends), health_check: {path: /}, strict_health: \(isStrict)")
        supervisor.healthCheckingMembers = ["own"]
        return supervisor
    }

    private func check(_ backend: Int, passes: Bool, in supervisor: PoolSupervisor) {
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
        _ = history.record(isSuccess: passes)
        let now = supervisor.now()
        _ = supervisor.backends[backend].healthState?.recordCheck(history, now: now)
        supervisor.publishSnapshot()
    }

    @Test(arguments: [false, true]) func clients_wait_for_the_first_check_of_a_primary(isStrict: Bool) throws {
        let supervisor = try self.supervisor(isStrict: isStrict)
        supervisor.start()
        defer { supervisor.stop() }
        let hold: PoolSnapshot.Hold = isStrict ? .all : .tcp
        check(1, passes: true, in: supervisor)
        #expect(supervisor.snapshot.hold == hold)
        check(0, passes: false, in: supervisor)
        #expect(supervisor.snapshot.hold == nil)
        #expect(supervisor.snapshot.isUsableByBackend == [false, true])
    }

    @Test(arguments: [false, true]) func sessions_leave_the_last_backend_of_a_strict_pool(isStrict: Bool) throws {
        let supervisor = try self.supervisor(isStrict: isStrict)
        supervisor.start()
        defer { supervisor.stop() }
        for backend in 0...1 { check(backend, passes: false, in: supervisor) }
        #expect(supervisor.snapshot.failover(fromBackend: 0) == (isStrict ? .all : .none))
        #expect(supervisor.snapshot.shouldEndUDPSession(onBackend: 0, isBackendSilent: false) == isStrict)
    }

    @Test(arguments: [false, true]) func every_node_checks_a_strict_pool(isStrict: Bool) throws {
        let supervisor = try self.supervisor(isStrict: isStrict)
        supervisor.healthCheckingMembers = ["one", "two", "three"]
        supervisor.start()
        defer { supervisor.stop() }
        _ = supervisor.receive(.init(isUp: true, consecutiveResults: 3, age: .zero), aboutBackend: 0, from: "one")
        check(0, passes: true, in: supervisor)
        #expect(supervisor.backends[0].healthState?.isCheckingLocally == isStrict)
    }

    @Test(arguments: [false, true]) func a_strict_pool_ejects_nothing(isStrict: Bool) throws {
        #expect(try supervisor(isStrict: isStrict).backendList.canEjectBackends != isStrict)
    }
}
