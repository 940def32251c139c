import Glibc
import Gossip
import Logging

/// Counts gossip traffic, and logs failures at a limited rate.
struct GossipTrafficRecorder {
    var counters = GossipTrafficCounters()
    private var log: DeduplicatingLog

    init(logger: Logger) { self.log = DeduplicatingLog(logger) }

    /// Logs a summary of each repeated gossip error that has stopped occurring.
    mutating func flushLog() { self.log.flush(now: .uptime) }

    mutating func socketFailed() {
        self.log.write(.socket, .error, "cluster UDP socket failed; reopening it", [:], now: .uptime)
    }

    mutating func sendFailed(to address: PeerAddress, errno: CInt, bytes: Int) {
        self.counters.record(.out, .udp, .failed, bytes: bytes)
        self.log.write(
            .sendFailed,
            .warning,
            "cannot send a gossip packet to a cluster member",
            ["address": "\(address.displayString)", "error": "\(String(cString: strerror(errno)))"],
            now: .uptime
        )
    }

    mutating func recordExpiredQuery(to member: String) {
        self.log.write(
            .queryExpired,
            .warning,
            "dropped a query to a member: too many queries are in progress",
            ["member": "\(member)", "remedy": "check the CPU load of the members and the latency between them"],
            now: .uptime
        )
    }

    /// Counts a dropped packet or frame, and logs it at a limited rate.
    mutating func recordDrop(
        _ reason: PacketDropReason,
        _ transport: GossipTrafficCount.Transport,
        source: PeerAddress?,
        bytes: Int
    ) {
        self.counters.record(.in, transport, .dropped(reason), bytes: bytes)
        // Do not log this node's own packets, which it receives whenever a seed address points back to it.
        guard reason != .fromSelf else { return }
        self.log.write(
            .dropped(reason, transport, source: source?.bytes ?? []),
            .warning,
            "dropped cluster packet: \(reason.explanation)",
            [
                "fault": "\(reason.name)", "transport": "\(transport.rawValue)",
                "source": "\(source?.displayString ?? "unknown")",
            ],
            now: .uptime
        )
    }

    mutating func recordIncompleteRequest(_ outcome: GossipTrafficCounters.Outcome, source: PeerAddress?, bytes: Int) {
        self.counters.record(.in, .tcp, outcome, bytes: bytes)
        // A connection without any bytes is usually a port check, and is not logged.
        guard outcome != .failed || bytes > 0 else { return }
        self.log.write(
            .connection(outcome),
            .warning,
            "cluster connection closed without a complete request",
            ["outcome": "\(outcome.name)", "source": "\(source?.displayString ?? "unknown")"],
            now: .uptime
        )
    }
}

extension PacketDropReason {
    /// An operator-facing description of the likely reason why the packet was dropped.
    fileprivate var explanation: String {
        switch self {
        case .badMagic: "not an Apus gossip packet"
        case .unsupportedVersion: "incompatible Apus version"
        case .unsealed: "not encrypted; check whether the sender is configured as insecure"
        case .unknownKey: "encrypted with an unknown key"
        case .badSeal: "authentication failed; it is corrupt or from a different cluster"
        case .replayed: "duplicate or replayed"
        case .fromSelf: "sent by this node"
        case .superseded: "the sender has since restarted, or a newer node has its name"
        case .oversized: "too large"
        case .malformed: "malformed header"
        }
    }
}
