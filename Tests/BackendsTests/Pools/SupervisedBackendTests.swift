import ApusConfiguration
import Base
import Gossip
import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends
@testable import Routing

@Suite("Backend state", .sockets)
struct SupervisedBackendTests {
    private static let keys = "health_check: {path: /health, interval: 1h}, passive_health: {max_ejected_percent: 100}"
    private static let drain = BackendOverride(
        subject: .init(pool: "main", backend: "127.0.0.1:3", property: .drain),
        value: 1,
        time: HybridTime(milliseconds: 1),
        originNodeName: "own"
    )

    private static let list = (1...4).map { Sample.backend("127.0.0.1:\($0)", .ip("127.0.0.1", port: $0)) }

    /// Four backends: one is down, one is ejected, one is drained, one is up.
    private func supervisor() throws -> PoolSupervisor {
        let supervisor = try Sample.supervisor(
            #"backends: ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"], \#(Self.keys)"#
        )
        supervisor.start()
        for (index, isSuccess) in [false, true, true, true].enumerated() {
            var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
            _ = history.record(isSuccess: isSuccess)
            supervisor.applyCheckHistory(history, ofBackend: index, reason: "status 503")
        }
        supervisor.failureThresholdReached(
            backend: supervisor.backends[1].sharedState,
            lastFailure: .connection(.connectionRefused)
        )
        supervisor.runPendingTasks()
        let none = BackendOverrides()
        supervisor.apply([none, none, BackendOverrides(drain: Self.drain), none])
        return supervisor
    }

    /// The backends have the opposite order, and one that is new stands after the first.
    private func expectKept(_ supervisor: PoolSupervisor) {
        #expect(supervisor.backends.map(\.state) == [.up, .unchecked, .draining, .ejected, .down])
        #expect(supervisor.backends.map(\.checkCounts.ejections) == [0, 0, 0, 1, 0])
        let causes = supervisor.backends.map { $0.downCauses.primaryCause?.message }
        #expect(causes[4] == "status 503" && causes[3]?.contains("consecutive failures") == true)
        #expect(causes.prefix(3) == [nil, nil, nil])
        #expect(supervisor.backends.map { $0.joinedAt != nil } == [false, true, false, false, false])
    }

    @Test("survives a reload")
    func reload() throws {
        let before = try self.supervisor()
        defer { before.stop() }
        let list = [4, 9, 3, 2, 1].map { "\"127.0.0.1:\($0)\"" }.joined(separator: ", ")
        let after = try Sample.supervisor("backends: [\(list)], keepalive: 3, \(Self.keys)", previous: before)
        self.expectKept(after)
        // Each supervisor has separate checkers.
        #expect(before.backends.allSatisfy { $0.checker != nil } && after.backends.allSatisfy { $0.checker == nil })
    }

    @Test("survives a change of the backend list")
    func change() throws {
        let supervisor = try self.supervisor()
        defer { supervisor.stop() }
        let checkers = supervisor.backends.map { $0.checker.map { ObjectIdentifier($0) } }
        var list = Array(Self.list.reversed())
        list.insert(Sample.backend("new", .ip("127.0.0.1", port: 9)), at: 1)
        let none = BackendOverrides()
        supervisor.replaceBackends(with: list) { _ in [none, none, BackendOverrides(drain: Self.drain), none, none] }
        self.expectKept(supervisor)
        let kept = supervisor.backends.map { $0.checker.map { ObjectIdentifier($0) } }
        #expect([kept[4], kept[3], kept[2], kept[0]] == checkers)
        supervisor.replaceBackends(with: Array(list.prefix(3))) { _ in nil }
        #expect(supervisor.removedBackendCheckCounts.ejections == 1)
    }

    @Test("is reset by a different kind of check, but backends in use keep serving")
    func otherCheck() throws {
        let before = try self.supervisor()
        defer { before.stop() }
        let list = #"backends: ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"]"#
        let after = try Sample.supervisor("\(list), health_check: {type: tcp}", previous: before)
        #expect(after.backends.map { $0.healthState?.state } == [.unchecked, .unchecked, .unchecked, .up])
        #expect(after.backends[0].downCauses.primaryCause == nil)
    }
}
