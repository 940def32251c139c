import Balancing

/// A hash table from byte strings to integers.
///
/// Lookups hash in place without creating a `String`. All keys share one array, so an entry needs no allocation.
struct ByteStringTable: Sendable {
    private struct Entry: Sendable {
        let keyStart: UInt32
        let keyEnd: UInt32
        let value: Int
    }

    private struct Slot: Sendable {
        var hash: UInt32 = 0
        /// An index into `entries`; -1 for an empty slot.
        var entry: Int32 = -1
    }

    private var keyBytes: [UInt8] = []
    private var entries: [Entry] = []
    /// The hash table's slots, with linear probing.
    ///
    /// At most half of them are in use.
    private var slots: [Slot] = []

    init() {}

    /// Builds a table.
    ///
    /// For duplicate keys, the first wins.
    init(_ values: some Collection<(key: [UInt8], value: Int)>) {
        for (key, value) in values { key.withUnsafeBytes { _ = self.insertIfAbsent(value, forKey: $0) } }
    }

    var isEmpty: Bool { self.entries.isEmpty }
    var count: Int { self.entries.count }

    /// A lookup key with a precomputed hash, for reuse across several tables.
    struct Key {
        fileprivate let bytes: UnsafeRawBufferPointer
        fileprivate let hash: UInt32

        init(_ bytes: UnsafeRawBufferPointer) {
            self.bytes = bytes
            self.hash = UInt32(truncatingIfNeeded: XXH64.hash(bytes))
        }
    }

    /// The value for a key, if any.
    func value(of key: UnsafeRawBufferPointer) -> Int? {
        self.entries.isEmpty ? nil : self.value(of: Key(key))
    }

    /// The value for a prehashed key, if any.
    func value(of key: Key) -> Int? {
        guard !self.entries.isEmpty else { return nil }
        let mask = self.slots.count - 1
        var index = Int(key.hash) & mask
        while self.slots[index].entry >= 0 {
            if self.slots[index].hash == key.hash {
                let entry = self.entries[Int(self.slots[index].entry)]
                if self.keyBytes.isEqual(to: key.bytes, in: Int(entry.keyStart)..<Int(entry.keyEnd)) {
                    return entry.value
                }
            }
            index = (index + 1) & mask
        }
        return nil
    }

    /// The key at a position in the order of insertion.
    func key(at index: Int) -> ArraySlice<UInt8> {
        self.keyBytes[Int(self.entries[index].keyStart)..<Int(self.entries[index].keyEnd)]
    }

    /// Adds a key unless the table has it already, and returns the key's value in the table.
    mutating func insertIfAbsent(_ value: Int, forKey bytes: UnsafeRawBufferPointer) -> Int {
        let key = Key(bytes)
        if let existing = self.value(of: key) { return existing }
        if 2 * self.entries.count >= self.slots.count { self.growSlotTable() }
        self.insertSlot(Slot(hash: key.hash, entry: Int32(self.entries.count)))
        let start = self.keyBytes.count
        self.keyBytes.append(contentsOf: bytes)
        self.entries.append(Entry(keyStart: UInt32(start), keyEnd: UInt32(self.keyBytes.count), value: value))
        return value
    }

    private mutating func growSlotTable() {
        let previous = self.slots
        self.slots = [Slot](repeating: Slot(), count: max(2, 2 * previous.count))
        for slot in previous where slot.entry >= 0 { self.insertSlot(slot) }
    }

    private mutating func insertSlot(_ slot: Slot) {
        let mask = self.slots.count - 1
        var index = Int(slot.hash) & mask
        while self.slots[index].entry >= 0 { index = (index + 1) & mask }
        self.slots[index] = slot
    }
}
