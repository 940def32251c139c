import Balancing
import Gossip
import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite("Why a backend gets no traffic", .sockets)
struct IdleReasonTests {
    private static let checked = "health_check: {path: /}"

    /// Creates a pool in zone `a` with one backend for each list of keys.
    private func pool(_ backends: String..., keys: String = "") throws -> PoolSupervisor {
        let list = backends.enumerated().map { "{address: '127.0.0.1:\($0 + 1)', \($1)}" }.joined(separator: ", ")
        return try Sample.supervisor("backends: [\(list)], \(keys)", zone: "a")
    }

    private func check(_ results: Bool?..., in supervisor: PoolSupervisor) {
        for case (let index, let passes?) in results.enumerated() {
            var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
            _ = history.record(isSuccess: passes)
            let now = supervisor.now()
            _ = supervisor.backends[index].healthState?.recordCheck(history, now: now)
        }
        supervisor.publishSnapshot()
    }

    private func start(_ supervisor: PoolSupervisor) {
        supervisor.healthCheckingMembers = ["own"]
        supervisor.start()
    }

    @Test func a_backup_is_idle_until_the_primaries_are_out() throws {
        let supervisor = try pool("", "weight: 0", "backup: true", "backup: 2", keys: Self.checked)
        start(supervisor)
        defer { supervisor.stop() }
        check(true, true, true, nil, in: supervisor)
        #expect(supervisor.idleReasons == [nil, .zeroWeight, .backup, .unchecked])
        check(false, true, true, true, in: supervisor)
        #expect(supervisor.idleReasons == [.down, .zeroWeight, nil, .backup])
    }

    @Test func a_drained_backend_is_idle() throws {
        let supervisor = try pool("", "")
        let drain = BackendOverride(
            subject: .init(pool: "main", backend: "127.0.0.1:1", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: 1),
            originNodeName: "own"
        )
        supervisor.apply([BackendOverrides(drain: drain), BackendOverrides()])
        supervisor.publishSnapshot()
        #expect(supervisor.idleReasons == [.drained, nil])
    }

    @Test func down_backends_are_not_idle_in_panic_mode() throws {
        let supervisor = try pool("", "", keys: "\(Self.checked), panic_threshold: 50")
        start(supervisor)
        defer { supervisor.stop() }
        check(false, false, in: supervisor)
        #expect(supervisor.backends.map(\.state) == [.down, .down] && supervisor.idleReasons == [nil, nil])
    }

    @Test func a_strict_pool_waits_for_the_check_of_its_primary() throws {
        let supervisor = try pool("", "backup: true", keys: "\(Self.checked), strict_health: true")
        start(supervisor)
        defer { supervisor.stop() }
        check(nil, true, in: supervisor)
        #expect(supervisor.idleReasons == [.unchecked, .awaitingChecks])
    }

    @Test func limits_count_the_requests_of_the_members_that_share_them() throws {
        let supervisor = try pool("max_connections: 2", "", keys: "max_connections: 3")
        supervisor.backends[0].sharedState.load.incrementInFlight()
        #expect(supervisor.idleReasons == [nil, nil])
        supervisor.inFlightCountsByMember["other"] = [1, 0]
        #expect(supervisor.idleReasons == [.full, nil])
        supervisor.inFlightCountsByMember["other"] = [1, 1]
        #expect(supervisor.idleReasons == [.full, .poolFull])
        supervisor.membersExcludedFromLimits = ["other"]
        #expect(supervisor.idleReasons == [nil, nil])
    }

    @Test func another_zone_is_idle_unless_it_has_a_share_or_takes_overflow() throws {
        let supervisor = try pool("zone: a, max_connections: 1", "zone: a, max_connections: 1", "zone: b")
        #expect(supervisor.idleReasons == [nil, nil, .otherZone])
        supervisor.inFlightCountsByMember["other"] = [1, 0, 0]
        #expect(supervisor.idleReasons == [.full, nil, .otherZone])
        supervisor.inFlightCountsByMember["other"] = [1, 1, 0]
        #expect(supervisor.idleReasons == [.full, .full, nil])
        supervisor.inFlightCountsByMember = [:]
        supervisor.zoneMap?.count(requests: 1, in: "b", now: .zero)
        #expect(supervisor.idleReasons == [nil, nil, nil])

        let halved = try pool("zone: a", "zone: a", "zone: b", keys: Self.checked)
        start(halved)
        defer { halved.stop() }
        check(true, false, true, in: halved)
        #expect(halved.idleReasons == [nil, .down, nil])
        #expect(try pool("zone: a", "zone: b", keys: "algorithm: ip_hash").idleReasons == [nil, nil])
    }
}
