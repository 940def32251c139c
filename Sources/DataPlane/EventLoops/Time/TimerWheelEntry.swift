/// An object with one deadline in a ``TimerWheel``.
///
/// This is a base class so that the wheel's list links are stored in the object: setting a deadline allocates nothing,
/// and expiry costs one virtual call. It is `open` so that other modules can subclass it.
open class TimerWheelEntry {
    /// Tick at which ``deadlineReached(now:)`` is due; `UInt64.max` when no deadline is set.
    final var deadlineTick: UInt64 = .max
    /// The tick of the timer wheel slot that holds this object, or `UInt64.max` if it is not in the wheel.
    final fileprivate(set) var wheelSlotTick: UInt64 = .max
    fileprivate final unowned(unsafe) var previous: TimerWheelEntry?
    fileprivate final unowned(unsafe) var next: TimerWheelEntry?

    /// Creates an object with no deadline set.
    public init() {}

    /// Called once on the timer wheel's event loop when the deadline expires.
    ///
    /// The deadline has already been cleared.
    ///
    /// - Parameter now: The monotonic time in nanoseconds.
    open func deadlineReached(now: UInt64) {}
}

/// A non-owning doubly linked list of the entries in one timer wheel slot.
struct TimerWheelEntryList {
    fileprivate unowned(unsafe) var head: TimerWheelEntry?

    var isEmpty: Bool { self.head == nil }

    mutating func append(_ entry: TimerWheelEntry, tick: UInt64) {
        entry.wheelSlotTick = tick
        entry.previous = nil
        entry.next = self.head
        self.head?.previous = entry
        self.head = entry
    }

    mutating func remove(_ entry: TimerWheelEntry) {
        if let previous = entry.previous {
            previous.next = entry.next
        } else {
            self.head = entry.next
        }
        entry.next?.previous = entry.previous
        entry.previous = nil
        entry.next = nil
        entry.wheelSlotTick = .max
    }

    mutating func popFirst() -> TimerWheelEntry? {
        guard let first = self.head else { return nil }
        self.remove(first)
        return first
    }
}
