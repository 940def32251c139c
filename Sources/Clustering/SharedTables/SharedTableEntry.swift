package import Base

/// The key of an entry in a ``SharedTable``.
package struct SharedTableKey: BinaryPackable, Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64
    /// A table-specific tag that determines the meaning of the key's `high` and `low` words.
    package var kind: UInt8

    package init() { self.init(high: 0, low: 0, kind: 0) }

    package init(high: UInt64, low: UInt64, kind: UInt8) { (self.high, self.low, self.kind) = (high, low, kind) }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&high)
        packer.packInteger(&low)
        packer.packInteger(&kind)
    }
}

/// An expiring value replicated to all cluster members.
///
/// Times are milliseconds since 1970.
package struct SharedTableEntry: Sendable, Equatable {
    /// The write time in milliseconds since 1970, adjusted to be later than all entries that the writer had seen for
    /// the key.
    package var writtenAt: UInt64
    /// When the entry stops being valid, in milliseconds since 1970.
    package var validUntil: UInt64
    /// When the entry is deleted from the table, in milliseconds since 1970.
    package var retainedUntil: UInt64
    /// A small integer stored next to ``content``, so that it can be read without decoding the content.
    package var inlineValue: UInt32 = 0
    /// Whether a person made the change, as with a ban command or a logout.
    ///
    /// An automatic entry never supersedes or evicts a manual one.
    package var isManual = false
    package var content: [UInt8] = []

    package init(writtenAt: UInt64, validUntil: UInt64, retainedUntil: UInt64) {
        (self.writtenAt, self.validUntil, self.retainedUntil) = (writtenAt, validUntil, retainedUntil)
    }

    /// Adjusts this entry's times so that it counts as newer than `other` and is not deleted before `other`.
    package mutating func advanceTimestamps(past other: Self) {
        (writtenAt, retainedUntil) = (max(writtenAt, other.writtenAt &+ 1), max(retainedUntil, other.retainedUntil))
    }
}

/// An entry with its key, as sent to members and stored in files.
package struct SharedTableRecord: BinaryPackable, Sendable, Equatable {
    package var key = SharedTableKey()
    package var entry = SharedTableEntry(writtenAt: 0, validUntil: 0, retainedUntil: 0)

    package init() {}

    package init(_ key: SharedTableKey, _ entry: SharedTableEntry) { (self.key, self.entry) = (key, entry) }

    package mutating func pack(_ packer: inout BinaryPacker) {
        key.pack(&packer)
        packer.packInteger(&entry.writtenAt)
        packer.packInteger(&entry.validUntil)
        packer.packInteger(&entry.retainedUntil)
        packer.packInteger(&entry.inlineValue)
        packer.packBool(&entry.isManual)
        packer.packBytes(&entry.content)
    }
}
