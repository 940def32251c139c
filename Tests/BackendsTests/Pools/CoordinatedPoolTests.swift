import Balancing
import Base
import ClusterLimits
import Gossip
import Logging
import NIOEmbedded
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ClientLimits
@testable import Health
@testable import Routing

/// How a pool uses members' load reports across membership and configuration changes.
@Suite(.sockets) struct CoordinatedPoolTests {
    private func supervisor(_ backends: String, _ keys: String, previous: PoolSupervisor? = nil) throws
        -> PoolSupervisor
    {
        try Sample.supervisor("algorithm: least_connections, backends: [\(backends)], \(keys)", previous: previous)
    }

    /// Returns the first member's cluster bridge with this one pool.
    private func bridge(of supervisor: PoolSupervisor, among members: [ClusterView.Member]) -> DataPlaneClusterBridge {
        let bridge = DataPlaneClusterBridge(
            gossipInterval: .milliseconds(100),
            rateLimitBuckets: TokenBucketTable(setCount: 16),
            logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
        )
        bridge.setPools(ListPatch(all: [supervisor]))
        bridge.apply(ClusterView(localIdentity: members[0].identity, members: members, overrides: []))
        return bridge
    }

    private func members(_ names: String...) throws -> [ClusterView.Member] {
        let address = try #require(PeerAddress(bytes: [127, 0, 0, 1], port: 1))
        return names.map { name in
            ClusterView.Member(
                identity: MemberIdentity(name: name, epoch: 1),
                state: .alive,
                address: address,
                metadata: MemberMetadata(host: "host", isReady: true),
                isTCPOnly: false
            )
        }
    }

    /// Adds draining members, which take no share, until there are too many for exact limits.
    private func crowded(_ members: [ClusterView.Member]) -> [ClusterView.Member] {
        members
            + (0..<LimitTiming.maxMembers).map { index in
                var member = members[0]
                (member.identity.name, member.metadata.isDraining) = ("draining-\(index)", true)
                return member
            }
    }

