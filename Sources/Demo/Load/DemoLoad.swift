/// The parent process's handle to the load generator.
final class DemoLoadGenerator {
    let process: ChildProcess
    private(set) var report = LoadResults()
    private var reader: LineReader
    private var answer: LoadResults?
    private var orders = 0

    init(shares: [Int], directory: String, log: String) throws {
        let arguments = shares.flatMap { ["--shares", "\($0)"] }
        process = try ChildProcess(
            name: "load",
            arguments: ["demo-load", "--directory", directory] + arguments,
            log: log
        )
        reader = LineReader(process.output)
    }

    /// Sends a command.
    ///
    /// ``takeResponse()`` returns the report that acknowledges it.
    func give(_ order: LoadGeneratorCommand) {
        orders += 1
        answer = nil
        _ = process.say(order.line)
    }

    /// Returns the report that acknowledges the last command, once it has arrived.
    func takeAnswer() -> LoadResults? {
        defer { answer = nil }
        return answer
    }

    /// Reads the process's output until EOF.
    func readToEnd() {
        while !reader.isAtEnd { read() }
    }

    func read() {
        for report in reader.lines(timeout: 0).compactMap(LoadResults.init(line:)) {
            if report.orders == orders, self.report.orders < orders { answer = report }
            self.report = report
        }
    }
}
