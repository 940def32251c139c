package import ApusConfiguration
package import Logs

/// A configured access log: its destination and format.
final class AccessLog: Sendable {
    /// The write queue limit: about one second of output on a busy node.
    private static let waitingBytesMax = 64 << 20

    let place: Configuration.Log.AccessDestination
    let format: Configuration.Log.AccessFormat
    let output: LogOutput
    /// Nil for the JSON format.
    let template: AccessLogTemplate?
    /// Whether secrets in URLs are redacted by ``ShownURL``.
    let redacts: Bool
    /// The maximum line length in bytes, including the line feed.
    let lineMax: Int
    private let messageMax: Int?

    /// Returns nil if access logging is off.
    ///
    /// The previous log's output is reused if the destination is unchanged.
    init?(_ log: Configuration.Log, former: AccessLog? = nil, counts: LogLossCounters) {
        let place: LogOutput.Destination
        switch log.access {
        case .off: return nil
        case .stdout: place = .descriptor(1)
        case .file(let path): place = .file(path)
        case .syslog(let server): place = .syslog(SyslogServer(server))
        }
        self.place = log.access
        self.format = log.accessFormat
        self.redacts = log.redactsAccess
        let kept = former?.place == log.access ? former?.output : nil
        self.output = kept ?? LogOutput(place, bytesMax: Self.waitingBytesMax, counts: counts)
        self.messageMax = log.messageMax
        self.lineMax = place.lineMax(log.messageMax)
        self.template =
            if case .template(let template) = log.accessFormat {
                AccessLogTemplate(template, redacts: log.redactsAccess, isForOutput: log.access == .stdout)
            } else {
                nil
            }
    }

    /// Whether a configuration specifies this same log.
    func isFor(_ log: Configuration.Log) -> Bool {
        self.place == log.access && self.format == log.accessFormat && self.redacts == log.redactsAccess
            && self.messageMax == log.messageMax
    }
}

extension SyslogServer {
    /// Creates the server from its configuration.
    ///
    /// - Parameter syslog: The syslog settings.
    package init(_ syslog: Configuration.Syslog) {
        let address: Address =
            switch (syslog.address, syslog.transport) {
            case (.unix(let path), _): .unix(path)
            case (.ip(let host, let port), .udp), (.host(let host, let port), .udp): .udp(host, port: port)
            case (.ip(let host, let port), .tcp), (.host(let host, let port), .tcp): .tcp(host, port: port)
            }
        self.init(address, facility: syslog.facility.number, tag: syslog.tag)
    }
}
