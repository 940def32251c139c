/// The parent process's handle to the load generator.
final class DemoLoadGenerator {
    let process: ChildProcess
    private(set) var report = LoadResults()
    private var reader: LineReader
    private var response: LoadResults?
    private var commandCount = 0

    init(shares: [Int], directory: String, log: String) throws {
        let arguments = shares.flatMap { ["--shares", "\($0)"] }
        process = try ChildProcess(
            name: "load",
            arguments: ["demo-load", "--directory", directory] + arguments,
            log: log
        )
        reader = LineReader(process.stdoutDescriptor)
    }

    /// Sends a command.
    ///
    /// ``takeResponse()`` returns the report that acknowledges it.
    func send(_ command: LoadGeneratorCommand) {
        commandCount += 1
        response = nil
        _ = process.writeLine(command.line)
    }

    /// Returns the report that acknowledges the last command, once it has arrived.
    func takeResponse() -> LoadResults? {
        defer { response = nil }
        return response
    }

    /// Reads the process's output until EOF.
    func readToEnd() {
        while !reader.isAtEnd { read() }
    }

    func read() {
        for report in reader.readLines(timeout: 0).compactMap(LoadResults.init(line:)) {
            if report.commandCount == commandCount, self.report.commandCount < commandCount { response = report }
            self.report = report
        }
    }
}
