import ApusConfiguration
import Base
import Health
import NIOConcurrencyHelpers
import Synchronization
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct SharedPoolStateTests {
    /// The queue occupancy as counted by admitted requests.
    private final class Counts: Sendable {
        let inside = Atomic<Int>(0)
        let most = Atomic<Int>(0)
    }

    private func shared(limit: Int = 4, loops: Int = 3, maxConnections: Int? = nil) -> SharedPoolState {
        let backend = Sample.backend("a", .ip("127.0.0.1", port: 1), maxConnections: maxConnections)
        return SharedPoolState(configuration: Sample.pool([backend], queueLimit: limit), loops: loops)
    }

    @Test func the_queue_takes_as_many_as_its_limit() {
        let shared = self.shared(limit: 4)
        #expect(
            (0..<6).map { shared.tryEnterQueue(loopIndex: $0 % 3, rank: 1) } == [
                true, true, true, true, false, false,
            ]
        )
        #expect(shared.queuedRequestCount == 4)
        shared.leaveQueue(loop: 0, firstRank: .max)
        #expect(shared.queuedRequestCount == 3)
        #expect(shared.tryEnterQueue(loopIndex: 2, rank: 1))
        #expect(!shared.tryEnterQueue(loopIndex: 2, rank: 1))
    }

    @Test func failure_reports_do_not_deepen_the_stack() throws {
        let supervisor = try Sample.supervisor(#"backends: ["127.0.0.1:1"]"#)
        let (shared, backend, depth) = (self.shared(), supervisor.backendList.backends[0], StackDepth())
        shared.setFailureThresholdHandler { _, _ in depth.record() }
        for _ in 0..<200_000 { shared.failureThresholdReached(backend: backend, lastFailure: .timeout) }
        #expect(depth.count == 200_000 && depth.growth == 0)
    }

    @Test func a_zero_limit_rejects_all_requests() {
        let shared = self.shared(limit: 0)
        #expect(!shared.tryEnterQueue(loopIndex: 0, rank: 1))
        #expect(shared.queuedRequestCount == 0 && shared.loopWithFirstWaiter(preferring: 0) == nil)
    }

    @Test func a_rejected_request_is_not_tracked_on_any_loop() {
        let shared = self.shared(limit: 1)
        #expect(shared.tryEnterQueue(loopIndex: 1, rank: 1))
        for _ in 0..<5 { #expect(!shared.tryEnterQueue(loopIndex: 2, rank: 1)) }
        #expect(shared.loopWithFirstWaiter(preferring: 2) == 1)
        shared.leaveQueue(loop: 1, firstRank: .max)
        #expect(shared.loopWithFirstWaiter(preferring: 2) == nil)
    }

    @Test func the_loop_with_the_oldest_request_is_served_first() {
        let shared = self.shared(limit: 100)
        for (loop, time) in [(0, 30), (1, 20), (1, 50), (2, 20), (2, 10)] as [(Int, UInt64)] {
            _ = shared.tryEnterQueue(loopIndex: loop, rank: time)
        }
        for local in 0..<3 { #expect(shared.loopWithFirstWaiter(preferring: local) == 2) }
        shared.leaveQueue(loop: 2, firstRank: 20)
        // On a tie the local loop wins, which avoids a hop, and otherwise the first.
        #expect(shared.loopWithFirstWaiter(preferring: 2) == 2)
        #expect(shared.loopWithFirstWaiter(preferring: 1) == 1)
        #expect(shared.loopWithFirstWaiter(preferring: 0) == 1)
        shared.leaveQueue(loop: 2, firstRank: .max)
        shared.leaveQueue(loop: 1, firstRank: 50)
        #expect(shared.loopWithFirstWaiter(preferring: 2) == 0)
    }

    @Test func an_unusable_slot_is_offered_to_each_loop_once() {
        let shared = self.shared(limit: 100, loops: 5)
        for (loop, time) in [(0, 30), (1, 20), (3, 20), (4, 40)] as [(Int, UInt64)] {
            _ = shared.tryEnterQueue(loopIndex: loop, rank: time)
        }
        // Starting from a loop without waiters, loops are ordered by their oldest request.
        let order = sequence(first: 2) { shared.nextLoopWithWaiters(after: $0) }
        #expect(order.prefix(9).map { $0 } == [2, 1, 3, 0, 4])
    }

    @Test func waiters_are_detected_after_a_release() {
        let shared = self.shared()
        #expect(!shared.hasWaitersAfterSlotRelease())
        _ = shared.tryEnterQueue(loopIndex: 0, rank: 1)
        #expect(shared.hasWaitersAfterSlotRelease())
        shared.leaveQueue(loop: 0, firstRank: .max)
        #expect(!shared.hasWaitersAfterSlotRelease())
    }

    @Test func the_limit_holds_under_concurrency() async {
        let shared = self.shared(limit: 10, loops: 4)
        let counts = Counts()
        await withTaskGroup(of: Void.self) { group in
            for loop in 0..<4 {
                group.addTask {
                    for _ in 0..<5_000 where shared.tryEnterQueue(loopIndex: loop, rank: 1) {
                        let inside = counts.inside.wrappingAdd(1, ordering: .sequentiallyConsistent).newValue
                        counts.most.max(inside, ordering: .relaxed)
                        counts.inside.wrappingSubtract(1, ordering: .sequentiallyConsistent)
                        shared.leaveQueue(loop: loop, firstRank: .max)
                    }
                }
            }
        }
        #expect((1...10).contains(counts.most.load(ordering: .relaxed)))
        #expect(shared.queuedRequestCount == 0 && shared.loopWithFirstWaiter(preferring: 0) == nil)
    }

    @Test func only_a_limit_on_connections_makes_requests_wait() {
        #expect(!self.shared().backendList.hasConnectionLimits)
        #expect(self.shared(maxConnections: 3).backendList.hasConnectionLimits)
    }

    @Test func backends_with_a_check_begin_unchecked() {
        var pool = Sample.pool([Sample.backend("a", .ip("127.0.0.1", port: 1))])
        #expect(SharedPoolState(configuration: pool, loops: 1).backendStates.withLockedValue { $0 } == [.up])
        pool.healthCheck = .defaults
        #expect(SharedPoolState(configuration: pool, loops: 1).backendStates.withLockedValue { $0 } == [.unchecked])
    }
}
