import Base
import Glibc
package import Logging
import Synchronization

/// The node's diagnostic log, as opposed to its access log.
///
/// Messages go to the journal with fields if standard error is connected to it, and otherwise to standard error. They
/// also go to a syslog server if one is configured.
package final class NodeLog: Sendable {
    package static let shared = NodeLog()

    /// The most queued bytes: enough for hours of a node with many messages.
    private static let bytesMax = 1 << 20

    package let recent = RecentLogMessages()
    private let counts = LogLossCounters()
    private let form: NodeLogMessage.Format
    private let standardError: LogOutput
    private let messages: LogOutput
    private let threshold = Mutex(Logger.Level.info)
    /// The most bytes of a line in ``messages``.
    private let lineMax: Int
    private let syslog = Mutex<Syslog?>(nil)

    /// A syslog server that gets the messages too.
    private struct Syslog {
        var server: SyslogServer
        var output: LogOutput
        /// The maximum line length for the server, in bytes.
        var lineMax: Int
    }

    private convenience init() {
        let form: NodeLogMessage.Format =
            Self.isStandardErrorTheJournal ? .journal : isatty(STDERR_FILENO) == 1 ? .terminal : .file
        self.init(form, standardError: .descriptor(STDERR_FILENO), journal: JournalSink.standardPath)
    }

    /// Creates a log with the given line format.
    ///
    /// `journal` is the path of the journal's socket.
    init(_ form: NodeLogMessage.Format, standardError: LogOutput.Destination, journal: String) {
        self.form = form
        let counts = self.counts
        func output(_ place: LogOutput.Destination, _ form: NodeLogMessage.Format) -> LogOutput {
            LogOutput(place, bytesMax: Self.bytesMax, counts: counts) { Self.gapNotice($0, as: form) }
        }
        self.standardError = output(standardError, form == .journal ? .file : form)
        self.messages = form == .journal ? output(.journal(journal), form) : self.standardError
        self.lineMax = standardError.lineMax(nil)
    }

    private static func gapNotice(_ count: Int, as form: NodeLogMessage.Format) -> [UInt8] {
        let message = NodeLogMessage(
            level: .warning,
            label: "apus",
            source: "Logs",
            text: "log lines dropped: the destination was too slow",
            metadata: ["lines": "\(count)"]
        )
        return message.bytes(as: form)
    }

    /// The least severe level that is written; it applies to all loggers at once.
    package var level: Logger.Level {
        get { self.threshold.withLock { $0 } }
        set { self.threshold.withLock { $0 = newValue } }
    }

    /// Also sends messages to a syslog server.
    ///
    /// - Parameters:
    ///   - server: The server, or nil to stop.
    ///   - messageMax: The maximum message size, or nil for the usual server default.
    package func use(_ server: SyslogServer?, messageMax: Int? = nil) {
        let former = self.syslog.withLock { $0 }
        let new = server.map { server in
            let place = LogOutput.Destination.syslog(server, hasSeverities: true)
            let kept = former?.server == server ? former?.output : nil
            let output =
                kept
                ?? LogOutput(place, bytesMax: Self.bytesMax, counts: self.counts) { Self.gapNotice($0, as: .syslog) }
            return Syslog(server: server, output: output, lineMax: place.lineMax(messageMax))
        }
        // Messages queued for the former server are still sent.
        self.syslog.withLock { $0 = new }
    }

    /// Why messages cannot be written now; nil when they can.
    var trouble: String? { self.messages.trouble }

    /// Lines that were dropped so far.
    package var droppedLines: UInt64 { self.counts.now.pieces }

    package func handler(label: String) -> any LogHandler { Handler(nodeLog: self, label: label) }

    /// Writes a line to standard error unchanged, such as the reason why the program fails.
    package func print(_ line: String) {
        self.standardError.write(Array((TextSanitizer.of(line) + "\n").utf8))
    }

    /// Waits until everything is written, or there has been no progress for a while.
    package func written() async {
        await self.messages.written()
        await self.syslog.withLock { $0?.output }?.written()
        await self.standardError.written()
    }

    /// Whether standard error is connected to the journal, so that messages with fields can be sent there instead.
    ///
    /// systemd sets `$JOURNAL_STREAM` to the device and inode of the journal's stream; if standard error was redirected, it has
    /// others (systemd.exec(5)).
    private static var isStandardErrorTheJournal: Bool {
        guard let value = getenv("JOURNAL_STREAM") else { return false }
        let numbers = String(cString: value).split(separator: ":").map { UInt64($0) }
        var status = stat()
        guard numbers.count == 2, fstat(STDERR_FILENO, &status) == 0 else { return false }
        return numbers[0] == UInt64(status.st_dev) && numbers[1] == UInt64(status.st_ino)
    }
}

extension NodeLog {
    /// Receives the messages of one logger.
    private struct Handler: LogHandler {
        let nodeLog: NodeLog
        let label: String
        var metadata: Logger.Metadata = [:]
        /// The logger's own level; set by parts of the program that log less than the others.
        private var ownLevel: Logger.Level?

        init(nodeLog: NodeLog, label: String) {
            self.nodeLog = nodeLog
            self.label = label
        }

        var logLevel: Logger.Level {
            get { max(self.ownLevel ?? .trace, self.nodeLog.level) }
            set { self.ownLevel = newValue }
        }

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { self.metadata[key] }
            set { self.metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            var metadata = self.metadata.merging(event.metadata ?? [:]) { _, new in new }
            if let error = event.error {
                metadata["error.message"] = "\(error)"
                metadata["error.type"] = "\(String(reflecting: type(of: error)))"
            }
            let message = NodeLogMessage(
                level: event.level,
                label: self.label,
                source: event.source,
                text: event.message.description,
                metadata: metadata
            )
            self.nodeLog.recent.keep(message)
            self.nodeLog.messages.write(message.bytes(as: self.nodeLog.form, lineMax: self.nodeLog.lineMax))
            guard let syslog = self.nodeLog.syslog.withLock({ $0 }) else { return }
            syslog.output.write(message.bytes(as: .syslog, lineMax: syslog.lineMax))
        }
    }
}
