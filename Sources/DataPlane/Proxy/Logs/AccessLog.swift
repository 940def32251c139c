package import ApusConfiguration
import Base
import HTTPWire
package import Logs

/// A configured access log: its outputs and their common format.
final class AccessLog: Sendable {
    /// The maximum bytes of lines that wait to be written to one output: about one second of a busy node's log.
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
        guard !entries.isEmpty else { return nil }
        let known: [String: Output] = Dictionary((previous?.outputs ?? []).map { ($0.name, $0) }) { $1 }
        let mounts: MountTable = MountTable()
        var outputs: [Output] = []
        var indicesByName: [String: Int] = [:]
        let outputIndices: [Int] = entries.map { entry in
            let (target, name): (LogOutput.Destination, String) =
                switch entry.destination {
                case .off: preconditionFailure("the access log has an output that is off")
                case .stdout: (.descriptor(1), "stdout")
                case .file(let path): (.file(path), path)
                case .syslog(let server): (.syslog(SyslogServer(server)), "syslog")
                }
            if let index = indicesByName[name] { return index }
            indicesByName[name] = outputs.count
            let kept: LogOutput? = known[name].flatMap { $0.destination == entry.destination ? $0.writer : nil }
            outputs.append(
                Output(
                    destination: entry.destination,
                    name: name,
                    writer: kept
                        ?? LogOutput(
                            target,
                            maxBytes: Self.maxQueuedBytes,
                            counts: counts,
                            memory: memory.makeShare(),
                            mounts: mounts
                        ),
                    maxLineLength: target.maxLineLength(maxMessageBytes: log.maxMessageSize),
                    maxPipeLineLength: target.maxLineLength(maxMessageBytes: log.maxMessageSize, isNamedPipe: true)
                )
            )
            return outputs.count - 1
        }
        self.outputs = outputs
        let isPlain: Bool = entries.count == 1 && entries[0].conditions.isEmpty && entries[0].samplePerMillion == nil
        self.selector = isPlain ? nil : AccessLogSelector(entries, outputIndices: outputIndices)
        let redactor: URLRedactor? = log.redactsAccessLog ? URLRedactor(furtherNames: log.redactedParameters) : nil
        (self.redactor, self.masksClient, self.settings) = (redactor, log.masksClient, log)
        self.template =
            if case .template(let template) = log.accessFormat {
                AccessLogTemplate(template, redactor: redactor, isStdout: indicesByName["stdout"] != nil)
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

    /// The writers that another log does not use.
    func writers(notIn other: AccessLog?) -> [LogOutput] {
        let shared: Set<ObjectIdentifier> = Set((other?.outputs ?? []).map { ObjectIdentifier($0.writer) })
        return self.outputs.map(\.writer).filter { !shared.contains(ObjectIdentifier($0)) }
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
