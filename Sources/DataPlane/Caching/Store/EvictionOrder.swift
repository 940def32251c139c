/// Chooses what to evict by S3-FIFO (Yang et al., SOSP 2023), weighted by bytes.
///
/// New slots pass through a small queue, and only those that are used again enter the main queue. A crawler therefore
/// displaces no popular page.
struct EvictionOrder {
    private struct Queue {
        private(set) var oldest: CacheSlot?
        private var newest: CacheSlot?
        var weight: Int = 0

        mutating func append(_ slot: CacheSlot) {
            slot.older = self.newest
            if let newest = self.newest { newest.newer = slot } else { self.oldest = slot }
            self.newest = slot
            self.weight += slot.queuedWeight
        }

        mutating func remove(_ slot: CacheSlot) {
            let (older, newer): (CacheSlot?, CacheSlot?) = (slot.older.take(), slot.newer.take())
            if let older { older.newer = newer } else { self.oldest = newer }
            if let newer { newer.older = older } else { self.newest = older }
            self.weight -= slot.queuedWeight
        }
    }

    /// The most slots that one eviction passes over, which bounds its time on an event loop.
    private static let maxSpared: Int = 4_096

    private var small: Queue = Queue()
    private var main: Queue = Queue()
    /// The hashes of keys that recently left the small queue unused, in two generations.
    private var ghosts: (current: Set<Int32>, previous: Set<Int32>) = ([], [])
    private(set) var count: Int = 0

    mutating func insert(_ slot: CacheSlot) {
        let ghost: Int32 = Int32(truncatingIfNeeded: slot.key.digest)
        slot.isInMainQueue = self.ghosts.current.contains(ghost) || self.ghosts.previous.contains(ghost)
        self.append(slot)
    }

    /// Updates the weight of a slot with new content, which keeps its place.
    mutating func reweigh(_ slot: CacheSlot) {
        let change: Int = slot.weight - slot.queuedWeight
        slot.queuedWeight += change
        if slot.isInMainQueue { self.main.weight += change } else { self.small.weight += change }
    }

    mutating func remove(_ slot: CacheSlot) {
        if slot.isInMainQueue { self.main.remove(slot) } else { self.small.remove(slot) }
        self.count -= 1
    }

    /// Returns the slot to evict, which the caller must remove; nil if there are none.
    ///
    /// Bodies that are being sent, which hold `sendingBytes`, are skipped, since their eviction would free nothing.
    mutating func nextVictim(sendingBytes: Int) -> CacheSlot? {
        var spared: Int = 0
        // From this slot to its end, the main queue has only bodies that are being sent.
        var firstSkipped: CacheSlot?
        while true {
            let main: CacheSlot? = self.main.oldest === firstSkipped ? nil : self.main.oldest
            let prefersSmall: Bool = self.small.weight * 9 >= self.main.weight - sendingBytes
            guard let slot = prefersSmall ? self.small.oldest ?? main : main ?? self.small.oldest else { return nil }
            if slot.entry?.response.body.charge.hasSenders == true {
                firstSkipped = firstSkipped ?? slot
            } else if spared < Self.maxSpared, slot.spendUse() {
                (spared, firstSkipped) = (spared + 1, nil)
            } else {
                if !slot.isInMainQueue { self.addGhost(of: slot) }
                return slot
            }
            self.remove(slot)
            slot.isInMainQueue = true
            self.append(slot)
        }
    }

    private mutating func append(_ slot: CacheSlot) {
        if slot.isInMainQueue { self.main.append(slot) } else { self.small.append(slot) }
        self.count += 1
    }

    private mutating func addGhost(of slot: CacheSlot) {
        if self.ghosts.current.count > self.count / 2 { self.ghosts = ([], self.ghosts.current) }
        self.ghosts.current.insert(Int32(truncatingIfNeeded: slot.key.digest))
    }
}
