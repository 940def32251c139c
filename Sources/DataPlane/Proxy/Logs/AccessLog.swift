package import ApusConfiguration
import HTTPWire
package import Logs

/// A configured access log: its outputs and their common format.
final class AccessLog: Sendable {
    /// The maximum bytes of lines that wait to be written, for all outputs: about one second of a busy node's log.
    private static let maxQueuedBytes = 64 << 20

    struct Output {
        let destination: Configuration.Log.AccessDestination
        /// The destination, for messages.
        let name: String
        let writer: LogOutput
        /// The maximum line length in bytes, including the line feed.
        let maxLineLength: Int
        /// The maximum line length if the destination turns out to be a named pipe.
        let maxPipeLineLength: Int
    }

    /// One output for each distinct destination; never empty.
    let outputs: [Output]
    /// Nil if there is one output, which gets every line.
    let selector: AccessLogSelector?
    /// The compiled log template, or nil for the JSON format.
    let template: AccessLogTemplate?
    /// Nil if URLs are logged unchanged.
    let redactor: URLRedactor?
    let masksClient: Bool
    private let settings: Configuration.Log

    /// Returns nil if access logging is off.
    ///
    /// The previous log's writers are reused for the destinations that are unchanged.
    init?(
        _ log: Configuration.Log,
        previous: AccessLog? = nil,
        counts: LogLossCounters,
        memory: AccessLogMemory = AccessLogMemory()
    ) {
        let entries: [Configuration.Log.AccessOutput] = log.accessOutputs
        var destinations: [Configuration.Log.AccessDestination] = []
        for entry in entries where !destinations.contains(entry.destination) { destinations.append(entry.destination) }
        guard !destinations.isEmpty else { return nil }
        let maxBytes: Int = Self.maxQueuedBytes / destinations.count
        self.outputs = destinations.map { destination in
            let (target, name): (LogOutput.Destination, String) =
                switch destination {
                case .off: preconditionFailure("the access log has an output that is off")
                case .stdout: (.descriptor(1), "stdout")
                case .file(let path): (.file(path), path)
                case .syslog(let server): (.syslog(SyslogServer(server)), "syslog")
                }
            let kept: LogOutput? = previous?.outputs.first { $0.destination == destination }?.writer
            return Output(
                destination: destination,
                name: name,
                writer: kept ?? LogOutput(target, maxBytes: maxBytes, counts: counts, memory: memory.makeShare()),
                maxLineLength: target.maxLineLength(maxMessageBytes: log.maxMessageSize),
                maxPipeLineLength: target.maxLineLength(maxMessageBytes: log.maxMessageSize, isNamedPipe: true)
            )
        }
        let isPlain: Bool = entries.count == 1 && entries[0].conditions.isEmpty && entries[0].samplePerMillion == nil
        self.selector = isPlain ? nil : AccessLogSelector(entries, destinations: destinations)
        let redactor: URLRedactor? = log.redactsAccessLog ? URLRedactor(furtherNames: log.redactedParameters) : nil
        (self.redactor, self.masksClient, self.settings) = (redactor, log.masksClient, log)
        self.template =
            if case .template(let template) = log.accessFormat {
                AccessLogTemplate(template, redactor: redactor, isStdout: destinations.contains(.stdout))
            } else {
                nil
            }
    }

    /// Whether this access log already has the given settings.
    func hasSameSettings(as settings: Configuration.Log) -> Bool {
        var others: Configuration.Log = settings
        (others.level, others.syslog) = (self.settings.level, self.settings.syslog)
        return others == self.settings
    }

    /// Gives each writer, including those of the previous log, an equal share of the queue space.
    func divideQueueSpace() {
        for output in self.outputs { output.writer.resize(maxBytes: Self.maxQueuedBytes / self.outputs.count) }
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
