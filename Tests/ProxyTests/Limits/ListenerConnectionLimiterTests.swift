import Synchronization
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct ListenerConnectionLimiterTests {
    /// Counts notifications of a free slot.
    private final class CallCounter: Sendable {
        let count = Atomic<Int>(0)
        var now: Int { self.count.load(ordering: .relaxed) }
        func increment() { self.count.wrappingAdd(1, ordering: .relaxed) }
    }

    @Test func waiter_is_notified_once_when_a_slot_is_freed() {
        let slots = ListenerConnectionLimiter(limit: 1)
        let calls = CallCounter()
        #expect(slots.hasLimit && slots.remainingConnections == 1)
        slots.acquire()
        slots.whenAvailable { calls.increment() }
        #expect(slots.remainingConnections == 0 && calls.now == 0)
        slots.release()
        #expect(calls.now == 1)
        slots.acquire()
        slots.release()
        #expect(calls.now == 1)
    }

    @Test func waiter_is_notified_immediately_if_a_slot_is_free() {
        let slots = ListenerConnectionLimiter(limit: 1)
        let calls = CallCounter()
        slots.whenAvailable { calls.increment() }
        #expect(calls.now == 1)
    }

    @Test func raising_the_limit_frees_slots_and_removing_it_stops_counting() {
        let slots = ListenerConnectionLimiter(limit: 1)
        let calls = CallCounter()
        for _ in 0..<3 { slots.acquire() }
        #expect(slots.remainingConnections == 0)
        slots.whenAvailable { calls.increment() }
        slots.setLimit(nil)
        #expect(calls.now == 1 && !slots.hasLimit && slots.remainingConnections > 1_000)
    }
}
