package import Statistics

/// The key of an entry in a ``SharedTable``.
package struct SharedTableKey: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64
    /// How `high` and `low` are interpreted.
    ///
    /// Each table defines its own kinds.
    package var kind: UInt8

    package init(high: UInt64, low: UInt64, kind: UInt8) { (self.high, self.low, self.kind) = (high, low, kind) }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&high)
        packer.number(&low)
        packer.number(&kind)
    }
}

/// An expiring value replicated to all cluster members.
///
/// Times are milliseconds since 1970.
package struct SharedTableEntry: Sendable, Equatable {
    /// The write time.
    ///
    /// For a given key, the later entry wins.
    package var time: UInt64
    /// When the entry stops being valid.
    package var end: UInt64
    /// When the entry is deleted.
    package var expiry: UInt64
    /// A small integer stored next to ``content``, so that it can be read without decoding the content.
    package var inlineValue: UInt32 = 0
    /// Whether a full table evicts all other entries first.
    package var isEvictedLast = false
    package var content: [UInt8] = []

    package init(time: UInt64, end: UInt64, expiry: UInt64) { (self.time, self.end, self.expiry) = (time, end, expiry) }

    /// Whether this entry supersedes `other` for the same key.
    ///
    /// All members resolve the conflict identically.
    func replaces(_ other: Self) -> Bool {
        let (own, others) = ((time, end, expiry, inlineValue), (other.time, other.end, other.expiry, other.inlineValue))
        return own == others ? other.content.lexicographicallyPrecedes(content) : own > others
    }
}

/// An entry with its key, as sent to members and stored in files.
package struct SharedTableRecord: Packable, Sendable, Equatable {
    package var key = SharedTableKey(high: 0, low: 0, kind: 0)
    package var entry = SharedTableEntry(time: 0, end: 0, expiry: 0)

    package init() {}

    package init(_ key: SharedTableKey, _ entry: SharedTableEntry) { (self.key, self.entry) = (key, entry) }

    package mutating func pack(_ packer: inout Packer) {
        key.pack(&packer)
        packer.number(&entry.time)
        packer.number(&entry.end)
        packer.number(&entry.expiry)
        packer.number(&entry.inlineValue)
        packer.flag(&entry.isEvictedLast)
        packer.data(&entry.content)
    }
}

/// How far a member has read another member's table.
package struct SharedTableCursor: Packable, Sendable, Equatable {
    /// A random ID of the peer's table, used to detect that the peer has restarted.
    var tableID: UInt64 = 0
    /// The number of the last change that was read.
    var lastSequenceNumber: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&tableID)
        packer.number(&lastSequenceNumber)
    }
}

/// A batch of a table's records.
package struct SharedTablePage: Packable, Sendable, Equatable {
    package var records: [SharedTableRecord]
    /// Where the next page begins.
    package var cursor = SharedTableCursor()
    package var hasMore = false

    package init() { self.init([]) }

    package init(_ records: [SharedTableRecord]) { self.records = records }

    package mutating func pack(_ packer: inout Packer) {
        packer.list(&records)
        cursor.pack(&packer)
        packer.flag(&hasMore)
    }
}
