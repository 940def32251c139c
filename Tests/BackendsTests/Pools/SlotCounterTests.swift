import Synchronization
import Testing

@testable import Backends

@Suite struct SlotCounterTests {
    /// The most slots that were taken at a time.
    private final class Peak: Sendable {
        let value = Atomic<Int>(0)
    }

    @Test func slots_can_be_acquired_up_to_the_limit() {
        let slots = SlotCounter(limit: 2)
        #expect([slots.acquire(), slots.acquire(), slots.acquire()] == [true, true, false])
        #expect(slots.count == 2 && !slots.hasFreeSlot)
        slots.release()
        #expect(slots.hasFreeSlot && slots.acquire() && !slots.acquire())
    }

    @Test func lowering_the_limit_keeps_acquired_slots() {
        let slots = SlotCounter()
        for _ in 0..<5 { #expect(slots.acquire()) }
        #expect(!slots.setLimit(3))
        #expect(slots.count == 5 && !slots.acquire())
        for _ in 0..<2 { slots.release() }
        #expect(!slots.acquire())
        slots.release()
        #expect(slots.acquire())
        #expect(slots.setLimit(nil))
        #expect(slots.acquire())
    }

    @Test func the_limit_holds_under_concurrency() async {
        let slots = SlotCounter(limit: 3)
        let most = Peak()
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    for _ in 0..<5_000 where slots.acquire() {
                        most.value.max(slots.count, ordering: .relaxed)
                        slots.release()
                    }
                }
            }
        }
        #expect((1...3).contains(most.value.load(ordering: .relaxed)))
        #expect(slots.count == 0)
    }
}
