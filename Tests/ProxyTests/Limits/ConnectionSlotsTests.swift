import Synchronization
import Testing

@testable import Proxy

@Suite struct ConnectionSlotsTests {
    /// Counts notifications of a free slot.
    private final class CallCounter: Sendable {
        let count = Atomic<Int>(0)
        var now: Int { self.count.load(ordering: .relaxed) }
        func tell() { self.count.wrappingAdd(1, ordering: .relaxed) }
    }

    @Test func whoever_waits_is_told_once_when_one_leaves() {
        let slots = ConnectionSlots(limit: 1)
        let told = CallCounter()
        #expect(slots.isLimited && slots.room == 1)
        slots.enter()
        slots.whenRoom { told.tell() }
        #expect(slots.room == 0 && told.now == 0)
        slots.leave()
        #expect(told.now == 1)
        slots.enter()
        slots.leave()
        #expect(told.now == 1)
    }

    @Test func there_may_be_room_already() {
        let slots = ConnectionSlots(limit: 1)
        let told = CallCounter()
        slots.whenRoom { told.tell() }
        #expect(told.now == 1)
    }

    @Test func a_higher_limit_makes_room_and_none_counts_nobody() {
        let slots = ConnectionSlots(limit: 1)
        let told = CallCounter()
        for _ in 0..<3 { slots.enter() }
        #expect(slots.room == 0)
        slots.whenRoom { told.tell() }
        slots.setLimit(nil)
        #expect(told.now == 1 && !slots.isLimited && slots.room > 1_000)
    }
}
