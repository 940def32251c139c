import Balancing

/// One event loop's queue of requests and streams waiting for a backend.
///
/// Higher priorities come first. Age counts from arrival, so a retried request goes ahead of newer ones.
///
/// Each priority has an intrusive list, which never allocates. Removal is O(1), as is insertion except for retries.
/// Forward links own the members; backward links are unowned, since members are removed before they are deallocated.
final class PoolWaitQueue {
    private struct List {
        var oldest: (any PoolWaiter)?
        unowned(unsafe) var newest: (any PoolWaiter)?
    }

    private var lists: (high: List, normal: List, low: List) = (List(), List(), List())
    var isNewestFirst: Bool = false

    private subscript(priority: QueuePriority) -> List {
        get {
            switch priority {
            case .high: self.lists.high
            case .normal: self.lists.normal
            case .low: self.lists.low
            }
        }
        set {
            switch priority {
            case .high: self.lists.high = newValue
            case .normal: self.lists.normal = newValue
            case .low: self.lists.low = newValue
            }
        }
    }

    /// The waiter to serve next.
    var first: (any PoolWaiter)? { self.first(of: .high) ?? self.first(below: .high) }
    var last: (any PoolWaiter)? { self.last(of: .low) ?? self.last(of: .normal) ?? self.last(of: .high) }
    /// The rank of the first waiter, or `UInt64.max` if there is none.
    var firstRank: UInt64 { self.first.map { self.rank(of: $0) } ?? .max }

    /// The priority below which waiters must leave free slots to this queue.
    ///
    /// Retries do not count, since they may be unable to use the backend that is free.
    var blockingPriority: QueuePriority {
        var candidate: (any PoolWaiter)? = self.first
        while let waiter = candidate, !waiter.triedBackends.isEmpty { candidate = self.next(after: waiter) }
        return candidate?.priority ?? .low
    }

    func first(of priority: QueuePriority) -> (any PoolWaiter)? {
        self.isNewestFirst ? self[priority].newest : self[priority].oldest
    }

    private func last(of priority: QueuePriority) -> (any PoolWaiter)? {
        self.isNewestFirst ? self[priority].oldest : self[priority].newest
    }

    private func first(below priority: QueuePriority) -> (any PoolWaiter)? {
        QueuePriority(rawValue: priority.rawValue + 1).flatMap { self.first(of: $0) ?? self.first(below: $0) }
    }

    func next(after waiter: any PoolWaiter) -> (any PoolWaiter)? {
        (self.isNewestFirst ? waiter.previousWaiter : waiter.nextWaiter) ?? self.first(below: waiter.priority)
    }

    func rank(_ priority: QueuePriority, arrivedAt time: UInt64) -> UInt64 {
        QueueRank.nanoseconds(priority, arrivedAt: time, isNewestFirst: self.isNewestFirst)
    }

    func rank(of waiter: any PoolWaiter) -> UInt64 { self.rank(waiter.priority, arrivedAt: waiter.arrivalTime) }

    /// Inserts a waiter, which must not be queued yet, in arrival order.
    func insert(_ waiter: any PoolWaiter) {
        waiter.isQueued = true
        var before = self[waiter.priority].newest
        while let last = before, last.arrivalTime > waiter.arrivalTime { before = last.previousWaiter }
        let after = before.map(\.nextWaiter) ?? self[waiter.priority].oldest
        waiter.previousWaiter = before
        waiter.nextWaiter = after
        if let before { before.nextWaiter = waiter } else { self[waiter.priority].oldest = waiter }
        if let after { after.previousWaiter = waiter } else { self[waiter.priority].newest = waiter }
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
        if let before { before.nextWaiter = after } else { self[waiter.priority].oldest = after }
        if let after { after.previousWaiter = before } else { self[waiter.priority].newest = before }
        return true
    }
}
