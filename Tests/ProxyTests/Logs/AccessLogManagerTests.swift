import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Logs
@testable import Proxy

@Suite(.sockets) struct AccessLogManagerTests {
    /// Records each message with its `to` field.
    private struct Recorder: LogHandler {
        let messages = NIOLockedValueBox<[String]>([])
        var metadata: Logger.Metadata = [:]
        var logLevel = Logger.Level.info

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { self.metadata[key] }
            set { self.metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            self.messages.withLockedValue { $0.append("\(event.message): \(event.metadata?["to"] ?? "-")") }
        }
    }

    private let directory: TemporaryDirectory
    private let recorder = Recorder()
    private let counts = LogLossCounters()
    private let memory = AccessLogMemory()

    init() throws { self.directory = try TemporaryDirectory() }

    private var messages: [String] { self.recorder.messages.withLockedValue { $0 } }

    private func configuration(_ files: [String]) throws -> Configuration {
        let outputs = files.map { "{to: \(self.directory.file($0))}" }.joined(separator: ", ")
        let yaml = """
            listeners: {web: {address: '127.0.0.1:80', routes: [{respond: {status: 204}}]}}
            log: {access: {outputs: [\(outputs)]}}
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    private func start(_ files: [String]) throws -> (AccessLog, AccessLogManager) {
        let log = try #require(AccessLog(try self.configuration(files).log, counts: self.counts, memory: self.memory))
        let logger = Logger(label: "test") { [recorder] _ in recorder }
        return (log, AccessLogManager(log, counts: self.counts, memory: self.memory, workers: [], logger: logger))
    }

    private func wait(until condition: () -> Bool) async throws {
        let end = ContinuousClock.now + .seconds(60)
        while !condition(), ContinuousClock.now < end { try await Task.sleep(for: .milliseconds(2)) }
        try #require(condition())
    }

    @Test func stalledAndFailingOutputsStopNoOther() async throws {
        try #require(mkfifo(self.directory.file("pipe"), 0o600) == 0)
        let reader = open(self.directory.file("pipe"), O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        defer { close(reader) }
        let (log, manager) = try self.start(["pipe", "missing/file", "file"])
        let (buffer, writers) = (PerLoopAccessLogBuffer(log), log.outputs.map(\.writer))
        // More than a pipe holds, even with pages of 64 KiB.
        let (line, count) = (String(repeating: "x", count: 1_023) + "\n", 2_048)
        for round in 1...2 {
            for _ in 0..<count { buffer.append(.init(string: line), to: [0, 1, 2]) }
            buffer.flush()
            try await self.wait { writers[2].unwrittenBytes == 0 && writers[1].errorMessage != nil }
            #expect(TemporaryDirectory.content(of: self.directory.file("file"))?.count == round * count * 1_024)
        }
        #expect(writers[0].unwrittenBytes > 0 && writers[0].errorMessage == nil)
        manager.checkOutputs()
        let warning = "dropped access log lines that could not be written in time"
        #expect(self.messages.last == "\(warning): \(self.directory.file("missing/file"))")
    }

    @Test func stalledOutputsFollowTheMemoryLimitAndLeaveRoomForOthers() async throws {
        try #require(mkfifo(self.directory.file("pipe"), 0o600) == 0)
        let reader = open(self.directory.file("pipe"), O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        defer { close(reader) }
        self.memory.setMemoryLimit(64 << 20)
        let (log, manager) = try self.start(["pipe", "file"])
        let (budget, chunk) = (self.memory.budget, [UInt8](repeating: 10, count: 32 << 10))
        let (stalled, healthy) = (log.outputs[0].writer, log.outputs[1].writer)
        for _ in 0..<512 { stalled.write(chunk) }
        #expect((4 << 20...8 << 20).contains(budget.bufferedBytes))

        // Without a grant, only the reserve remains, also for an output that a reload has replaced.
        try await manager.prepareLogSwitch(for: self.configuration(["file"]))()
        budget.setGrant(0)
        manager.reclaim()
        #expect(budget.bufferedBytes <= 1 << 20)
        for _ in 0..<4 { healthy.write(chunk) }
        try await self.wait { healthy.unwrittenBytes == 0 }
        #expect(TemporaryDirectory.content(of: self.directory.file("file"))?.count == 4 * chunk.count)

        manager.checkOutputs(now: .now + ReplacedLogOutputs.timeout)
        #expect(budget.bufferedBytes == 0)
    }

    @Test func manyOutputsThatAreBehindLeaveRoomForOthers() {
        self.memory.setMemoryLimit(64 << 20)
        let chunk = [UInt8](repeating: 10, count: 32 << 10)
        let queues = (0..<1_000).map { _ in
            LogQueue(
                maxBytes: .max,
                reportsDroppedLines: false,
                lossCounters: self.counts,
                memory: self.memory.makeShare()
            )
        }
        for queue in queues { queue.append(chunk) }
        for queue in queues { queue.trim(now: .now + .seconds(2)) }
        #expect((4 << 20...6 << 20).contains(self.memory.budget.bufferedBytes))
        let share = self.memory.makeShare()
        share.add(1 << 20)
        #expect(share.isWithinBudget(isBehind: false) && !share.isWithinBudget(isBehind: true))
    }

    @Test func aLoopBuffersNoMoreForManyOutputs() async throws {
        let (log, _) = try self.start((0..<128).map { "\($0)" })
        let buffer = PerLoopAccessLogBuffer(log)
        for index in 0..<128 { buffer.append(.init(string: String(repeating: "x", count: 8_191) + "\n"), to: [index]) }
        try await self.wait { TemporaryDirectory.content(of: self.directory.file("0"))?.count == 8_192 }
    }

    @Test func aReplacedLogKeepsNoBuffer() async throws {
        let (log, _) = try self.start(["file"])
        let batch = AccessLogBatch(log.outputs[0])
        batch.append(.init(string: "before\n"))
        batch.flush()
        batch.stopBuffering()
        #expect(batch.capacity == 0)
        batch.append(.init(string: "after\n"))
        #expect(batch.capacity == 0)
        try await self.wait { log.outputs[0].writer.unwrittenBytes == 0 }
        #expect(TemporaryDirectory.content(of: self.directory.file("file"))?.count == 13)
    }

    @Test(arguments: [true, false])
    func aNamedPipeGetsShortLines(hasReader: Bool) async throws {
        try #require(mkfifo(self.directory.file("pipe"), 0o600) == 0)
        let reader = hasReader ? open(self.directory.file("pipe"), O_RDONLY | O_NONBLOCK | O_CLOEXEC) : nil
        defer { if let reader { close(reader) } }
        let (log, _) = try self.start(["pipe", "file"])
        for output in log.outputs { _ = await output.writer.waitForOpenReturningError() }
        #expect(log.outputs.map { AccessLogBatch($0).maxLineLength } == [4_096, 32_767])
    }

    @Test func onlyAFailingFileIsAProblem() async throws {
        let path = self.directory.file("bad")
        try #require(mkdir(path, 0o700) == 0 && mkfifo(self.directory.file("pipe"), 0o600) == 0)
        defer { rmdir(path) }
        let (log, manager) = try self.start(["bad", "pipe", "file"])
        try await self.wait { log.outputs.prefix(2).allSatisfy { $0.writer.errorMessage != nil } }
        #expect(manager.fileErrors == ["\(path): cannot open: Is a directory"])
    }

    @Test(arguments: [true, false])
    func onlyARepairedOutputIsWritableAgain(isRepaired: Bool) async throws {
        // A directory cannot be opened as a log.
        let path = self.directory.file("bad")
        try #require(mkdir(path, 0o700) == 0)
        defer { rmdir(path) }
        let (log, manager) = try self.start(["bad", "file"])
        try await self.wait { log.outputs[0].writer.errorMessage != nil }
        manager.checkOutputs()
        if isRepaired {
            try #require(rmdir(path) == 0)
            try await self.wait { log.outputs[0].writer.errorMessage == nil }
        } else {
            try await manager.prepareLogSwitch(for: self.configuration(["file"]))()
        }
        manager.checkOutputs()
        let recovery = isRepaired ? ["access log is writable again: \(path)"] : []
        #expect(self.messages == ["cannot write access log: \(path)"] + recovery)
    }
}
