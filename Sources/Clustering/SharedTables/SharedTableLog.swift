/// The values of one shard of a ``SharedTable`` in write order, so that recent changes are found without a scan.
struct SharedTableLog {
    struct Slot {
        let key: SharedTableKey
        let sequenceNumber: UInt64
        /// Nil once the key has been removed or written again.
        var value: SharedTableValue?
    }

    private var slots: [Slot] = []
    private var positions: [SharedTableKey: Int32] = [:]

    var count: Int { positions.count }

    subscript(key: SharedTableKey) -> Slot? { positions[key].map { slots[Int($0)] } }

    /// Stores a key's value; `sequenceNumber` must exceed all earlier ones.
    mutating func append(_ value: SharedTableValue, at key: SharedTableKey, sequenceNumber: UInt64) {
        if let old = positions.updateValue(Int32(slots.count), forKey: key) { slots[Int(old)].value = nil }
        slots.append(Slot(key: key, sequenceNumber: sequenceNumber, value: value))
        compactIfSparse()
    }

    mutating func remove(_ key: SharedTableKey) -> SharedTableValue? {
        positions.removeValue(forKey: key).flatMap { slots[Int($0)].value.take() }
    }

    /// Visits the keys written after a sequence number, oldest first, while `body` returns true.
    func scan(after sequenceNumber: UInt64 = 0, _ body: (SharedTableKey, SharedTableValue, UInt64) -> Bool) {
        var (low, high): (Int, Int) = (0, slots.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if slots[middle].sequenceNumber > sequenceNumber { high = middle } else { low = middle + 1 }
        }
        for slot in slots[low...] {
            if let value = slot.value, !body(slot.key, value, slot.sequenceNumber) { return }
        }
    }

    /// Drops the empty slots once they make up a fifth of the log.
    mutating func compactIfSparse() {
        guard slots.count > count + count / 4 + 8 else { return }
        var next: Int32 = 0
        let moved: [Int32] = slots.map { slot in
            defer { if slot.value != nil { next += 1 } }
            return next
        }
        slots.removeAll { $0.value == nil }
        var index: Dictionary<SharedTableKey, Int32>.Index = positions.startIndex
        while index != positions.endIndex {
            positions.values[index] = moved[Int(positions.values[index])]
            positions.formIndex(after: &index)
        }
    }
}
