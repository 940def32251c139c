package import Base

/// A request or response of the purge protocol.
package struct PurgeMessage: BinaryPackable, Sendable {
    /// The number of one sender's purges that a node has applied.
    struct Position: BinaryPackable {
        var sender: UInt64 = 0
        var count: UInt64 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&self.sender)
            packer.packInteger(&self.count)
        }
    }

    /// Consecutive purges of one sender.
    struct Batch: BinaryPackable {
        var sender: UInt64 = 0
        /// The number of the first key, counted from 0.
        var start: UInt64 = 0
        /// Whether the node has no earlier purges of this sender.
        var isOldest: Bool = false
        var keys: [PurgeKey] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&self.sender)
            packer.packInteger(&self.start)
            packer.packBool(&self.isOldest)
            packer.packList(&self.keys)
            if self.start > .max / 2 { packer.markMalformed() }
        }
    }

    /// Identifies a member's process.
    struct Identity: BinaryPackable {
        var name: String = ""
        var epoch: UInt64 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.name)
            packer.packInteger(&self.epoch)
        }
    }

    /// See ``PurgeLog/generation``.
    var generation: UInt64 = 0
    var batches: [Batch] = []
    /// Whether the request asks for all purges beyond its positions.
    var isPull: Bool = false
    /// The positions for all senders in a pull, and for the senders of the request's batches in a response.
    var positions: [Position] = []
    /// A hash of the live members that the requester knows.
    var memberDigest: UInt64 = 0
    /// The live members that the responder knows, if they differ from the requester's.
    var members: [Identity] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&self.generation)
        packer.packList(&self.batches)
        packer.packBool(&self.isPull)
        packer.packList(&self.positions)
        packer.packInteger(&self.memberDigest)
        packer.packList(&self.members)
    }
}

extension PurgeKey: BinaryPackable {
    package init() { self = .all }

    package mutating func pack(_ packer: inout BinaryPacker) {
        var value = self.rawValue
        packer.packInteger(&value)
        self = PurgeKey(rawValue: value)
    }
}
