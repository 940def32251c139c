import Gossip

/// The traffic of one direction, transport and outcome.
package struct TrafficCount: Sendable, Equatable {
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
    /// The outcome: `taken`, `sent`, `failed`, `timeout`, `refused`, or the name of a ``PacketDropReason``.
    package var outcome: String
    package var packets: UInt64
    /// The byte count, excluding lower-layer headers.
    ///
    /// An incomplete frame counts only the bytes read.
    package var bytes: UInt64
}

/// Counts received and sent traffic.
struct TrafficCounters {
    /// The outcome of a packet, frame or connection.
    enum Outcome: Hashable {
        case accepted
        case dropped(PacketDropReason)
        /// An incoming connection was refused because there were too many.
        case rejected
        case sent
        /// The send failed or the connection broke.
        case failed
        /// The connection took too long.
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

    private struct Key: Hashable {
        var direction: TrafficCount.Direction
        var transport: TrafficCount.Transport
        var outcome: Outcome
    }

    /// All possible combinations of direction, transport and outcome, in reporting order.
    private static let keys: [Key] = TrafficCount.Transport.allCases.flatMap { transport in
        let incoming: [Outcome] =
            [.accepted, .rejected, .failed, .timeout] + PacketDropReason.allCases.map { .dropped($0) }
        let outgoing: [Outcome] = [.sent, .failed, .timeout]
        return incoming.map { Key(direction: .in, transport: transport, outcome: $0) }
            + outgoing.map { Key(direction: .out, transport: transport, outcome: $0) }
    }

    private var counts: [Key: (packets: UInt64, bytes: UInt64)] = [:]

    /// Counts one packet, frame or connection.
    mutating func count(
        _ direction: TrafficCount.Direction,
        _ transport: TrafficCount.Transport,
        _ outcome: Outcome,
        bytes: Int
    ) {
        let key = Key(direction: direction, transport: transport, outcome: outcome)
        self.counts[key, default: (0, 0)].packets &+= 1
        self.counts[key, default: (0, 0)].bytes &+= UInt64(max(0, bytes))
    }

    var report: [TrafficCount] {
        Self.keys.map { key in
            let (packets, bytes) = self.counts[key] ?? (0, 0)
            return TrafficCount(
                direction: key.direction,
                transport: key.transport,
                outcome: key.outcome.name,
                packets: packets,
                bytes: bytes
            )
        }
    }
}
