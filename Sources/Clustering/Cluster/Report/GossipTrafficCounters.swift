import Gossip

/// The gossip packet and byte counts for one combination of direction, transport and outcome.
package struct GossipTrafficCount: Sendable, Equatable {
    package enum Direction: String, Sendable, CaseIterable {
        case `in`
        case out
    }

    package enum Transport: String, Sendable, CaseIterable {
        case udp
        case tcp
    }

    package var direction: Direction
    package var transport: Transport
    /// What happened to the packets: `taken` (received and accepted), `sent`, `failed`, `timeout`, `refused`, or a drop reason.
    package var outcome: String
    package var packets: UInt64
    /// The byte count, excluding lower-layer headers.
    ///
    /// An incomplete frame counts only the bytes read.
    package var bytes: UInt64
}

/// Counts received and sent traffic.
struct GossipTrafficCounters {
    /// The outcome of a packet, frame or connection.
    enum Outcome: Hashable {
        case accepted
        case dropped(PacketDropReason)
        /// An incoming connection was refused because there were too many.
        case rejected
        case sent
        /// The send failed or the connection broke.
        case failed
        /// The gossip TCP connection timed out.
        case timeout

        /// The outcome's name in metrics.
        var name: String {
            switch self {
            case .accepted: "taken"
            case .dropped(let reason): reason.name
            case .rejected: "refused"
            case .sent: "sent"
            case .failed: "failed"
            case .timeout: "timeout"
            }
        }
    }

    private struct Key: Equatable {
        var direction: GossipTrafficCount.Direction
        var transport: GossipTrafficCount.Transport
        var outcome: Outcome
    }

    /// All possible combinations of direction, transport and outcome, in reporting order.
    private static let keys: [Key] = GossipTrafficCount.Transport.allCases.flatMap { transport in
        let incoming: [Outcome] =
            [.accepted, .rejected, .failed, .timeout] + PacketDropReason.allCases.map { .dropped($0) }
        let outgoing: [Outcome] = [.sent, .failed, .timeout]
        return incoming.map { Key(direction: .in, transport: transport, outcome: $0) }
            + outgoing.map { Key(direction: .out, transport: transport, outcome: $0) }
    }

    /// The combinations that have occurred, which are so few that a linear search beats hashing.
    private var counts: [(key: Key, packets: UInt64, bytes: UInt64)] = []

    /// Counts one packet, frame or connection.
    mutating func record(
        _ direction: GossipTrafficCount.Direction,
        _ transport: GossipTrafficCount.Transport,
        _ outcome: Outcome,
        bytes: Int
    ) {
        let key = Key(direction: direction, transport: transport, outcome: outcome)
        let index: Int = self.counts.firstIndex { $0.key == key } ?? self.counts.count
        if index == self.counts.count { self.counts.append((key, 0, 0)) }
        self.counts[index].packets &+= 1
        self.counts[index].bytes &+= UInt64(max(0, bytes))
    }

    var snapshot: [GossipTrafficCount] {
        Self.keys.map { key in
            let (_, packets, bytes) = self.counts.first { $0.key == key } ?? (key, 0, 0)
            return GossipTrafficCount(
                direction: key.direction,
                transport: key.transport,
                outcome: key.outcome.name,
                packets: packets,
                bytes: bytes
            )
        }
    }
}
