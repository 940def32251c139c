import Balancing

/// An immutable hash table from byte strings to integers.
///
/// Lookups hash in place without creating a `String`.
struct ByteStringTable: Sendable {
    private struct Entry: Sendable {
        let hash: UInt64
        let key: [UInt8]
        let value: Int
    }

    private let entries: [Entry]
    /// Indices into ``entries`` by hash with linear probing; -1 for an empty slot.
    ///
    /// At most half full.
    private let slots: [Int32]

    /// Builds a table.
    ///
    /// For duplicate keys, the first wins.
    init(_ values: some Collection<(key: [UInt8], value: Int)>) {
        guard !values.isEmpty else {
            self.entries = []
            self.slots = []
            return
        }
        var entries: [Entry] = []
        entries.reserveCapacity(values.count)
        var capacity = 2
        while capacity < values.count * 2 { capacity *= 2 }
        var slots = [Int32](repeating: -1, count: capacity)
        for (key, value) in values {
            let hash = Self.hash(key)
            var slot = Int(truncatingIfNeeded: hash) & (capacity - 1)
            var isNew = true
            while isNew, slots[slot] >= 0 {
                let other = entries[Int(slots[slot])]
                isNew = other.hash != hash || other.key != key
                slot = (slot + 1) & (capacity - 1)
            }
            guard isNew else { continue }
            slots[slot] = Int32(entries.count)
            entries.append(Entry(hash: hash, key: key, value: value))
        }
        self.entries = entries
        self.slots = slots
    }

    var isEmpty: Bool { self.entries.isEmpty }
    var count: Int { self.entries.count }

    /// A lookup key with a precomputed hash, for reuse across several tables.
    struct Key {
        fileprivate let bytes: UnsafeRawBufferPointer
        fileprivate let hash: UInt64

        init(_ bytes: UnsafeRawBufferPointer) {
            self.bytes = bytes
            self.hash = XXH64.hash(bytes)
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
        var slot = Int(truncatingIfNeeded: key.hash) & mask
        while self.slots[slot] >= 0 {
            let entry = self.entries[Int(self.slots[slot])]
            if entry.hash == key.hash, entry.key.isEqual(to: key.bytes) {
                return entry.value
            }
            slot = (slot + 1) & mask
        }
        return nil
    }

    private static func hash(_ key: [UInt8]) -> UInt64 {
        key.withUnsafeBytes { XXH64.hash($0) }
    }
}