    private func sendReport(_ supervisor: PoolSupervisor, _ counts: [Int], from member: String) {
        let counts = counts.enumerated().map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
        }
        supervisor.receive(.init(counts: counts, picksPerSecond: 100), from: member, at: supervisor.now())
    }

    private func picks(_ supervisor: PoolSupervisor, _ count: Int) -> [Int] {
        var random = FastRandomGenerator(seed: 3)
        var counts = supervisor.backendList.backends.map { _ in 0 }
        for _ in 0..<count {
            if case .backend(let index) = supervisor.snapshot.selectionTable.acquire(key: 0, random: &random) {
                counts[index] += 1
            }
        }
        return counts
    }

    @Test func the_last_member_uses_its_local_counts() throws {
        let backends = #"{address: "127.0.0.1:1", weight: 1}, {address: "127.0.0.1:2", weight: 4}"#
        let supervisor = try self.supervisor(backends, "keepalive: 1")
        supervisor.apply(try self.members("own", "b"))
        self.sendReport(supervisor, [0, 0], from: "b")
        _ = supervisor.refreshTrafficShares(at: supervisor.now())
        #expect(supervisor.loadCoordinator?.loadEstimator.usesClusterWideLoad == true)
        supervisor.removeMemberReports(MemberIdentity(name: "b", epoch: 1).name)
        supervisor.apply(try self.members("own"))
        // Shares are no longer refreshed, and stale ones would send everything to the heavy backend.
        #expect(self.picks(supervisor, 100) == [20, 80])
    }

    @Test func an_idle_pool_is_sampled_rarely_but_still_reported() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1", "127.0.0.1:2""#, "keepalive: 1")
        var pools = PoolLoadTable()
        pools.updatePools(ListPatch(all: [supervisor]))
        var time = supervisor.now()
        /// Returns how often the pool is sampled in this many gossip intervals.
        func reads(in intervals: Int) -> Int {
            (0..<intervals).count { _ in
                time += .milliseconds(100)
                defer { pools.sampleDuePools([supervisor], at: time) }
                return pools.isSampleDue(0, at: time)
            }
        }
        #expect(reads(in: 100) == 100 && !pools.isIdle(poolAt: 0))
        #expect(
            reads(in: 100) < 10 && pools.isIdle(poolAt: 0) && pools.backendInFlightCounts.map(\.inFlight) == [0, 0]
        )
        supervisor.publishSnapshot()
        #expect(reads(in: 100) == 100)
        // The next sample finds unannounced traffic and keeps the pool active.
        _ = reads(in: 10)
        _ = self.picks(supervisor, 2)
        #expect(pools.isIdle(poolAt: 0) && reads(in: 20) > 0 && pools.backendInFlightCounts.map(\.inFlight) == [1, 1])
        #expect(reads(in: 200) == 200)
    }

    @Test func an_ingress_pool_is_coordinated_only_while_it_has_traffic() throws {
        let keys = #"algorithm: least_connections, backends: ["127.0.0.1:1", "127.0.0.1:2"]"#
        let supervisor = try Sample.supervisor(keys, origin: "ingress shop/web")
        var (pools, time) = (PoolLoadTable(), supervisor.now())
        pools.updatePools(ListPatch(all: [supervisor]))
        func isShared(after seconds: Int) -> Bool {
            for _ in 0..<10 * seconds {
                time += .milliseconds(100)
                pools.sampleDuePools([supervisor], at: time)
            }
            #expect(
                pools.backendInFlightCounts.isEmpty == (supervisor.snapshot.selectionTable.targetTrafficShares == nil)
            )
            return !pools.backendInFlightCounts.isEmpty
        }
        #expect(!isShared(after: 1))
        for _ in 0..<2 {
            let load = supervisor.backendList.backends[0].load
            load.incrementInFlight()
            #expect(isShared(after: 30))
            load.recordCompletion(nanoseconds: 1)
            #expect(isShared(after: 5) && !isShared(after: 30))
            // A request that starts and finishes between two samples.
            load.incrementInFlight()
            load.recordCompletion(nanoseconds: 1)
            supervisor.sharedPool.idleFlag.markActive()
            #expect(isShared(after: 1) && !isShared(after: 30))
            self.sendReport(supervisor, [1, 0], from: "b")
            #expect(isShared(after: 30))
            self.sendReport(supervisor, [0, 0], from: "b")
            #expect(!isShared(after: 30))
        }
    }

    @Test func report_offsets_stay_correct_when_backend_lists_change() throws {
        let all = try [#""127.0.0.1:1""#, #""127.0.0.1:2", "127.0.0.1:3""#].map {
            try self.supervisor($0, "keepalive: 1")
        }
        var pools = PoolLoadTable()
        pools.updatePools(ListPatch(all: all))
        func counts() -> [UInt32] {
            pools.sampleDuePools(all, at: all[0].now())
            #expect(
                pools.backendInFlightCounts.map(\.key) == all.flatMap(\.backendList.gossipIDs)
                    && pools.poolRequestRates.count == 2
            )
            return pools.backendInFlightCounts.map(\.inFlight)
        }
        #expect(counts() == [0, 0, 0])
        _ = self.picks(all[1], 4)
        #expect(counts() == [0, 2, 2])
        all[0].replaceBackends(with: ["a", "b"].map { Sample.backend($0, .ip("127.0.0.1", port: 4)) }) { _ in nil }
        _ = self.picks(all[1], 2)
        #expect(counts() == [0, 0, 3, 3])
    }

    @Test func an_idle_pool_tracks_the_load_of_other_members() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1""#, "keepalive: 1")
        let members = try self.members("own", "b")
        let bridge = self.bridge(of: supervisor, among: members)
        var time = supervisor.now()
        for inFlight in [5, 0] {
            // Simulate packet loss for this period.
            for _ in 0..<20 {
                time += .seconds(1)
                _ = bridge.makeLoadReport(at: time)
            }
            #expect(supervisor.sharedPool.idleFlag.isIdle == (inFlight == 5))
            var report = LoadReport(inFlight: 0)
            report.backendCounts = [.init(key: supervisor.backendList.gossipIDs[0], inFlight: UInt32(inFlight))]
            bridge.receive(report, from: members[1].identity, at: time)
            #expect(supervisor.remoteInFlightCount(ofBackend: 0) == inFlight)
        }
    }

    @Test func checks_continue_when_all_members_drain() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1""#, "health_check: {interval: 1s}")
        var members = try self.members("own", "b")
        members[0].metadata.isDraining = true
        supervisor.apply(members)
        #expect(supervisor.healthCheckingMembers == ["b"])
        supervisor.apply([members[0]])
        #expect(supervisor.healthCheckingMembers == ["own"])
    }

    @Test func a_member_without_the_pool_has_no_load_there() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1""#, "max_connections: 100")
        // Only approximate limits depend on load reports.
        let members = try self.crowded(self.members("own", "b"))
        let bridge = self.bridge(of: supervisor, among: members)
        let slots = try #require(supervisor.sharedPool.requestSlots)
        func free() -> Int {
            let taken = (0..<200).prefix { _ in slots.tryAcquire() }.count
            for _ in 0..<taken { slots.release() }
            return taken
        }
        _ = supervisor.makeLoadReport(at: .seconds(1))
        bridge.receive(LoadReport(inFlight: 7), from: members[1].identity, at: .seconds(1))
        #expect(free() == 50)
        bridge.receive(LoadReport(inFlight: 7), from: members[1].identity, at: .seconds(4))
        for _ in 0..<40 { _ = slots.tryAcquire() }
        for second in 4...5 { _ = supervisor.makeLoadReport(at: .seconds(second)) }
        // The node's current slots plus half of the rest.
        #expect(free() == 30)
    }

    @Test func remote_in_flight_counts_survive_a_reload() throws {
        let one = #""127.0.0.1:1", "127.0.0.1:2""#
        let before = try self.supervisor(one, "max_connections: 100")
        before.apply(try self.members("own", "b"))
        self.sendReport(before, [9, 40], from: "b")
        _ = before.makeLoadReport(at: before.now())
        // The first backend is removed and another is added.
        let after = try self.supervisor(#""127.0.0.1:2", "127.0.0.1:3""#, "max_connections: 101", previous: before)
        after.apply(try self.members("own", "b"))
        after.copyLoadReports(from: before)
        #expect(after.remoteInFlightCount(ofBackend: 0) == 40)
        #expect(after.remoteInFlightCount(ofBackend: 1) == 0)
        let slots = try #require(after.sharedPool.requestSlots)
        // Half of what is left.
        #expect((0..<200).prefix { _ in slots.tryAcquire() }.count == 31)
    }

    private func poolOfIngress(_ keys: String = "", previous: PoolSupervisor? = nil) throws -> PoolSupervisor {
        let keys = "algorithm: least_connections, backends: ['127.0.0.1:1', '127.0.0.1:2'], \(keys)"
        return try Sample.supervisor(keys, origin: "ingress shop/a", previous: previous)
    }

    @Test func a_pool_of_an_ingress_reports_nothing_until_its_first_request() throws {
        let supervisor = try self.poolOfIngress()
        let bridge = self.bridge(of: supervisor, among: try self.members("own", "other"))
        supervisor.receive(.init(counts: []), from: "other", at: supervisor.now())
        #expect(bridge.makeLoadReport(at: supervisor.now()).backendCounts.isEmpty && supervisor.loadCoordinator == nil)
        _ = self.picks(supervisor, 3)
        #expect(bridge.makeLoadReport(at: supervisor.now()).inFlight == 3)
        // The other member's last report counts at once, and a reload does not make the pool an unused one again.
        #expect(supervisor.loadCoordinator?.loadEstimator.usesClusterWideLoad == true)
        #expect(try self.poolOfIngress("keepalive: 1", previous: supervisor).loadCoordinator != nil)
    }

    @Test func an_ingress_pool_uses_remote_load_from_the_first_report() throws {
        let supervisor = try self.poolOfIngress()
        supervisor.apply(try self.members("own", "other"))
        self.sendReport(supervisor, [50, 0], from: "other")
        _ = supervisor.refreshTrafficShares(at: supervisor.now())
        #expect(self.picks(supervisor, 5) == [0, 5])
        #expect(try self.poolOfIngress("max_connections: 5").loadCoordinator != nil)
    }

    @Test("a refresh rotates the members' ranks")
    func ranksRotate() throws {
        let supervisor = try self.supervisor(
            (1...32).map { "'127.0.0.1:\($0)'" }.joined(separator: ", "),
            "keepalive: 1"
        )
        _ = self.bridge(of: supervisor, among: try self.members("own", "a", "b"))
        let before = try #require(supervisor.loadCoordinator?.loadEstimator.tieBreakRanks)
        _ = supervisor.refreshTrafficShares(at: supervisor.now())
        #expect(supervisor.loadCoordinator?.loadEstimator.tieBreakRanks != before)
    }

    @Test func failures_on_one_node_lower_the_weight_on_another() throws {
        let pools = try (0..<2).map { _ in try self.supervisor(#""127.0.0.1:1", "127.0.0.1:2""#, "keepalive: 1") }
        let members = try self.members("own", "b")
        let bridges = pools.map { self.bridge(of: $0, among: members) }
        bridges[0].configureTransport(on: EmbeddedEventLoop()) { message, _ in
            if let decoded = DataPlanePeerMessage(payload: message.payload) {
                bridges[1].receive(decoded, from: members[1].identity)
            }
        }
        var (bad, good, batch) = (BackendObservation(), BackendObservation(), LoopObservations())
        for _ in 0..<100 {
            bad.record(.status(500), waited: nil, isAimed: false)
            good.recordResponse(status: 200, isComplete: true, time: 1_000_000, isAimed: false)
        }
        batch.backends = Array(zip(pools[0].backendList.backends, [bad, good]))
        bridges[0].record(batch)
        pools[0].advanceTime(by: .milliseconds(1))
        _ = pools[1].weigher?.update(under: .init(), now: pools[1].now())
        pools[1].publishSnapshot()
        #expect(1...3 ~= self.picks(pools[1], 102)[0])
    }

    @Test func a_changed_check_result_is_announced() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1""#, "health_check: {type: tcp}")
        let bridge = self.bridge(of: supervisor, among: try self.members("own"))
        var announcements = 0
        bridge.onHealthReportsChanged = { announcements += 1 }
        _ = supervisor.updateHealthState(ofBackend: 0) {
            $0.setCheckerCandidates(to: ["own"], excludingFaulty: [], now: $1)
        }
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
        _ = history.record(isSuccess: true)
        for _ in 0..<2 { supervisor.applyCheckHistory(history, ofBackend: 0, reason: "") }
        withExtendedLifetime(bridge) { #expect(announcements == 1) }
    }

    @Test func a_renamed_backend_keeps_its_requests() throws {
        let old = try self.supervisor(#"{name: a, address: "192.0.2.1:1", max_connections: 2}"#, "keepalive: 1")
        #expect(self.picks(old, 1) == [1])
        let new = try self.supervisor(
            #"{name: b, address: "192.0.2.1:1", max_connections: 2}"#,
            "keepalive: 1",
            previous: old
        )
        #expect(self.picks(new, 5) == [1])
    }

    @Test func count_updates_announce_changes_and_ignore_reordering() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1", "127.0.0.1:2""#, "keepalive: 1")
        let members = try self.members("own", "b")
        let (bridge, loop) = (self.bridge(of: supervisor, among: members), EmbeddedEventLoop())
        var sent: [DataPlanePeerMessage] = []
        bridge.configureTransport(on: loop) { message, _ in sent.append(message) }
        bridge.receive(bridge.makeLoadReport(at: supervisor.now()), from: members[1].identity, at: supervisor.now())
        for _ in 0..<2 {
            supervisor.backendList.backends[1].load.connectionQuota.forceAcquire()
            supervisor.sharedPool.inFlightChangeSignal.raise()
            loop.run()
        }
        #expect(sent.count == 2)
        for message in sent.reversed() {
            bridge.receive(try #require(DataPlanePeerMessage(payload: message.payload)), from: members[1].identity)
        }
        #expect(supervisor.remoteInFlightCount(ofBackend: 1) == 2)
    }

    @Test func limits_are_approximate_among_too_many_members() throws {
        let supervisor = try self.supervisor(#""127.0.0.1:1""#, "max_connections: 10")
        let members = try self.crowded(self.members("own", "b"))
        let bridge = self.bridge(of: supervisor, among: members)
        #expect(bridge.approximateLimitReason(ofPool: supervisor.sharedPool.settings.name) == "too_many_members")
        #expect(
            supervisor.sharedPool.connectionQuota?.admits(rank: 0) == true
                && supervisor.sharedPool.requestSlots?.capacity == 5
        )
    }
}
