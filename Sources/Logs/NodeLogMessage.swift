import Base
import Glibc
import Logging

/// A diagnostic log message, which can be rendered in each log format.
struct NodeLogMessage {
    /// The most bytes of a field's value in the journal; it accepts more, but no message of a node needs that.
    private static let maxJournalValueSize = 4_096

    var level: Logger.Level
    var label: String
    /// The module that logged the message.
    var source: String
    var text: String
    var metadata: Logger.Metadata

    /// The line formats, by destination.
    enum Format: Sendable {
        /// For files and log collectors: the timestamp and all fields precede the message.
        case file
        /// A terminal with a person watching: the message comes first.
        case terminal
        /// The journal, which stores fields separately.
        case journal
        /// A syslog server, which stores the time and the program itself.
        case syslog
    }

    /// Renders the message for a ``LogOutput``.
    ///
    /// `maxLine` is the maximum length including the line feed. The journal has separate limits.
    func bytes(as format: Format, maxLine: Int = .max) -> [UInt8] {
        switch format {
        case .file: Array((self.truncatedLine(maxLine - 1, \.fileLine) + "\n").utf8)
        case .terminal: Array((self.truncatedLine(maxLine - 1, \.terminalLine) + "\n").utf8)
        case .journal: self.journalFields
        case .syslog: SyslogFormatter.line(severity: self.priority, self.truncatedLine(maxLine - 1, \.syslogLine))
        }
    }

    /// Renders a line of at most `maxSize` bytes, truncating the longest values first.
    private func truncatedLine(_ maxSize: Int, _ line: (Self) -> String) -> String {
        let whole = TextSanitizer.sanitize(line(self))
        guard whole.utf8.count > maxSize else { return whole }
        let lengths = ([self.text] + self.metadata.values.map { "\($0)" }).map { TextSanitizer.sanitize($0).utf8.count }
        let room = maxSize - (whole.utf8.count - lengths.reduce(0, +))
        let most = TruncationBudget.maxLength(for: lengths, in: room)
        var short = self
        short.text = TextSanitizer.sanitize(self.text, maxBytes: most)
        short.metadata = self.metadata.mapValues { .string(TextSanitizer.sanitize("\($0)", maxBytes: most)) }
        // The line may still be too long: field names are not truncated, and this format may omit a counted value.
        return TextSanitizer.sanitize(line(short), maxBytes: maxSize)
    }

    private var sortedMetadata: [(key: String, value: String)] {
        self.metadata.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") }
    }

    // MARK: Files

    // Example: 2026-12-22T13:00:00+0000 notice apus: node=lb-1 pool=web [Proxy] backend is up
    private var fileLine: String {
        let fields = self.sortedMetadata.map { " \($0.key)=\($0.value)" }.joined()
        let time = Self.formattedCurrentTime(as: "%Y-%m-%dT%H:%M:%S%z")
        return "\(time) \(self.level) \(self.label):\(fields) [\(self.source)] \(self.text)"
    }

    private static func formattedCurrentTime(as format: String) -> String {
        var seconds = time(nil)
        var parts = tm()
        localtime_r(&seconds, &parts)
        var buffer = [CChar](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, format, &parts)
        return String(decoding: buffer[..<count].map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }

    // MARK: Syslog

    // Example: backend is up node=lb-1 pool=web
    private var syslogLine: String { self.text + self.sortedMetadata.map { " \($0.key)=\($0.value)" }.joined() }

    // MARK: Terminals

    // Example: backend is down: status 500 pool=web backend=10.0.0.1:80 time=13:00:00
    private var terminalLine: String {
        let level = self.level >= .warning ? " level=\(self.level)" : ""
        return "\(self.briefLine)\(level) time=\(Self.formattedCurrentTime(as: "%H:%M:%S"))"
    }

    /// The message and its fields, without the time and node name.
    var briefLine: String {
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
    /// The metadata become separate fields, so that `journalctl APUS_POOL=web` finds all messages about one pool. They also
    /// follow the message text, for readers of the journal's default output.
    private var journalFields: [UInt8] {
        var other = self
        other.metadata["node"] = nil
        let message = other.truncatedLine(Self.maxJournalValueSize, \.syslogLine)
        var fields = [("MESSAGE", message), ("PRIORITY", "\(self.priority)"), ("SYSLOG_IDENTIFIER", "apus")]
        fields += self.sortedMetadata.map { (Self.journalFieldName($0.key), $0.value) }
        return fields.flatMap { name, value in
            Array("\(name)=\(TextSanitizer.sanitize(value, maxBytes: Self.maxJournalValueSize))\n".utf8)
        }
    }

    /// The priority of syslog(3).
    private var priority: CInt {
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
