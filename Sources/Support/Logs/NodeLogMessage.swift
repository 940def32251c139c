import Base
import Glibc
import Logging

/// A diagnostic log message, which can be rendered in each log format.
struct NodeLogMessage {
    /// The maximum size of a journald field value in bytes; journald accepts more, but no log message needs it.
    private static let maxJournalValueSize = 4_096

    var level: Logger.Level
    var loggerLabel: String
    /// The module that logged the message.
    var sourceModule: String
    var text: String
    var metadata: Logger.Metadata

    /// The line formats, by destination.
    enum Format: Sendable {
        /// For files and log collectors: the timestamp and all fields precede the message.
        case file
        /// The format for an interactive terminal: the message precedes its fields.
        case terminal
        /// The journal, which stores fields separately.
        case journal
        /// The format for syslog, without the time and program name, which syslog records separately.
        case syslog
    }

    /// Renders the message for a ``LogOutput``.
    ///
    /// `maxLineBytes` is the maximum length including the line feed. The journal has separate limits.
    func rendered(as format: Format, maxLineBytes: Int = .max) -> [UInt8] {
        switch format {
        case .file: Array((self.truncatedLine(maxBytes: maxLineBytes - 1, \.lineForFile) + "\n").utf8)
        case .terminal: Array((self.truncatedLine(maxBytes: maxLineBytes - 1, \.lineForTerminal) + "\n").utf8)
        case .journal: self.journalFields
        case .syslog:
            SyslogFormatter.prefixedLine(
                severity: self.syslogPriority,
                self.truncatedLine(maxBytes: maxLineBytes - 1, \.syslogLine)
            )
        }
    }

    /// Renders a line of at most `maxBytes` bytes, truncating the longest values first.
    private func truncatedLine(maxBytes: Int, _ render: (Self) -> String) -> String {
        let whole = TextSanitizer.sanitize(render(self))
        guard whole.utf8.count > maxBytes else { return whole }
        let lengths = ([self.text] + self.metadata.values.map { "\($0)" }).map { TextSanitizer.sanitize($0).utf8.count }
        let room = maxBytes - (whole.utf8.count - lengths.reduce(0, +))
        let most = LineTruncationBudget.truncationLength(for: lengths, totalBudget: room)
        var short = self
        short.text = TextSanitizer.sanitize(self.text, maxBytes: most)
        short.metadata = self.metadata.mapValues { .string(TextSanitizer.sanitize("\($0)", maxBytes: most)) }
        // Truncate the whole line as a last resort: metadata keys were not shortened, and the size estimate may be off
        // for this format.
        return TextSanitizer.sanitize(render(short), maxBytes: maxBytes)
    }

    private var sortedMetadata: [(key: String, value: String)] {
        self.metadata.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") }
    }

    // MARK: Files

    // The message formatted for a log file, such as `2026-12-22T13:00:00+0000 notice apus: node=lb-1 pool=web [Proxy]
    // backend is up`.
    private var lineForFile: String {
        let fields = self.sortedMetadata.map { " \($0.key)=\($0.value)" }.joined()
        let time = Self.formattedCurrentTime(as: "%Y-%m-%dT%H:%M:%S%z")
        return "\(time) \(self.level) \(self.loggerLabel):\(fields) [\(self.sourceModule)] \(self.text)"
    }

    private static func formattedCurrentTime(as format: String) -> String {
        var seconds = time(nil)
        var parts = tm()
        localtime_r(&seconds, &parts)
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, format, &parts)
        return String(decoding: buffer[..<count], as: UTF8.self)
    }

    // MARK: Syslog

    // The message formatted for syslog, such as `backend is up node=lb-1 pool=web`.
    private var syslogLine: String { self.text + self.sortedMetadata.map { " \($0.key)=\($0.value)" }.joined() }

    // MARK: Terminals

    // The message formatted for a terminal, such as `backend is down: status 500 pool=web backend=10.0.0.1:80
    // time=13:00:00`.
    private var lineForTerminal: String {
        let level = self.level >= .warning ? " level=\(self.level)" : ""
        return "\(self.lineWithoutTimeAndNode)\(level) time=\(Self.formattedCurrentTime(as: "%H:%M:%S"))"
    }

    /// The message and its fields, without the time and node name.
    var lineWithoutTimeAndNode: String {
        var rest = self.metadata
        // Omit the node name, which is obvious to someone running the node in a terminal.
        rest["node"] = nil
        let reason = rest.removeValue(forKey: "reason").map { ": \($0)" } ?? ""
        let first = ["pool", "backend"].compactMap { key in rest.removeValue(forKey: key).map { (key, "\($0)") } }
        let fields = first + rest.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") }
        return self.text + reason + fields.map { " \($0.0)=\(Self.quoted($0.1))" }.joined()
    }

    /// A value, quoted if it could be mistaken for several fields.
    private static func quoted(_ value: String) -> String {
        guard value.isEmpty || value.contains(where: { $0 == " " || $0 == "=" || $0 == "\"" }) else { return value }
        return "\"" + value.map { $0 == "\"" || $0 == "\\" ? "\\\($0)" : "\($0)" }.joined() + "\""
    }

    // MARK: The journal

    /// A message in the journal's native protocol: a line for each field.
    ///
    /// The metadata become separate fields, so that `journalctl APUS_POOL=web` finds all messages about one pool. They
    /// also follow the message text, for readers of the journal's default output.
    private var journalFields: [UInt8] {
        var other = self
        other.metadata["node"] = nil
        let message = other.truncatedLine(maxBytes: Self.maxJournalValueSize, \.syslogLine)
        var fields = [("MESSAGE", message), ("PRIORITY", "\(self.syslogPriority)"), ("SYSLOG_IDENTIFIER", "apus")]
        fields += self.sortedMetadata.map { (Self.journalFieldName($0.key), $0.value) }
        return fields.flatMap { name, value in
            Array("\(name)=\(TextSanitizer.sanitize(value, maxBytes: Self.maxJournalValueSize))\n".utf8)
        }
    }

    /// The corresponding syslog(3) priority.
    private var syslogPriority: CInt {
        switch self.level {
        case .trace, .debug: LOG_DEBUG
        case .info: LOG_INFO
        case .notice: LOG_NOTICE
        case .warning: LOG_WARNING
        case .error: LOG_ERR
        case .critical: LOG_CRIT
        }
    }

    /// The journal's name for a metadata key: capital letters, digits and underscores, 64 bytes at most.
    private static func journalFieldName(_ key: String) -> String {
        let letters = key.uppercased().unicodeScalars.map { scalar in
            ("A"..."Z").contains(scalar) || ("0"..."9").contains(scalar) ? Character(scalar) : "_"
        }
        return String(("APUS_" + String(letters)).prefix(64))
    }
}
