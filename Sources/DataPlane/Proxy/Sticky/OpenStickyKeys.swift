import Base
import NIOCore

/// Renews the sticky keys of one event loop's open requests, tunnels, TCP streams and UDP sessions.
final class OpenStickyKeys {
    private struct Slot {
        let key: StickyKeyStore.Key
        /// The backend in use, which is stored if the key has no entry, as after the table was full.
        var placement: StickyKeyStore.Placement?
        var renewAt: UInt64 = 0
    }

    /// The node's store; set before the event loop starts.
    var store: StickyKeyStore = StickyKeyStore()
    /// Returns the time in Unix milliseconds.
    var clock: () -> UInt64 = { WallClock.unixMilliseconds }
    private let eventLoop: any EventLoop
    /// A timer runs as long as this is not empty.
    private var slots: [Slot?] = []
    private var freeSlots: [Int] = []

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// Keeps a key alive until the returned slot is closed.
    func open(_ key: StickyKeyStore.Key) -> Int {
        if let slot = self.freeSlots.popLast() {
            self.slots[slot] = Slot(key: key)
            return slot
        }
        if self.slots.isEmpty { self.scheduleRenewal() }
        self.slots.append(Slot(key: key))
        return self.slots.count - 1
    }

    func setPlacement(_ placement: StickyKeyStore.Placement, of slot: Int) { self.slots[slot]?.placement = placement }

    func close(_ slot: Int) {
        self.slots[slot] = nil
        self.freeSlots.append(slot)
    }

    private func scheduleRenewal() {
        self.eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) { self.renew() }
    }

    private func renew() {
        guard self.freeSlots.count < self.slots.count else {
            (self.slots, self.freeSlots) = ([], [])
            return
        }
        let now: UInt64 = self.clock()
        for index in self.slots.indices {
            guard var slot = self.slots[index], slot.renewAt <= now else { continue }
            if let found = self.store.find(slot.key, now: now) {
                (slot.placement, slot.renewAt) = (found.placement, found.renewAt)
            } else if let placement = slot.placement, !self.store.place(slot.key, placement, replacing: nil, now: now) {
                slot.renewAt = now + min(slot.key.ttl / 2, 30_000)
            }
            self.slots[index] = slot
        }
        self.scheduleRenewal()
    }
}
