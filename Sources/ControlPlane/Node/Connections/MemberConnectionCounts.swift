import Base
import Proxy

/// A member's active connections on each listener that has `rebalance: true`.
struct MemberConnectionCounts: BinaryPackable, Sendable {
    private struct Entry: BinaryPackable {
        var listener = ""
        var keptOpen: UInt32 = 0
        var released: UInt32 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.listener)
            packer.packInteger(&self.keptOpen)
            packer.packInteger(&self.released)
        }
    }

    var connectionsByListener: [String: ActiveConnectionCounts] = [:]

    mutating func pack(_ packer: inout BinaryPacker) {
        var entries = self.connectionsByListener.map {
            Entry(
                listener: $0,
                keptOpen: UInt32(clamping: $1.notMarkedForClose),
                released: UInt32(clamping: $1.markedForClose)
            )
        }
        packer.packList(&entries)
        for entry in entries {
            self.connectionsByListener[entry.listener] = .init(
                keptOpen: Int(entry.keptOpen),
                markedForClose: Int(entry.released)
            )
        }
    }

    /// Sums a listener's connections by host.
    ///
    /// A host is left out if one of its members did not report the listener, since it would seem less loaded than it is.
    static func connectionCountsByHost(forListener listener: String, in members: [(host: String, report: Self?)])
        -> [String: ActiveConnectionCounts]
    {
        Dictionary(grouping: members, by: \.host).compactMapValues { instances in
            let counts = instances.compactMap { $0.report?.connectionsByListener[listener] }
            return counts.count == instances.count ? counts.reduce(into: ActiveConnectionCounts()) { $0.add($1) } : nil
        }
    }
}
