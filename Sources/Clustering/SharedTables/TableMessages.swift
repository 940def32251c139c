package import Base

/// The requests that replicas of a table send to each other.
package enum ReplicationRequestKind: String, Sendable {
    /// Sends a batch of changed records to a member, which responds with whether it has saved them to disk.
    case push = "news"
    /// Requests the next batch of records that changed after a given position in a member's table.
    case pull = "changes"
    /// Requests a member's entries for one key.
    case lookup
}

/// Whether a member has written pushed records to disk.
package struct ReplicaDiskWriteStatus: BinaryPackable, Sendable, Equatable {
    /// The responding member's clock in Unix milliseconds.
    package var wallMilliseconds: UInt64 = 0
    package var isWritePending = false
    package var error: String?

    package init() {}

    /// Why the member has not confirmed writing the pushed records to disk, or nil if it has.
    package var unsavedReason: String? {
        isWritePending ? "no confirmation arrived in time; the disk or the network may be slow" : error
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&wallMilliseconds)
        packer.packBool(&isWritePending)
        packer.packString(&error)
    }
}

/// How far a member has read another member's table.
package struct SharedTableCursor: BinaryPackable, Sendable, Equatable {
    /// A random ID of the peer's table, used to detect that the peer has restarted.
    var tableID: UInt64 = 0
    /// The number of the last change that was read.
    var lastSequenceNumber: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&tableID)
        packer.packInteger(&lastSequenceNumber)
    }
}

/// A batch of a table's records.
package struct SharedTablePage: BinaryPackable, Sendable, Equatable {
    package var records: [SharedTableRecord]
    /// Where the next page begins.
    package var cursor = SharedTableCursor()
    package var hasMore = false
    /// In a push, whether the receiver should save the records at once.
    var requestsImmediateDiskWrite = false
    /// In a response to a pull, the sender's wall-clock time.
    var wallMilliseconds: UInt64 = 0
    /// In a response to a pull, whether the sender has not yet finished its own initial sync of the table.
    var isSenderInInitialSync = false

    package init() { self.init([]) }

    package init(_ records: [SharedTableRecord]) { self.records = records }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&records)
        cursor.pack(&packer)
        packer.packBool(&hasMore)
        packer.packBool(&requestsImmediateDiskWrite)
        packer.packInteger(&wallMilliseconds)
        packer.packBool(&isSenderInInitialSync)
    }
}
