/// The new connections of one client that wait for a slot of its `client_limit`.
///
/// The queue is as long as the limit, so each connection of the client can have one successor.
package struct ClientSlotQueue: Sendable {
    /// A position in the queue.
    package final class Waiter: Sendable {
        let limit: Int
        let onSlot: @Sendable (ClientConnectionSlot) -> Void

        fileprivate init(limit: Int, onSlot: @escaping @Sendable (ClientConnectionSlot) -> Void) {
            (self.limit, self.onSlot) = (limit, onSlot)
        }
    }

    package let clientHash: UInt64
    let limit: Int
    let counts: ClientConnectionCounts

    /// Joins the queue; nil if it is full.
    ///
    /// `onSlot` is called at most once, on any thread, and possibly before this function returns.
    package func join(onSlot: @escaping @Sendable (ClientConnectionSlot) -> Void) -> Waiter? {
        let waiter: Waiter = Waiter(limit: self.limit, onSlot: onSlot)
        return self.counts.update(self.clientHash) { $0.enqueue(waiter, forClient: self.clientHash) } ? waiter : nil
    }

    /// Leaves the queue; false if the waiter has already been given a slot.
    package func leave(_ waiter: Waiter) -> Bool {
        self.counts.update(self.clientHash) { $0.dequeue(waiter, forClient: self.clientHash) }
    }
}
