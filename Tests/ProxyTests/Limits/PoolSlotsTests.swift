import Balancing
import Logging
import NIOEmbedded
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import Proxy

/// The pool-wide `max_connections` limit.
@Suite(.sockets) struct PoolSlotsTests {
    /// Counts how often queued requests are woken.
    private final class Offers {
        var count = 0
    }

    /// Outlives the pools.
    private let worker = Sample.worker()

    private func supervisor(_ keys: String, previous: PoolSupervisor? = nil, offers: Offers = Offers()) throws
        -> PoolSupervisor
    {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools:
              main: {backends: ["127.0.0.1:1", "127.0.0.1:2"], \(keys)}
            """
        let pool = try Configuration.load(yaml: yaml, file: "test.yaml", checkRegex: { _ in nil }).pools[0]
        return PoolSupervisor(
            sharedPool: SharedPoolState(
                configuration: pool,
                loops: 1,
                isClustered: true,
                previous: previous?.sharedPool
            ),
            dependencies: PoolSupervisorDependencies(nodeName: "own", zone: nil, isClustered: true),
            eventLoop: EmbeddedEventLoop(),
            logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }),
            seed: 1,
            previous: previous,
            loopCallbacks: .init(publishSnapshot: { _ in }, wakeQueuedRequests: { offers.count += 1 })
        )
    }

    private func loopPool(_ supervisor: PoolSupervisor) -> PerLoopPoolState {
        PerLoopPoolState(worker: self.worker, shared: supervisor.sharedPool, snapshot: supervisor.snapshot)
    }

    /// Describes a pick: the backend's index, or why there is none.
    private func text(_ pick: borrowing AdmissionResult) -> String {
        switch pick {
        case .lease(let lease): "\(lease.backend.indexInPool ?? -1)"
        case .wait(let reason): "\(reason)"
        case .rejected: "rejected"
        }
    }

    /// Picks a backend and describes the result.
    private func pickResult(_ pool: PerLoopPoolState, tried: TriedBackends = TriedBackends()) -> String {
        self.text(pool.admission.admit(.request, BackendPickContext(triedBackends: tried), now: 0))
    }

    /// Picks for a client that is pinned to a backend, and describes the result.
    private func pickResult(
        _ pool: PerLoopPoolState,
        at backend: PerLoopBackendState,
        tried: TriedBackends = TriedBackends()
    ) -> String {
        self.text(pool.admission.admit(.request, BackendPickContext(triedBackends: tried), pinned: backend, now: 0))
    }

    private func report(_ supervisor: PoolSupervisor, _ inFlight: Int, from member: String) {
        supervisor.receive(.init(counts: [.init(backendIndex: 1, inFlight: inFlight)]), from: member, at: .zero)
    }

    @Test func backend_state_is_created_lazily_without_losing_counts() throws {
        func install(_ supervisor: PoolSupervisor) -> PerLoopPoolState {
            let snapshots = [ObjectIdentifier(supervisor.sharedPool): supervisor.snapshot]
            self.worker.applyPoolChanges(ListPatch(all: [supervisor.sharedPool]), snapshots: snapshots)
            return self.worker.pools[0]
        }
        let before = try self.supervisor("max_connections: 3")
        let pool = install(before)
        pool.applySnapshot(before.snapshot)
        let next = install(try self.supervisor("max_connections: 4", previous: before))
        #expect(pool.backendsIfCreated.isEmpty && next.backendsIfCreated.isEmpty)
        // A request that began before the reload.
        pool.backends[1].counts.requests += 1
        #expect(next.backendsIfCreated.map(\.counts.requests) == [0, 1])
    }

    @Test func the_pool_is_full_before_its_backends_are() throws {
        let supervisor = try self.supervisor("max_connections: 3")
        let pool = self.loopPool(supervisor)
        #expect(supervisor.backendList.hasConnectionLimits)
        let first = pool.backends[0]
        let pick = pool.admission.admit(.request, BackendPickContext(), now: 0)
        let second = pool.admission.admit(.request, BackendPickContext(), now: 0)
        let third = pool.admission.admit(.request, BackendPickContext(), now: 0)
        let texts = [self.text(pick), self.text(second), self.text(third)]
        #expect(!texts.contains("capacity"))
        #expect(self.pickResult(pool) == "capacity")
        #expect(self.pickResult(pool, at: first) == "capacity")
        _ = consume pick
        #expect(self.pickResult(pool, at: first) == "0")
        withExtendedLifetime(second) {}
        withExtendedLifetime(third) {}
    }

    @Test func failed_pick_holds_no_slot() throws {
        let supervisor = try self.supervisor("max_connections: 3")
        let pool = self.loopPool(supervisor)
        var tried = TriedBackends()
        for backend in pool.backends { tried.insert(backend) }
        #expect(self.pickResult(pool, tried: tried) == "recovery")
        #expect(self.pickResult(pool, at: pool.backends[1], tried: tried) == "recovery")
        #expect(supervisor.sharedPool.requestSlots?.count == 0)
    }

    @Test func limit_accounts_for_other_members_requests() throws {
        let offers = Offers()
        let supervisor = try self.supervisor("max_connections: 10", offers: offers)
        let slots = try #require(supervisor.sharedPool.requestSlots)
        func free() -> Int {
            let taken = (0..<20).prefix { _ in slots.tryAcquire() }.count
            for _ in 0..<taken { slots.release() }
            return taken
        }
        supervisor.healthCheckingMembers = ["own", "b"]
        self.report(supervisor, 7, from: "b")
        // Half of what is left, rounded up.
        #expect(free() == 2)
        self.report(supervisor, 10, from: "b")
        #expect(free() == 0)
        // Requests that waited for a larger share learn that the pool is full.
        #expect(offers.count == 1)
        supervisor.removeMemberReports("b")
        #expect(offers.count == 2)
        // A member that has not reported is assumed to use its share.
        #expect(free() == 5)
        supervisor.healthCheckingMembers = ["own"]
        supervisor.recordInFlightCountSentToPeers()
        #expect(free() == 10)
    }

    @Test func in_flight_requests_still_count_after_a_reload() throws {
        let before = try self.supervisor("max_connections: 2")
        let old = self.loopPool(before)
        let pick = old.admission.admit(.request, BackendPickContext(), now: 0)
        let found = self.text(pick)
        #expect(found != "capacity")
        let after = try self.supervisor("max_connections: 1, keepalive: 0", previous: before)
        let new = self.loopPool(after)
        #expect(self.pickResult(new) == "capacity")
        _ = consume pick
        #expect(self.pickResult(new) != "capacity")
    }
}
