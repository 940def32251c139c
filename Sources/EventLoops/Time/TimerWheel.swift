package import NIOCore

/// The timeouts of one event loop, with a resolution of 10 ms: setting one usually costs only a store, and never an allocation.
///
/// A hashed wheel with lazy entries (Varghese and Lauck, "Hashed and Hierarchical Timing Wheels", scheme 6): when an object's
/// deadline is postponed, it stays in its slot, and is moved when the slot's time comes. That is the case for nearly all timeouts
/// here: "60 s after the last byte" is set again with each message and almost never expires.
///
/// Only ever used on its event loop.
package final class TimerWheel {
    /// Nanoseconds of one tick.
    static var tickNanoseconds: UInt64 { 10_000_000 }
    /// The number of slots, a power of two; an object with a deadline beyond the horizon (10.2 s) is moved when its slot's time
    /// comes.
    static let slotCount: UInt64 = 1_024
    /// The minimum nanoseconds between wake-ups, which leaves the event loop time for its sockets.
    private static let minWakeUpGap: UInt64 = 1_000_000

    private let eventLoop: any EventLoop
    private let clock: LoopClock
    private var slots: [TimedObjectList]
    /// One bit for each slot, set if it is not empty, so that the next wake-up is found without visiting the slots.
    private var occupiedSlotBits: [UInt64]
    /// The last tick whose slot was processed.
    private var lastProcessedTick: UInt64
    /// The tick of the scheduled wake-up; `UInt64.max` when there is none.
    private var wakeTick: UInt64 = .max
    private var wakeUp: Scheduled<Void>?

    /// Creates an empty wheel that starts at `now`, or at the current time.
    package init(eventLoop: any EventLoop, clock: LoopClock = LoopClock(), now: UInt64? = nil) {
        self.eventLoop = eventLoop
        self.clock = clock
        self.slots = Array(repeating: TimedObjectList(), count: Int(Self.slotCount))
        self.occupiedSlotBits = Array(repeating: 0, count: Int(Self.slotCount / 64))
        self.lastProcessedTick = (now ?? clock.now) / Self.tickNanoseconds
    }

    /// Sets an object's only deadline, in place of the one it had.
    ///
    /// - Parameters:
    ///   - object: The object; it must be removed from the wheel before it is released.
    ///   - now: Nanoseconds of the monotonic clock.
    ///   - nanoseconds: How far away the deadline is; it fires at most two ticks later, never earlier.
    package func setDeadline(_ object: TimedObject, now: UInt64, after nanoseconds: UInt64) {
        let tick = (now &+ nanoseconds) / Self.tickNanoseconds &+ 1
        object.deadlineTick = tick
        if object.linkedTick > tick { self.moveToEarlierSlot(object) }
    }

    /// Moves an object to the slot of its new deadline, which is earlier than that of its present slot.
    func moveToEarlierSlot(_ object: TimedObject) {
        self.unlink(object)
        self.link(object)
        if object.linkedTick < self.wakeTick { self.scheduleWakeUp(at: object.linkedTick) }
    }

    /// Cancels an object's deadline.
    ///
    /// The object is unlinked lazily, when the wheel reaches its slot.
    package func clearDeadline(_ object: TimedObject) {
        object.deadlineTick = .max
    }

    /// Removes an object from the wheel; must be called before the object is released.
    package func remove(_ object: TimedObject) {
        object.deadlineTick = .max
        self.unlink(object)
    }

    /// Cancels the wheel's scheduled wake-up when the event loop shuts down.
    package func stop() {
        self.wakeUp?.cancel()
        self.wakeUp = nil
        self.wakeTick = .max
    }

    /// Processes all slots up to `now`: calls objects whose deadline has passed, and moves the others to later slots.
    func advance(now: UInt64) {
        let nowTick = now / Self.tickNanoseconds
        guard nowTick > self.lastProcessedTick else { return }
        // After a long stall, visit each slot once rather than once per tick.
        var tick = max(self.lastProcessedTick &+ 1, nowTick > Self.slotCount ? nowTick &- Self.slotCount &+ 1 : 0)
        while tick <= nowTick {
            // Deadlines set by callbacks go into later slots, at most one revolution ahead, so this pass never mixes
            // them with deadlines of another revolution.
            self.lastProcessedTick = tick
            let slot = Int(tick % Self.slotCount)
            if self.isOccupied(slot) { self.expire(slot: slot, nowTick: nowTick, now: now) }
            tick &+= 1
        }
    }

    private func expire(slot: Int, nowTick: UInt64, now: UInt64) {
        // Detach the slot's list first, since deadlines that callbacks add to this slot are due a full revolution
        // later.
        self.expiringObjects = self.slots[slot]
        self.expiringSlot = slot
        self.slots[slot] = TimedObjectList()
        self.setOccupied(slot, false)
        while let object = self.expiringObjects.popFirst() {
            if object.deadlineTick <= nowTick {
                object.deadlineTick = .max
                object.deadlineReached(now: now)
            } else if object.deadlineTick != .max {
                self.link(object)
            }
        }
        self.expiringSlot = -1
    }

    /// The objects still to be processed in the expiring slot.
    ///
    /// Callbacks may remove objects from this list.
    private var expiringObjects = TimedObjectList()
    private var expiringSlot = -1

    private func link(_ object: TimedObject) {
        let horizon = self.lastProcessedTick &+ Self.slotCount &- 1
        let tick = max(min(object.deadlineTick, horizon), self.lastProcessedTick &+ 1)
        let slot = Int(tick % Self.slotCount)
        self.slots[slot].append(object, tick: tick)
        self.setOccupied(slot, true)
    }

    private func unlink(_ object: TimedObject) {
        guard object.linkedTick != .max else { return }
        let slot = Int(object.linkedTick % Self.slotCount)
        if slot == self.expiringSlot, object.linkedTick <= self.lastProcessedTick {
            self.expiringObjects.remove(object)
        } else {
            self.slots[slot].remove(object)
            if self.slots[slot].isEmpty { self.setOccupied(slot, false) }
        }
    }

    private func isOccupied(_ slot: Int) -> Bool {
        self.occupiedSlotBits[slot >> 6] & (1 << UInt64(slot & 63)) != 0
    }

    private func setOccupied(_ slot: Int, _ value: Bool) {
        let bit: UInt64 = 1 << UInt64(slot & 63)
        if value { self.occupiedSlotBits[slot >> 6] |= bit } else { self.occupiedSlotBits[slot >> 6] &= ~bit }
    }

    private func scheduleWakeUp(at tick: UInt64, notBefore earliest: UInt64 = 0) {
        self.wakeUp?.cancel()
        self.wakeTick = tick
        let deadline = NIODeadline.uptimeNanoseconds(max(tick &* Self.tickNanoseconds, earliest))
        let wheel = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.wakeUp = self.eventLoop.scheduleTask(deadline: deadline) {
            wheel.value.wake()
        }
    }

    private func wake() {
        self.wakeUp = nil
        // Suppress wake-ups for deadlines set by callbacks. The next one is scheduled after all slots are processed.
        self.wakeTick = 0
        self.advance(now: self.clock.now)
        self.wakeTick = .max
        // The event loop polls sockets only when no task is due, so back-to-back wake-ups would starve them.
        if let next = self.nextOccupiedTick() {
            self.scheduleWakeUp(at: next, notBefore: self.clock.now &+ Self.minWakeUpGap)
        }
    }

    /// The first tick after the last processed one whose slot is not empty.
    private func nextOccupiedTick() -> UInt64? {
        var tick = self.lastProcessedTick &+ 1
        let end = self.lastProcessedTick &+ Self.slotCount
        while tick <= end {
            let slot = Int(tick % Self.slotCount)
            let word = self.occupiedSlotBits[slot >> 6] >> UInt64(slot & 63)
            if word != 0 { return tick &+ UInt64(word.trailingZeroBitCount) }
            tick &+= UInt64(64 - (slot & 63))
        }
        return nil
    }
}
