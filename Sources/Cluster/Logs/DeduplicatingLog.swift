import Gossip
import Logging

/// A deduplicating log that writes each kind of message when it first occurs, and its count when it stops.
///
/// An ongoing error thus produces two lines, and a packet flood cannot fill the disk.
struct DeduplicatingLog {
    /// An error counts as resolved after this long.
    ///
    /// Most ongoing errors recur every few seconds, and failed lookups every 30.
    static let quietPeriod = Duration.seconds(60)
    /// An ongoing error is logged again after this time.
    static let reminderInterval = Duration.seconds(3_600)
    /// The number of packet sources that are logged separately; all others share lines.
    static let maxSources = 16

    enum Kind: Hashable {
        /// A packet or frame from this address was dropped.
        case dropped(PacketDropReason, TrafficCount.Transport, source: [UInt8])
        /// A connection was refused, broke, or took too long.
        case connection(TrafficCounters.Outcome)
        /// The kernel refused to send.
        case sendFailed
        /// A name could not be looked up.
        case lookup
        /// The socket's address cannot reach any seed.
        case seedsUnreachable
        /// Overrides could not be saved.
        case persistence
        /// Gossip restarted with a later epoch, or could not because no later epoch is valid.
        case epochChange
        case socket
    }

    private struct Line {
        var loggedAt: Duration
        var lastOccurredAt: Duration
        var suppressedCount = 0
        var message: Logger.Message
        var metadata: Logger.Metadata
    }

    private let logger: Logger
    private var lines: [Kind: Line] = [:]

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
        if let line = self.lines[kind], now - line.loggedAt < Self.reminderInterval,
            now - line.lastOccurredAt < Self.quietPeriod
        {
            self.lines[kind]?.lastOccurredAt = now
            self.lines[kind]?.suppressedCount += 1
            return
        }
        let suppressed = self.lines[kind]?.suppressedCount ?? 0
        self.logger.log(level: level, message, metadata: Self.add(suppressed, to: metadata))
        self.lines[kind] = Line(loggedAt: now, lastOccurredAt: now, message: message, metadata: metadata)
    }

    /// Logs a failure to save backend overrides to disk.
    mutating func logSaveFailure(_ reason: String, now: Duration) {
        self.write(
            .persistence,
            .error,
            "cannot save overrides: recent changes will be lost on restart",
            ["reason": "\(reason)"],
            now: now
        )
    }

    /// Logs the errors that have stopped, with their suppressed counts.
    mutating func flush(now: Duration) {
        for (kind, line) in self.lines where now - line.lastOccurredAt >= Self.quietPeriod {
            self.lines[kind] = nil
            guard line.suppressedCount > 0 else { continue }
            self.logger.notice("resolved: \(line.message)", metadata: Self.add(line.suppressedCount, to: line.metadata))
        }
    }

    /// The key under which a log message is deduplicated.
    ///
    /// It omits the source address once ``maxSources`` is reached.
    private func deduplicationKey(_ kind: Kind) -> Kind {
        guard case .dropped(let dropReason, let transport, _) = kind, self.lines[kind] == nil else { return kind }
        let sources = self.lines.keys.count { if case .dropped = $0 { true } else { false } }
        return sources < Self.maxSources ? kind : .dropped(dropReason, transport, source: [])
    }

    private static func add(_ suppressed: Int, to metadata: Logger.Metadata) -> Logger.Metadata {
        suppressed > 0 ? metadata.merging(["suppressed": "\(suppressed)"]) { $1 } : metadata
    }
}
