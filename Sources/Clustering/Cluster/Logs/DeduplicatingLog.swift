import Gossip
import Logging

/// A deduplicating log that writes each kind of message when it first occurs, and its count when it stops.
///
/// An ongoing error thus produces two lines, and a packet flood cannot fill the disk.
struct DeduplicatingLog {
    /// How long an error must not recur before it counts as resolved.
    ///
    /// Most ongoing errors recur every few seconds, and failed DNS lookups every 30 seconds.
    static let quietPeriod = Duration.seconds(60)
    /// An ongoing error is logged again after this time.
    static let reminderInterval = Duration.seconds(3_600)
    /// The maximum number of source addresses whose dropped packets are logged separately; the rest are aggregated.
    static let maxSourceAddresses = 16

    enum Kind: Hashable {
        /// A packet or frame from this address was dropped.
        case dropped(PacketDropReason, GossipTrafficCount.Transport, source: [UInt8])
        /// A connection was refused, broke, or took too long.
        case connection(GossipTrafficCounters.Outcome)
        /// The kernel rejected an outgoing gossip packet.
        case sendFailed
        /// A query to a member waited too long for a connection.
        case queryExpired
        /// A seed's host name could not be resolved.
        case lookup
        /// No seed is reachable from the address to which the gossip socket is bound.
        case seedsUnreachable
        /// Backend overrides could not be saved to disk.
        case persistence
        /// Gossip restarted with a later epoch (the node's announced start time), or failed to because the epoch is at its maximum.
        case epochChange
        case socket
    }

    private struct DeduplicatedMessage {
        var loggedAt: Duration
        var lastOccurredAt: Duration
        var suppressedCount = 0
        var message: Logger.Message
        var metadata: Logger.Metadata
    }

    private let logger: Logger
    private var messagesByKind: [Kind: DeduplicatedMessage] = [:]

    init(_ logger: Logger) {
        self.logger = logger
    }

    /// Logs a message, or only counts it if its kind was logged before.
    mutating func write(
        _ kind: Kind,
        _ level: Logger.Level,
        _ message: Logger.Message,
        _ metadata: Logger.Metadata,
        now: Duration
    ) {
        let kind = self.deduplicationKey(kind)
        if let line = self.messagesByKind[kind], now - line.loggedAt < Self.reminderInterval,
            now - line.lastOccurredAt < Self.quietPeriod
        {
            self.messagesByKind[kind]?.lastOccurredAt = now
            self.messagesByKind[kind]?.suppressedCount += 1
            return
        }
        let suppressed = self.messagesByKind[kind]?.suppressedCount ?? 0
        self.logger.log(level: level, message, metadata: Self.addingSuppressedCount(suppressed, to: metadata))
        self.messagesByKind[kind] = DeduplicatedMessage(
            loggedAt: now,
            lastOccurredAt: now,
            message: message,
            metadata: metadata
        )
    }

    /// Logs a failure to save backend overrides to disk.
    mutating func logOverrideSaveFailure(_ reason: String, now: Duration) {
        self.write(
            .persistence,
            .error,
            "cannot save overrides: recent changes will be lost on restart",
            ["reason": "\(reason)"],
            now: now
        )
    }

    /// Logs a summary of each repeated error that has stopped occurring, with the number of suppressed messages.
    mutating func flush(now: Duration) {
        for (kind, line) in self.messagesByKind where now - line.lastOccurredAt >= Self.quietPeriod {
            self.messagesByKind[kind] = nil
            guard line.suppressedCount > 0 else { continue }
            self.logger.notice(
                "resolved: \(line.message)",
                metadata: Self.addingSuppressedCount(line.suppressedCount, to: line.metadata)
            )
        }
    }

    /// The key under which a log message is deduplicated.
    ///
    /// It omits the source address once ``maxSourceAddresses`` is reached.
    private func deduplicationKey(_ kind: Kind) -> Kind {
        guard case .dropped(let dropReason, let transport, _) = kind, self.messagesByKind[kind] == nil else {
            return kind
        }
        let sources = self.messagesByKind.keys.count { if case .dropped = $0 { true } else { false } }
        return sources < Self.maxSourceAddresses ? kind : .dropped(dropReason, transport, source: [])
    }

    private static func addingSuppressedCount(_ suppressed: Int, to metadata: Logger.Metadata) -> Logger.Metadata {
        suppressed > 0 ? metadata.merging(["suppressed": "\(suppressed)"]) { $1 } : metadata
    }
}
