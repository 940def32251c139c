import Gossip
import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite("Pools whose backends drain themselves", .sockets)
struct SelfDrainedPoolTests {
    private func supervisor(_ keys: String = "", path: String = "/", previous: PoolSupervisor? = nil) throws
        -> PoolSupervisor
    {
        let supervisor = try Sample.supervisor(
            "backends: ['127.0.0.1:1', '127.0.0.1:2', '127.0.0.1:3'], sticky: {cookie: {}, drain_deadline: 1h}, "
                + "drain_deadline: 1h, drain_tunnels: true, health_check: {path: \(path), drain_statuses: 404}, \(keys)",
            previous: previous
        )
        supervisor.start()
        return supervisor
    }

    /// Applies one check result to each of the first backends.
    private func respond(_ statuses: [Int], in supervisor: PoolSupervisor) {
        for (index, status) in statuses.enumerated() {
            var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
            _ = status == 404 ? history.record(drainStatus: status) : history.record(isSuccess: status == 200)
            supervisor.applyCheckHistory(history, ofBackend: index, reason: "status \(status)")
        }
        supervisor.publishSnapshot()
    }

    /// Lets a member report that the first backend is past its deadlines.
    private func reportOldDrain(in supervisor: PoolSupervisor) {
        _ = supervisor.receive(
            .init(isUp: true, consecutiveResults: 3, age: .zero, drainingFor: .seconds(7_200)),
            aboutBackend: 0,
            from: "one"
        )
        supervisor.publishSnapshot()
    }

    private func drainFirst(at milliseconds: UInt64, in supervisor: PoolSupervisor) {
        let drain = BackendOverride(
            subject: .init(pool: "main", backend: "127.0.0.1:1", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: milliseconds),
            originNodeName: "own"
        )
        supervisor.apply([BackendOverrides(drain: drain), BackendOverrides(), BackendOverrides()])
    }

    private static let pools: [(String, [Int], [Bool])] = [
        ("", [404, 404, 200], [false, false, true]), ("", [404, 404, 500], [true, true, false]),
        ("", [404, 404], [false, false, false]), ("strict_health: true", [404, 404, 404], [false, false, false]),
        ("panic_threshold: 50", [404, 200, 200], [false, true, true]),
        ("panic_threshold: 50", [404, 404, 200], [true, true, true]),
    ]

    @Test(arguments: pools) func they_serve_only_as_a_last_resort(keys: String, statuses: [Int], usable: [Bool]) throws
    {
        let supervisor = try supervisor(keys)
        defer { supervisor.stop() }
        respond(statuses, in: supervisor)
        #expect(supervisor.snapshot.isUsableByBackend == usable)
    }

    @Test func the_last_resort_never_overrules_an_operator() throws {
        let supervisor = try supervisor()
        defer { supervisor.stop() }
        respond([404, 404, 404], in: supervisor)
        drainFirst(at: 1, in: supervisor)
        #expect(supervisor.snapshot.isUsableByBackend == [false, true, true])
    }

    @Test func deadlines_pause_during_the_last_resort_and_restart() throws {
        let supervisor = try supervisor()
        defer { supervisor.stop() }
        respond([404, 404, 200], in: supervisor)
        reportOldDrain(in: supervisor)
        #expect(supervisor.backends.map(\.keepsStickySessions) == [false, true, false])
        #expect(supervisor.snapshot.shouldCloseTCPStreamsByBackend == [true, false, false])
        respond([404, 404, 404], in: supervisor)
        #expect(supervisor.backends[0].tunnelDeadline(of: supervisor.sharedPool.configuration) == nil)
        respond([404, 404, 200], in: supervisor)
        reportOldDrain(in: supervisor)
        #expect(supervisor.backends.map(\.keepsStickySessions) == [true, true, false])
        #expect(supervisor.snapshot.shouldCloseTCPStreamsByBackend == [false, false, false])
    }

    @Test(arguments: [false, true]) func the_earlier_deadline_applies(isOperatorFirst: Bool) throws {
        let supervisor = try supervisor()
        defer { supervisor.stop() }
        respond([404, 200, 200], in: supervisor)
        if !isOperatorFirst { reportOldDrain(in: supervisor) }
        drainFirst(at: isOperatorFirst ? 1 : 1 << 44, in: supervisor)
        #expect(supervisor.snapshot.shouldCloseTCPStreamsByBackend == [true, false, false])
    }

    @Test(arguments: ["/", "/other"]) func a_reload_keeps_the_drain_and_its_age(path: String) throws {
        let before = try supervisor()
        defer { before.stop() }
        respond([404, 200, 200], in: before)
        let after = try supervisor(path: path, previous: before)
        defer { after.stop() }
        #expect(after.backends.map(\.state) == [.draining, .up, .up])
        #expect(after.backends[0].selfDrain == before.backends[0].selfDrain)
    }

    @Test func drain_statuses_need_no_checks_on_every_node() throws {
        let supervisor = try supervisor()
        defer { supervisor.stop() }
        supervisor.healthCheckingMembers = ["one", "two", "three"]
        supervisor.assignHealthChecks()
        _ = supervisor.receive(.init(isUp: true, consecutiveResults: 3, age: .zero), aboutBackend: 0, from: "one")
        respond([200], in: supervisor)
        #expect(supervisor.backends[0].healthState?.isCheckingLocally == false)
    }
}
