/// The parent process's handle to a demo backend.
final class DemoBackend {
    let kind: DemoBackendKind
    let process: ChildProcess
    /// The listen port, or 0 until the backend reports it.
    private(set) var port = 0
    private(set) var latestReport = DemoBackendReport()
    private var reader: LineReader

    init(kind: DemoBackendKind, log: String) throws {
        self.kind = kind
        process = try ChildProcess(
            name: kind.rawValue,
            arguments: ["demo-backend", "--kind", kind.rawValue],
            log: log
        )
        reader = LineReader(process.stdoutDescriptor)
    }

    /// The last reported number of in-flight requests.
    var inFlight: Int { latestReport.samples.last?.inFlight ?? 0 }

    /// Reads the backend's output until EOF.
    func readToEnd() {
        while !reader.isAtEnd { _ = readSamples() }
    }

    /// Reads the available output and returns the new samples.
    func readSamples() -> [DemoBackendReport.Sample] {
        var samples: [DemoBackendReport.Sample] = []
        for line in reader.readLines(timeout: 0) {
            if port == 0 {
                port = Int(line) ?? 0
            } else if let report = DemoBackendReport(line: line) {
                latestReport = report
                samples += report.samples
            }
        }
        return samples
    }
}
