import Backends
import Testing

@testable import Proxy

@Suite("A request's concurrency limit slots")
struct RequestSlotsTests {
    @Test("the retry slot is released first, and every slot exactly once")
    func eachIsReleasedOnce() {
        let (requests, retries) = (SlotCounter(limit: 1), SlotCounter(limit: 1))
        var admitted = RequestSlots()
        let isAdmitted = admitted.acquire(from: requests)
        var slots = RequestSlots()
        slots.add(admitted)
        let mayRetry = slots.acquire(from: retries)
        let mayRetryTwice = slots.acquire(from: retries)
        #expect([isAdmitted, mayRetry, mayRetryTwice] == [true, true, false])
        #expect(slots.contains(retries))

        slots.release(retries)
        #expect([requests.count, retries.count] == [1, 0])
        slots.release(retries)
        #expect(retries.count == 0)
        slots.releaseAll()
        #expect([requests.count, retries.count] == [0, 0])
    }
}
