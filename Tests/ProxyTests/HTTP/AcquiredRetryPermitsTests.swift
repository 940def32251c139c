import Backends
import TestTraits
import Testing

@testable import Proxy

@Suite("A request's retry slots", .sockets)
struct AcquiredRetryPermitsTests {
    @Test("every slot is released exactly once")
    func eachIsReleasedOnce() {
        let (oldPool, retries) = (NonBlockingSemaphore(limit: 1), NonBlockingSemaphore(limit: 1))
        var slots = AcquiredRetryPermits()
        let mayRetryInOldPool = slots.acquire(from: oldPool)
        let mayRetry = slots.acquire(from: retries)
        let mayRetryTwice = slots.acquire(from: retries)
        #expect([mayRetryInOldPool, mayRetry, mayRetryTwice] == [true, true, false])
        #expect(slots.contains(retries))

        slots.release(retries)
        #expect([oldPool.count, retries.count] == [1, 0])
        slots.release(retries)
        #expect(retries.count == 0)
        slots.releaseAll()
        #expect([oldPool.count, retries.count] == [0, 0])
    }
}
