/// One event loop's queue of requests and streams waiting for a backend, oldest first.
///
/// Age counts from arrival, so a retried request goes ahead of newer ones.
///
/// The list is intrusive and never allocates. Removal is O(1), as is insertion except for retries. Forward links own
/// the members; backward links are unowned, since members are removed before they are deallocated.
final class PoolWaitQueue {
    private(set) var first: (any PoolWaiter)?
    private(set) unowned(unsafe) var last: (any PoolWaiter)?

    /// The arrival time of the oldest waiter in monotonic nanoseconds, or `UInt64.max` if there is none.
    var oldestArrivalTime: UInt64 { self.first?.arrivalTime ?? .max }

    /// Inserts a waiter, which must not be queued yet, in arrival order.
    func insert(_ waiter: any PoolWaiter) {
        waiter.isQueued = true
        var before = self.last
        while let last = before, last.arrivalTime > waiter.arrivalTime { before = last.previousWaiter }
        let after = before.map(\.nextWaiter) ?? self.first
        waiter.previousWaiter = before
        waiter.nextWaiter = after
        if let before { before.nextWaiter = waiter } else { self.first = waiter }
        if let after { after.previousWaiter = waiter } else { self.last = waiter }
    }

    /// Removes a waiter from the queue.
    ///
    /// Returns false if it was not queued.
    func remove(_ waiter: any PoolWaiter) -> Bool {
        guard waiter.isQueued else { return false }
        waiter.isQueued = false
        let before = waiter.previousWaiter
        let after = waiter.nextWaiter
        waiter.previousWaiter = nil
        waiter.nextWaiter = nil
        if let before { before.nextWaiter = after } else { self.first = after }
        if let after { after.previousWaiter = before } else { self.last = before }
        return true
    }
}
