import Synchronization
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct NonBlockingSemaphoreTests {
    /// The most slots that were taken at a time.
    private final class Peak: Sendable {
        let value = Atomic<Int>(0)
    }

    @Test func slots_can_be_acquired_up_to_the_limit() {
        let slots = NonBlockingSemaphore(limit: 2)
        #expect([slots.tryAcquire(), slots.tryAcquire(), slots.tryAcquire()] == [true, true, false])
        #expect(slots.count == 2 && !slots.hasFreeSlot)
        slots.release()
        #expect(slots.hasFreeSlot && slots.tryAcquire() && !slots.tryAcquire())
    }

    @Test func lowering_the_limit_keeps_acquired_slots() {
        let slots = NonBlockingSemaphore()
        for _ in 0..<5 { #expect(slots.tryAcquire()) }
        #expect(!slots.setLimit(3))
        #expect(slots.count == 5 && !slots.tryAcquire())
        for _ in 0..<2 { slots.release() }
        #expect(!slots.tryAcquire())
        slots.release()
        #expect(slots.tryAcquire())
        #expect(slots.setLimit(nil))
        #expect(slots.tryAcquire())
    }

    @Test func the_limit_holds_under_concurrency() async {
        let slots = NonBlockingSemaphore(limit: 3)
        let most = Peak()
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    for _ in 0..<5_000 where slots.tryAcquire() {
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
