/// An object with one deadline in a ``TimerWheel``.
///
/// This is a base class so that the wheel's list links are stored in the object: setting a deadline allocates nothing,
/// and expiry costs one virtual call. It is `open` so that other modules can subclass it.
open class TimedObject {
    /// Tick at which ``deadlineReached(now:)`` is due; `UInt64.max` when no deadline is set.
    final var deadlineTick: UInt64 = .max
    /// The tick of the timer wheel slot that holds this object, or `UInt64.max` if it is not in the wheel.
    final fileprivate(set) var linkedTick: UInt64 = .max
    fileprivate final unowned(unsafe) var previous: TimedObject?
    fileprivate final unowned(unsafe) var next: TimedObject?

    /// An object without a deadline.
    public init() {}

    /// Called once on the wheel's event loop when the deadline has passed; no deadline is set any more then.
    ///
    /// - Parameter now: Nanoseconds of the monotonic clock.
    open func deadlineReached(now: UInt64) {}
}

/// A doubly linked list of the objects of one slot; it does not own them.
struct TimedObjectList {
    fileprivate unowned(unsafe) var head: TimedObject?

    var isEmpty: Bool { self.head == nil }

    mutating func append(_ object: TimedObject, tick: UInt64) {
        object.linkedTick = tick
        object.previous = nil
        object.next = self.head
        self.head?.previous = object
        self.head = object
    }

    mutating func remove(_ object: TimedObject) {
        if let previous = object.previous {
            previous.next = object.next
        } else {
            self.head = object.next
        }
        object.next?.previous = object.previous
        object.previous = nil
        object.next = nil
        object.linkedTick = .max
    }

    mutating func popFirst() -> TimedObject? {
        guard let first = self.head else { return nil }
        self.remove(first)
        return first
    }
}
