/// The parent process's handle to a demo backend.
final class DemoBackend {
    let kind: DemoBackendKind
    let process: ChildProcess
    /// The listen port, or 0 until the backend reports it.
    private(set) var port = 0
    private(set) var latestReport = DemoBackendReport()
    private var stdoutReader: LineReader

    init(kind: DemoBackendKind, log: String) throws {
        self.kind = kind
        process = try ChildProcess(
            name: kind.rawValue,
            arguments: ["demo-backend", "--kind", kind.rawValue],
            log: log
        )
        stdoutReader = LineReader(process.stdoutDescriptor)
    }

    /// The last reported number of in-flight requests.
    var inFlightRequestCount: Int { latestReport.inFlightSamples.last?.inFlight ?? 0 }

    /// Reads the backend's output until EOF.
    func readToEnd() {
        while !stdoutReader.isAtEnd { _ = readInFlightSamples() }
    }

    /// Reads the backend process's available output and returns its new samples of the in-flight request count.
    func readInFlightSamples() -> [DemoBackendReport.Sample] {
        var samples: [DemoBackendReport.Sample] = []
        for line in stdoutReader.readLines(timeoutMilliseconds: 0) {
            if port == 0 {
                port = Int(line) ?? 0
            } else if let report = DemoBackendReport(encodedLine: line) {
                latestReport = report
                samples += report.inFlightSamples
            }
        }
        return samples
    }
}
