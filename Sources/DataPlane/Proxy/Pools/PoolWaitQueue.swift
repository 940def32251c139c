import Balancing

/// One event loop's queue of requests and streams waiting for a backend.
///
/// Age counts from arrival, so a retried request goes ahead of newer ones.
///
/// The list is intrusive and never allocates. Removal is O(1), as is insertion except for retries. Forward links own
/// the members; backward links are unowned, since members are removed before they are deallocated.
final class PoolWaitQueue {
    private var oldest: (any PoolWaiter)?
    private unowned(unsafe) var newest: (any PoolWaiter)?
    var isNewestFirst: Bool = false

    /// The waiter to serve next.
    var first: (any PoolWaiter)? { self.isNewestFirst ? self.newest : self.oldest }
    var last: (any PoolWaiter)? { self.isNewestFirst ? self.oldest : self.newest }
    /// The rank of the first waiter, or `UInt64.max` if there is none.
    var firstRank: UInt64 { self.first.map { self.rank(arrivedAt: $0.arrivalTime) } ?? .max }

    func next(after waiter: any PoolWaiter) -> (any PoolWaiter)? {
        self.isNewestFirst ? waiter.previousWaiter : waiter.nextWaiter
    }

    func rank(arrivedAt time: UInt64) -> UInt64 {
        QueueRank.nanoseconds(arrivedAt: time, isNewestFirst: self.isNewestFirst)
    }

    /// Inserts a waiter, which must not be queued yet, in arrival order.
    func insert(_ waiter: any PoolWaiter) {
        waiter.isQueued = true
        var before = self.newest
        while let last = before, last.arrivalTime > waiter.arrivalTime { before = last.previousWaiter }
        let after = before.map(\.nextWaiter) ?? self.oldest
        waiter.previousWaiter = before
        waiter.nextWaiter = after
        if let before { before.nextWaiter = waiter } else { self.oldest = waiter }
        if let after { after.previousWaiter = waiter } else { self.newest = waiter }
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
        if let before { before.nextWaiter = after } else { self.oldest = after }
        if let after { after.previousWaiter = before } else { self.newest = before }
        return true
    }
}
