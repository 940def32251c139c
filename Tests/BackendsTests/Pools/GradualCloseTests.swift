import Base
import Gossip
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite("The periods over which a drain closes a backend's connections", .sockets)
struct GradualCloseTests {
    private final class Closers {
        var tasks: [Task<Void, Never>] = []
        /// Each closer's kind, backend, and hours from now until its start and its deadline.
        var periods: [String] = []
    }

    private func supervisor(_ keys: String, _ closers: Closers) throws -> PoolSupervisor {
        func hours(_ time: Duration) -> Int { Int((time / .seconds(3_600)).rounded()) }
        let supervisor = try Sample.supervisor(
            "backends: [{name: a, address: '127.0.0.1:1'}, {name: b, address: '127.0.0.1:2'}], \(keys)",
            closeGradually: { kind, backend, period in
                closers.periods.append("\(kind) \(backend.name) \(hours(period.start))-\(hours(period.deadline))")
                closers.tasks.append(Task {})
                return closers.tasks.last
            }
        )
        supervisor.start()
        return supervisor
    }

    private func drainFirst(in supervisor: PoolSupervisor, hoursAgo: UInt64 = 0) {
        let drain = BackendOverride(
            subject: .init(pool: "main", backend: "a", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: WallClock.unixMilliseconds - hoursAgo * 3_600_000),
            originNodeName: "own"
        )
        supervisor.apply([BackendOverrides(drain: drain), BackendOverrides()])
    }

    private static let tunnels = "drain_deadline: 9h, drain_tunnels: true"
    private static let pools: [(String, [String])] = [
        ("keepalive: 1", []), ("drain_deadline: 0s", []), ("drain_deadline: 9h", ["tcpStream a 6-9"]),
        (tunnels, ["tcpStream a 6-9", "webSocket a 6-9"]),
        ("\(tunnels), sticky: {cookie: {}, drain_deadline: 5h}", ["tcpStream a 6-9", "webSocket a 6-9"]),
        ("\(tunnels), sticky: {cookie: {}, drain_deadline: 20h}", ["tcpStream a 6-9", "webSocket a 20-23"]),
        ("\(tunnels), single_active: true, health_check: {path: /}", []),
    ]

    @Test(arguments: pools) func a_drain_uses_its_last_third(keys: String, periods: [String]) throws {
        let closers = Closers()
        let supervisor = try supervisor(keys, closers)
        defer { supervisor.stop() }
        drainFirst(in: supervisor)
        supervisor.publishSnapshot()
        #expect(closers.periods == periods)
    }

    @Test(arguments: [false, true]) func only_an_undrain_restarts_the_deadline(isUndrained: Bool) throws {
        let closers = Closers()
        let supervisor = try supervisor("drain_deadline: 9h", closers)
        defer { supervisor.stop() }
        drainFirst(in: supervisor, hoursAgo: 2)
        supervisor.publishSnapshot()
        if isUndrained { supervisor.apply([BackendOverrides(), BackendOverrides()]) }
        drainFirst(in: supervisor)
        supervisor.publishSnapshot()
        #expect(closers.periods == ["tcpStream a 4-7"] + (isUndrained ? ["tcpStream a 6-9"] : []))
    }

    @Test(arguments: [false, true]) func an_undrain_or_a_stop_cancels_the_closers(isStopped: Bool) throws {
        let closers = Closers()
        let supervisor = try supervisor(Self.tunnels, closers)
        defer { supervisor.stop() }
        drainFirst(in: supervisor)
        supervisor.publishSnapshot()
        #expect(closers.tasks.map(\.isCancelled) == [false, false])
        if isStopped { supervisor.stop() } else { supervisor.apply([BackendOverrides(), BackendOverrides()]) }
        #expect(closers.tasks.map(\.isCancelled) == [true, true])
        #expect(supervisor.closers.isEmpty)
    }

    @Test func a_removed_backend_is_closed_gradually_too() throws {
        let closers = Closers()
        let supervisor = try supervisor(Self.tunnels, closers)
        defer { supervisor.stop() }
        supervisor.replaceBackends(with: [supervisor.backendList.configuredBackends[0]]) { _ in nil }
        #expect(closers.periods == ["tcpStream b 6-9", "webSocket b 6-9"])
    }
}
