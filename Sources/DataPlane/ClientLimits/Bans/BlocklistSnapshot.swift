package import Base
import HTTPWire

/// The parsed contents of a blocklist, as searched, stored and sent to members.
package struct BlocklistSnapshot: BinaryPackable, Sendable, Equatable {
    /// An inclusive range of addresses.
    package struct Range: BinaryPackable, Sendable, Equatable {
        var first: (UInt64, UInt64) = (0, 0)
        var last: (UInt64, UInt64) = (0, 0)

        package init() {}

        init(_ network: IPNetwork) {
            self.first = (network.address.high, network.address.low)
            self.last = (network.lastAddress.high, network.lastAddress.low)
        }

        package static func == (left: Self, right: Self) -> Bool {
            left.first == right.first && left.last == right.last
        }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&self.first.0)
            packer.packInteger(&self.first.1)
            packer.packInteger(&self.last.0)
            packer.packInteger(&self.last.1)
        }
    }

    /// When these contents were first downloaded, in Unix milliseconds, or 0 if they were not downloaded.
    package var downloadedAtUnixMilliseconds: UInt64 = 0
    /// The number of blocklist entries before they were merged into IP ranges.
    var entryCount = 0
    /// The blocked IP address ranges, sorted and disjoint.
    package var ranges: [Range] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&self.downloadedAtUnixMilliseconds)
        packer.packInteger(&self.entryCount)
        packer.packList(&self.ranges)
    }
}
