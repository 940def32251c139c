package import ApusConfiguration
package import Logs

/// A configured access log: its destination and format.
final class AccessLog: Sendable {
    /// The maximum bytes of access log lines that wait to be written: about one second of output on a busy node.
    private static let maxQueuedBytes = 64 << 20

    let destination: Configuration.Log.AccessDestination
    let format: Configuration.Log.AccessFormat
    let output: LogOutput
    /// The compiled log template, or nil for the JSON format.
    let template: AccessLogTemplate?
    /// Whether secrets in URLs are redacted by ``URLRedactor``.
    let redactsURLs: Bool
    /// The maximum line length in bytes, including the line feed.
    let maxLineLength: Int
    private let maxMessageSize: Int?

    /// Returns nil if access logging is off.
    ///
    /// The previous log's output is reused if the destination is unchanged.
    init?(_ log: Configuration.Log, previous: AccessLog? = nil, counts: LogLossCounters) {
        let destination: LogOutput.Destination
        switch log.accessDestination {
        case .off: return nil
        case .stdout: destination = .descriptor(1)
        case .file(let path): destination = .file(path)
        case .syslog(let server): destination = .syslog(SyslogServer(server))
        }
        self.destination = log.accessDestination
        self.format = log.accessFormat
        self.redactsURLs = log.redactsAccessLog
        let kept = previous?.destination == log.accessDestination ? previous?.output : nil
        self.output = kept ?? LogOutput(destination, maxBytes: Self.maxQueuedBytes, counts: counts)
        self.maxMessageSize = log.maxMessageSize
        self.maxLineLength = destination.maxLineLength(maxMessageBytes: log.maxMessageSize)
        self.template =
            if case .template(let template) = log.accessFormat {
                AccessLogTemplate(
                    template,
                    redactsURLs: log.redactsAccessLog,
                    isStdout: log.accessDestination == .stdout
                )
            } else {
                nil
            }
    }

    /// Whether this access log already has the given settings.
    func hasSameSettings(as settings: Configuration.Log) -> Bool {
        self.destination == settings.accessDestination && self.format == settings.accessFormat
            && self.redactsURLs == settings.redactsAccessLog
            && self.maxMessageSize == settings.maxMessageSize
    }
}

extension SyslogServer {
    /// Creates a syslog destination from its configuration.
    ///
    /// - Parameter syslog: The syslog settings.
    package init(_ syslog: Configuration.Syslog) {
        let address: Address =
            switch (syslog.address, syslog.transport) {
            case (.unix(let path), _): .unix(path)
            case (.ip(let host, let port), .udp), (.host(let host, let port), .udp): .udp(host, port: port)
            case (.ip(let host, let port), .tcp), (.host(let host, let port), .tcp): .tcp(host, port: port)
            }
        self.init(address, facility: syslog.facility.code, tag: syslog.tag)
    }
}
