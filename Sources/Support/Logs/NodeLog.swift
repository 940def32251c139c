package import Base
import Glibc
package import Logging
import Synchronization

/// The node's diagnostic log, as opposed to its access log.
///
/// Messages go to the journal with fields if standard error is connected to it, and otherwise to standard error. They
/// also go to a syslog server if one is configured.
package final class NodeLog: Sendable {
    package static let shared = NodeLog()

    /// The queue's size limit in bytes, which holds hours of messages even from a verbose node.
    private static let maxQueuedBytes = 1 << 20

    package let recentMessages = RecentLogMessages()
    private let lossCounters = LogLossCounters()
    private let format: NodeLogMessage.Format
    private let standardError: LogOutput
    private let mainOutput: LogOutput
    private let secrets: Mutex<Secrets> = Mutex(Secrets())
    private let minimumLevel = Mutex(Logger.Level.info)
    /// The maximum line length in bytes for the main log output.
    private let maxLineLength: Int
    private let syslog = Mutex<Syslog?>(nil)
    private let replacedOutputs: Mutex<ReplacedLogOutputs> = Mutex(ReplacedLogOutputs())
    private let lastReportedSyslogError = Mutex<String?>(nil)
    private let lastReportedMainError: Mutex<String?> = Mutex(nil)

    /// A syslog server that receives a copy of the node's log messages.
    private struct Syslog {
        var server: SyslogServer
        var output: LogOutput
        /// The maximum length in bytes of a line sent to the syslog server.
        var maxLineLength: Int
    }

    private convenience init() {
        let format: NodeLogMessage.Format =
            Self.isStandardErrorTheJournal ? .journal : isatty(STDERR_FILENO) == 1 ? .terminal : .file
        self.init(format, standardError: .descriptor(STDERR_FILENO), journal: JournalSink.defaultSocketPath)
    }

    /// Creates a log with the given line format.
    ///
    /// `journal` is the path of the journal's socket.
    init(_ format: NodeLogMessage.Format, standardError: LogOutput.Destination, journal: String) {
        self.format = format
        let counts = self.lossCounters
        func makeOutput(_ destination: LogOutput.Destination, _ format: NodeLogMessage.Format) -> LogOutput {
            LogOutput(destination, maxBytes: Self.maxQueuedBytes, counts: counts) {
                Self.droppedLinesNotice($0, as: format)
            }
        }
        self.standardError = makeOutput(standardError, format == .journal ? .file : format)
        self.mainOutput = format == .journal ? makeOutput(.journal(journal), format) : self.standardError
        self.maxLineLength = standardError.maxLineLength(maxMessageBytes: nil)
    }

    private static func droppedLinesNotice(_ count: Int, as format: NodeLogMessage.Format) -> [UInt8] {
        let message = NodeLogMessage(
            level: .warning,
            loggerLabel: "apus",
            sourceModule: "Logs",
            text: "log lines dropped: the destination was too slow",
            metadata: ["lines": "\(count)"]
        )
        return message.rendered(as: format)
    }

    /// The least severe level that is written; it applies to all loggers at once.
    package var level: Logger.Level {
        get { self.minimumLevel.withLock { $0 } }
        set { self.minimumLevel.withLock { $0 = newValue } }
    }

    /// Sizes the queues for the node's memory limit.
    ///
    /// Their share is fixed, because the messages matter most when memory is short.
    package func setMemoryLimit(_ bytes: Int) {
        let outputs: [LogOutput?] = [self.standardError, self.mainOutput, self.syslog.withLock { $0?.output }]
        for output in outputs { output?.resize(maxBytes: min(Self.maxQueuedBytes, bytes / 64)) }
    }

    /// Hides the configuration's secrets in the fields that may quote a URL or an error.
    package func hide(_ secrets: Secrets) { self.secrets.withLock { $0 = secrets } }

    /// Also sends messages to a syslog server.
    ///
    /// - Parameters:
    ///   - server: The server, or nil to stop.
    ///   - maxMessageBytes: The maximum message size, or nil for the usual server default.
    package func setSyslogServer(_ server: SyslogServer?, maxMessageBytes: Int? = nil) {
        let former = self.syslog.withLock { $0 }
        let new = server.map { server in
            let destination = LogOutput.Destination.syslog(server, hasSeverities: true)
            let kept = former?.server == server ? former?.output : nil
            let output =
                kept
                ?? LogOutput(destination, maxBytes: Self.maxQueuedBytes, counts: self.lossCounters) {
                    Self.droppedLinesNotice($0, as: .syslog)
                }
            return Syslog(
                server: server,
                output: output,
                maxLineLength: destination.maxLineLength(maxMessageBytes: maxMessageBytes)
            )
        }
        // Messages already queued for the old server are still sent to it, unless it is unreachable.
        self.syslog.withLock { $0 = new }
        guard former?.output !== new?.output else { return }
        if let former { self.replacedOutputs.withLock { $0.add(former.output, now: .now) } }
        self.lastReportedSyslogError.withLock { $0 = nil }
        if let reason = former?.output.errorMessage {
            self.logLocally(.warning, "dropping log messages queued for the previous syslog server", reason: reason)
        }
    }

    /// Logs outputs that start or stop failing, and closes replaced ones.
    ///
    /// Call it periodically.
    package func checkOutputs(now: ContinuousClock.Instant = .now) {
        self.replacedOutputs.withLock { $0.sweep(now: now) }
        self.logSyslogProblems()
        let error: String? = self.errorMessage
        guard self.lastReportedMainError.withLock({ exchange(&$0, with: error) }) != error, let error else { return }
        // The message still reaches syslog and the dashboard.
        Logger(label: "apus") { self.makeLogHandler(label: $0) }
            .error("cannot write the node's log", metadata: ["reason": "\(error)"])
    }

    private func logSyslogProblems() {
        let error = self.syslog.withLock { $0?.output }?.errorMessage
        let hasChanged = self.lastReportedSyslogError.withLock { reported in
            defer { reported = error }
            return reported != error
        }
        guard hasChanged else { return }
        if let error {
            self.logLocally(.warning, "cannot send log messages to syslog; check log.syslog", reason: error)
        } else {
            self.logLocally(.notice, "sending log messages to syslog again", reason: nil)
        }
    }

    /// Logs a message without sending it to syslog, where a message about a failure could cause the next failure.
    private func logLocally(_ level: Logger.Level, _ text: String, reason: String?) {
        guard level >= self.level else { return }
        let metadata: Logger.Metadata = reason.map { ["reason": .string($0)] } ?? [:]
        self.writeLocally(
            NodeLogMessage(level: level, loggerLabel: "apus", sourceModule: "Logs", text: text, metadata: metadata)
        )
    }

    private func writeLocally(_ message: NodeLogMessage) {
        self.recentMessages.record(message)
        self.mainOutput.write(message.rendered(as: self.format, maxLineBytes: self.maxLineLength))
    }

    /// The current write error of the main log output, if any.
    var errorMessage: String? { self.mainOutput.errorMessage }

    /// The total number of log lines dropped so far.
    package var droppedLineCount: UInt64 { self.lossCounters.totals.droppedChunks }

    package func makeLogHandler(label: String) -> any LogHandler { Handler(nodeLog: self, label: label) }

    /// Writes a line to standard error unchanged, such as the reason why the program fails.
    package func printToStandardError(_ line: String) {
        self.standardError.write(Array((TextSanitizer.sanitize(line) + "\n").utf8))
    }

    /// Waits until all queued log messages are written, giving up if the destination stalls.
    package func flush() async {
        if let output = self.syslog.withLock({ $0?.output }), await !output.flush() {
            self.logLocally(
                .warning,
                "stopped waiting to send log messages to syslog; check the server in log.syslog",
                reason: output.errorMessage ?? "timed out"
            )
        }
        await self.mainOutput.flush()
        await self.standardError.flush()
    }

    /// Whether standard error is connected to the systemd journal, so that structured messages can be sent there instead.
    ///
    /// systemd sets `$JOURNAL_STREAM` to the device and inode numbers of the journal's stream. They no longer match
    /// standard error if it was redirected (systemd.exec(5)).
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
        /// The fields that hold only a name or an address.
        private static let nameKeys: Set<String> = [
            "address", "backend", "client", "host", "listener", "member", "name", "node", "pool", "zone",
        ]

        let nodeLog: NodeLog
        let label: String
        var metadata: Logger.Metadata = [:]
        /// This logger's level override, set by components that should log less than the rest of the node.
        private var levelOverride: Logger.Level?

        init(nodeLog: NodeLog, label: String) {
            self.nodeLog = nodeLog
            self.label = label
        }

        var logLevel: Logger.Level {
            get { max(self.levelOverride ?? .trace, self.nodeLog.level) }
            set { self.levelOverride = newValue }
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
            let secrets: Secrets = self.nodeLog.secrets.withLock { $0 }
            for (key, value) in metadata where !Self.nameKeys.contains(key) {
                if case .string(let text) = value { metadata[key] = .string(secrets.redact(text)) }
            }
            let message = NodeLogMessage(
                level: event.level,
                loggerLabel: self.label,
                sourceModule: event.source,
                text: event.message.description,
                metadata: metadata
            )
            self.nodeLog.writeLocally(message)
            guard let syslog = self.nodeLog.syslog.withLock({ $0 }) else { return }
            syslog.output.write(message.rendered(as: .syslog, maxLineBytes: syslog.maxLineLength))
        }
    }
}
