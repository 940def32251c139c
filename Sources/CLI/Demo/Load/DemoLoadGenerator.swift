/// The parent process's handle to the load generator.
final class DemoLoadGenerator {
    let process: ChildProcess
    private(set) var latestResults = LoadGeneratorResults()
    private var stdoutReader: LineReader
    private var commandResponse: LoadGeneratorResults?
    private var sentCommandCount = 0

    init(shares: [Int], directory: String, log: String) throws {
        let arguments = shares.flatMap { ["--shares", "\($0)"] }
        process = try ChildProcess(
            name: "load",
            arguments: ["demo-load", "--directory", directory] + arguments,
            log: log
        )
        stdoutReader = LineReader(process.stdoutDescriptor)
    }

    /// Sends a command to the load generator process.
    ///
    /// ``takeResponse()`` returns the load results that acknowledge it.
    func send(_ command: LoadGeneratorCommand) {
        sentCommandCount += 1
        commandResponse = nil
        _ = process.writeLine(command.encodedLine)
    }

    /// Returns the load results that acknowledge the last command, once they have arrived.
    func takeResponse() -> LoadGeneratorResults? {
        defer { commandResponse = nil }
        return commandResponse
    }

    /// Reads the process's output until EOF.
    func readToEnd() {
        while !stdoutReader.isAtEnd { readAvailableOutput() }
    }

    func readAvailableOutput() {
        for report in stdoutReader.readLines(timeoutMilliseconds: 0).compactMap(LoadGeneratorResults.init(encodedLine:))
        {
            if report.commandCount == sentCommandCount, self.latestResults.commandCount < sentCommandCount {
                commandResponse = report
            }
            self.latestResults = report
        }
    }
}
