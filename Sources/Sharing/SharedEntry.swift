package import Statistics

/// What an entry of a ``SharedTable`` is about.
package struct SharedKey: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64
    /// What the two numbers mean; each table has its own kinds.
    package var kind: UInt8

    package init(high: UInt64, low: UInt64, kind: UInt8) { (self.high, self.low, self.kind) = (high, low, kind) }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&high)
        packer.number(&low)
        packer.number(&kind)
    }
}

/// A fact that all members of a cluster know for a while; times are milliseconds since 1970.
package struct SharedEntry: Sendable, Equatable {
    /// When it was made; of two entries with one key the later one counts.
    package var time: UInt64
    /// Until when it holds.
    package var end: UInt64
    /// When it is forgotten.
    package var expiry: UInt64
    /// A value that can be read without parsing the content.
    package var number: UInt32 = 0
    /// Whether a full table drops all others before it.
    package var isPrecious = false
    package var content: [UInt8] = []

    package init(time: UInt64, end: UInt64, expiry: UInt64) { (self.time, self.end, self.expiry) = (time, end, expiry) }

    /// Whether it takes the place of another one; all members decide alike.
    func replaces(_ other: Self) -> Bool {
        let (own, others) = ((time, end, expiry, number), (other.time, other.end, other.expiry, other.number))
        return own == others ? other.content.lexicographicallyPrecedes(content) : own > others
    }
}

/// An entry with its key, as members send it and files have it.
package struct KeyedEntry: Packable, Sendable, Equatable {
    package var key = SharedKey(high: 0, low: 0, kind: 0)
    package var entry = SharedEntry(time: 0, end: 0, expiry: 0)

    package init() {}

    package init(_ key: SharedKey, _ entry: SharedEntry) { (self.key, self.entry) = (key, entry) }

    package mutating func pack(_ packer: inout Packer) {
        key.pack(&packer)
        packer.number(&entry.time)
        packer.number(&entry.end)
        packer.number(&entry.expiry)
        packer.number(&entry.number)
        packer.flag(&entry.isPrecious)
        packer.data(&entry.content)
    }
}

/// How far a member has read another member's table.
package struct SharedCursor: Packable, Sendable, Equatable {
    /// Tells the table from that of an earlier process.
    var life: UInt64 = 0
    /// The number of the last change that was read.
    var change: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&life)
        packer.number(&change)
    }
}

/// Some records of a table.
package struct SharedPage: Packable, Sendable, Equatable {
    package var records: [KeyedEntry]
    /// Where the next page begins.
    package var cursor = SharedCursor()
    package var hasMore = false

    package init() { self.init([]) }

    package init(_ records: [KeyedEntry]) { self.records = records }

    package mutating func pack(_ packer: inout Packer) {
        packer.list(&records)
        cursor.pack(&packer)
        packer.flag(&hasMore)
    }
}
