/// A backend of the demo as the demo itself knows it.
final class DemoBackend {
    let kind: DemoBackendKind
    let process: ChildProcess
    /// Where it listens; 0 until it has said so.
    private(set) var port = 0
    private(set) var latest = BackendLine()
    private var reader: LineReader

    init(kind: DemoBackendKind, log: String) throws {
        self.kind = kind
        process = try ChildProcess(
            name: kind.rawValue,
            arguments: ["demo-backend", "--kind", kind.rawValue],
            log: log
        )
        reader = LineReader(process.output)
    }

    /// Requests it has in flight, as it last reported.
    var inFlight: Int { latest.samples.last?.inFlight ?? 0 }

    /// Reads what it said until it ended.
    func readToEnd() {
        while !reader.isAtEnd { _ = read() }
    }

    /// Reads what it has said; gives the moments it told of.
    func read() -> [BackendLine.Sample] {
        var samples: [BackendLine.Sample] = []
        for line in reader.lines(timeout: 0) {
            if port == 0 {
                port = Int(line) ?? 0
            } else if let report = BackendLine(line: line) {
                latest = report
                samples += report.samples
            }
        }
        return samples
    }
}
