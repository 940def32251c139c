package import NIOCore

/// A timer wheel for one event loop's timeouts, with a resolution of 10 ms; setting a timeout never allocates.
///
/// It is a hashed wheel (Varghese and Lauck, "Hashed and Hierarchical Timing Wheels", scheme 6). Postponing a deadline
/// only stores the new time, and the entry moves when the wheel reaches its old slot. This suits idle timeouts, which
/// are reset with each message and rarely expire.
///
/// Confined to its event loop.
package final class TimerWheel {
    /// The duration of one tick in nanoseconds.
    static var tickNanoseconds: UInt64 { 10_000_000 }
    /// The number of slots in the wheel, a power of two.
    ///
    /// A deadline more than one revolution (10.2 s) away is reinserted when the wheel reaches its slot.
    static let slotCount: UInt64 = 1_024
    /// The minimum nanoseconds between wake-ups, which leaves the event loop time for its sockets.
    private static let minWakeUpGapNanoseconds: UInt64 = 1_000_000

    private let eventLoop: any EventLoop
    private let clock: LoopClock
    private var slots: [TimerWheelEntryList]
    /// One bit for each slot, set if it is not empty, so that the next wake-up is found without visiting the slots.
    private var occupiedSlotBits: [UInt64]
    /// The last tick whose slot was processed.
    private var lastProcessedTick: UInt64
    /// The tick of the scheduled wake-up; `UInt64.max` when there is none.
    private var nextWakeUpTick: UInt64 = .max
    private var wakeUp: Scheduled<Void>?

    /// Creates an empty wheel that starts at `now`, or at the current time.
    package init(eventLoop: any EventLoop, clock: LoopClock = LoopClock(), now: UInt64? = nil) {
        self.eventLoop = eventLoop
        self.clock = clock
        self.slots = Array(repeating: TimerWheelEntryList(), count: Int(Self.slotCount))
        self.occupiedSlotBits = Array(repeating: 0, count: Int(Self.slotCount / 64))
        self.lastProcessedTick = (now ?? clock.now) / Self.tickNanoseconds
    }

    /// Sets an object's only deadline, in place of the one it had.
    ///
    /// - Parameters:
    ///   - entry: The object; it must be removed from the wheel before it is released.
    ///   - now: Nanoseconds of the monotonic clock.
    ///   - nanoseconds: How far away the deadline is; it fires at most two ticks later, never earlier.
    package func setDeadline(_ entry: TimerWheelEntry, now: UInt64, after nanoseconds: UInt64) {
        let tick = (now &+ nanoseconds) / Self.tickNanoseconds &+ 1
        entry.deadlineTick = tick
        if entry.wheelSlotTick > tick { self.moveToEarlierSlot(entry) }
    }

    /// Moves an object to the slot of its new deadline, which is earlier than that of its present slot.
    func moveToEarlierSlot(_ entry: TimerWheelEntry) {
        self.unlink(entry)
        self.link(entry)
        if entry.wheelSlotTick < self.nextWakeUpTick { self.scheduleWakeUp(atTick: entry.wheelSlotTick) }
    }

    /// Cancels an object's deadline.
    ///
    /// The object is unlinked lazily, when the wheel reaches its slot.
    package func clearDeadline(_ entry: TimerWheelEntry) {
        entry.deadlineTick = .max
    }

    /// Removes an object from the wheel; must be called before the object is released.
    package func remove(_ entry: TimerWheelEntry) {
        entry.deadlineTick = .max
        self.unlink(entry)
    }

    /// Cancels the wheel's scheduled wake-up when the event loop shuts down.
    package func stop() {
        self.wakeUp?.cancel()
        self.wakeUp = nil
        self.nextWakeUpTick = .max
    }

    /// Processes all slots up to `now`: calls objects whose deadline has passed, and moves the others to later slots.
    func advance(now: UInt64) {
        let nowTick = now / Self.tickNanoseconds
        guard nowTick > self.lastProcessedTick else { return }
        // After a long stall, visit each slot once rather than once per tick.
        var tick = max(self.lastProcessedTick &+ 1, nowTick > Self.slotCount ? nowTick &- Self.slotCount &+ 1 : 0)
        while tick <= nowTick {
            // Advance the tick before running callbacks, so that the deadlines they set go into later slots, at most
            // one revolution ahead.
            self.lastProcessedTick = tick
            let slot = Int(tick % Self.slotCount)
            if self.isOccupied(slot) { self.expire(slot: slot, nowTick: nowTick, now: now) }
            tick &+= 1
        }
    }

    private func expire(slot: Int, nowTick: UInt64, now: UInt64) {
        // Detach the slot's list first, since deadlines that callbacks add to this slot are due a full revolution
        // later.
        self.expiringEntries = self.slots[slot]
        self.expiringSlot = slot
        self.slots[slot] = TimerWheelEntryList()
        self.setOccupied(slot, false)
        while let object = self.expiringEntries.popFirst() {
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
    private var expiringEntries = TimerWheelEntryList()
    private var expiringSlot = -1

    private func link(_ entry: TimerWheelEntry) {
        let horizon = self.lastProcessedTick &+ Self.slotCount &- 1
        let tick = max(min(entry.deadlineTick, horizon), self.lastProcessedTick &+ 1)
        let slot = Int(tick % Self.slotCount)
        self.slots[slot].append(entry, tick: tick)
        self.setOccupied(slot, true)
    }

    private func unlink(_ entry: TimerWheelEntry) {
        guard entry.wheelSlotTick != .max else { return }
        let slot = Int(entry.wheelSlotTick % Self.slotCount)
        if slot == self.expiringSlot, entry.wheelSlotTick <= self.lastProcessedTick {
            self.expiringEntries.remove(entry)
        } else {
            self.slots[slot].remove(entry)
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

    private func scheduleWakeUp(atTick tick: UInt64, notBefore earliestNanoseconds: UInt64 = 0) {
        self.wakeUp?.cancel()
        self.nextWakeUpTick = tick
        let deadline = NIODeadline.uptimeNanoseconds(max(tick &* Self.tickNanoseconds, earliestNanoseconds))
        let wheel = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.wakeUp = self.eventLoop.scheduleTask(deadline: deadline) {
            wheel.value.wake()
        }
    }

    private func wake() {
        self.wakeUp = nil
        // Suppress wake-ups for deadlines set by callbacks. The next one is scheduled after all slots are processed.
        self.nextWakeUpTick = 0
        self.advance(now: self.clock.now)
        self.nextWakeUpTick = .max
        // Leave a gap before the timer wheel's next wake-up. The event loop polls sockets only when no task is due, so
        // they would otherwise starve.
        if let next = self.nextOccupiedTick() {
            self.scheduleWakeUp(atTick: next, notBefore: self.clock.now &+ Self.minWakeUpGapNanoseconds)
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
