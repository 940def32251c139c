import Glibc
import TestTraits
import Testing

@testable import Logs

@Suite("The memory of stalled logs", .sockets) struct LogMemoryTests {
    private let directory: PrivateDirectory
    private let reader: Reader
    private let counts = LogLossCounters()
    private let start = ContinuousClock.now

    init() throws {
        self.directory = try PrivateDirectory()
        try #require(mkfifo(self.directory.file("file"), 0o600) == 0)
        self.reader = Reader(path: self.directory.file("file"))
    }

    /// An output with more lines than its pipe holds, even with pages of 64 KiB.
    private func stalledOutput() async -> LogOutput {
        let output = LogOutput.plain(.file(self.directory.file("file")), maxBytes: 8 << 20, counts: self.counts)
        output.write(String(repeating: "x\n", count: 1 << 20))
        output.write("last\n")
        await until { output.unwrittenBytes < 2 << 20 }
        return output
    }

    @Test func a_replaced_output_may_finish_before_its_deadline() async {
        var replaced = ReplacedLogOutputs()
        replaced.add(await self.stalledOutput(), now: self.start)
        replaced.sweep(now: self.start + ReplacedLogOutputs.timeout / 2)
        #expect(self.reader.text(until: "last\n").utf8.count == 2 << 20 + 5)
        await until {
            replaced.sweep(now: self.start + ReplacedLogOutputs.timeout / 2)
            return replaced.outputs.isEmpty
        }
        #expect(self.counts.totals == .init())
    }

    @Test func a_replaced_output_is_dropped_at_its_deadline() async {
        var replaced = ReplacedLogOutputs()
        replaced.add(await self.stalledOutput(), now: self.start)
        replaced.sweep(now: self.start + ReplacedLogOutputs.timeout)
        #expect(replaced.outputs.isEmpty && self.counts.totals.droppedChunks == 2)
    }

    @Test func a_replaced_output_in_use_loses_its_queue_but_stays_open() async {
        var replaced = ReplacedLogOutputs()
        let output = await self.stalledOutput()
        replaced.add(output, now: self.start)
        replaced.sweep(now: self.start + ReplacedLogOutputs.timeout)
        #expect(self.counts.totals == .init(droppedChunks: 1, droppedBytes: 5))
        output.write("late\n")
        #expect(self.reader.text(until: "late\n").hasSuffix("x\nlate\n"))
    }

    @Test func the_nodes_log_follows_the_memory_limit() {
        let log = NodeLog(.file, standardError: .file(self.directory.file("missing/file")), journal: "")
        log.setMemoryLimit(16 << 20)
        for _ in 0..<300 { log.printToStandardError(String(repeating: "x", count: 1_023)) }
        #expect(log.droppedLineCount == 300 - 256)
    }
}
