import Base
import Glibc

/// Converts log lines to syslog messages.
struct SyslogFormatter {
    /// The severity of lines that have none: informational.
    private static let defaultSeverity = 6

    /// The format of messages on the wire.
    private enum Framing {
        /// One RFC 3164 message per datagram, the format that local syslog sockets expect.
        case local
        /// RFC 5424, one message in each datagram.
        case datagram
        /// RFC 5424 with each message's length before it (RFC 6587 section 3.4.1).
        case octetCounted
    }

    private let framing: Framing
    private let server: SyslogServer
    private let linesHaveSeverityPrefix: Bool
    private let localHostName: String
    /// The latest formatted timestamp, and the second that it is for.
    private var cachedTimestamp = (second: time_t(-1), text: "")

    /// Creates a formatter; `linesHaveSeverityPrefix` says whether each input line starts with its severity.
    init(_ server: SyslogServer, hasSeverities: Bool) {
        self.framing =
            switch server.address {
            case .unix: .local
            case .udp: .datagram
            case .tcp: .octetCounted
            }
        self.server = server
        self.linesHaveSeverityPrefix = hasSeverities
        self.localHostName = Self.hostName
    }

    /// Prefixes a log line with its syslog severity, such as `<4>`.
    static func prefixedLine(severity: CInt, _ text: String) -> [UInt8] { Array("<\(severity)>\(text)\n".utf8) }

    /// Formats a log line, given without its line feed, as a syslog message.
    mutating func message(for line: some Collection<UInt8>) -> [UInt8] {
        let (severity, text) = self.splitSeverityPrefix(line)
        let message = Array(self.header(severity: severity).utf8) + text
        guard case .octetCounted = self.framing else { return message }
        return Array("\(message.count) ".utf8) + message
    }

    /// Returns the syslog header that precedes the text.
    private mutating func header(severity: Int) -> String {
        let (tag, process) = (self.server.tag, getpid())
        let priority = "<\(self.server.facility * 8 + severity)>"
        return switch self.framing {
        case .local: "\(priority)\(self.formattedCurrentTime(as: "%b %e %T")) \(tag)[\(process)]: "
        case .datagram, .octetCounted:
            "\(priority)1 \(self.formattedCurrentTime(as: "%Y-%m-%dT%TZ")) \(self.localHostName) \(tag) \(process) - - "
        }
    }

    /// The maximum size of a syslog message header, in bytes.
    var maxHeaderBytes: Int {
        var form = self
        return form.header(severity: 7).utf8.count
    }

    private func splitSeverityPrefix<Line: Collection<UInt8>>(_ line: Line) -> (severity: Int, text: Line.SubSequence) {
        let start = Array(line.prefix(3))
        guard self.linesHaveSeverityPrefix, start.count == 3, start[0] == UInt8(ascii: "<"),
            start[2] == UInt8(ascii: ">"),
            (UInt8(ascii: "0")...UInt8(ascii: "7")).contains(start[1])
        else {
            return (Self.defaultSeverity, line[...])
        }
        return (Int(start[1] - UInt8(ascii: "0")), line.dropFirst(3))
    }

    /// The formatted time: local time for local sockets, otherwise UTC.
    private mutating func formattedCurrentTime(as format: String) -> String {
        var second = time(nil)
        if second == self.cachedTimestamp.second { return self.cachedTimestamp.text }
        var parts = tm()
        if case .local = self.framing { localtime_r(&second, &parts) } else { gmtime_r(&second, &parts) }
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, format, &parts)
        let text = String(decoding: buffer[..<count], as: UTF8.self)
        self.cachedTimestamp = (second, text)
        return text
    }

    private static var hostName: String {
        var buffer = [CChar](repeating: 0, count: 256)
        guard gethostname(&buffer, buffer.count - 1) == 0 else { return "-" }
        let name = String(nulTerminated: buffer)
        return name.isEmpty || !name.utf8.allSatisfy { (0x21...0x7E).contains($0) } ? "-" : name
    }
}
