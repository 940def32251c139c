import Dispatch
import Glibc
import Logging
import TestTraits
import Testing

@testable import Logs

@Suite("A hung log disk", .sockets) struct LogThreadTests {
    /// A sink whose first write does not return until it is released.
    private final class HungSink: LogSink, Sendable {
        let release = DispatchSemaphore(value: 0)

        func write(_ bytes: UnsafeRawBufferPointer) -> LogWriteResult {
            self.release.wait()
            return .wrote(bytes.count)
        }

        func open() {}
        func reopen() -> Bool { false }
        func partialLineRecovery() -> PartialLineRecovery { .rest }
        func close() {}
    }

    @Test func is_noticed_and_delays_no_other_output() async throws {
        let (directory, sink) = (try PrivateDirectory(), HungSink())
        let queue = LogQueue(maxBytes: 100, reportsDroppedLines: false, lossCounters: LogLossCounters())
        queue.append(Array("line\n".utf8))
        LogThread.add(LogWriter(queue: queue, sink: sink) { _ in [] }, device: 1 << 40)
        await until { queue.isHung(at: .now + LogQueue.hangTimeout) }

        try #require(mkfifo(directory.file("other"), 0o600) == 0)
        let reader = Reader(path: directory.file("other"))
        let pipe = open(directory.file("other"), O_WRONLY | O_CLOEXEC)
        defer { close(pipe) }
        let outputs = [LogOutput.plain(.file(directory.file("file"))), LogOutput.plain(.descriptor(pipe))]
        for output in outputs { output.write("line\n") }
        await until { outputs.allSatisfy { $0.unwrittenBytes == 0 } }
        #expect(directory.text(of: "file") == "line\n" && Reader.text(of: reader.descriptor) == "line\n")

        sink.release.signal()
        await until { queue.unwrittenBytes == 0 && !queue.isHung(at: .now + LogQueue.hangTimeout) }
        queue.close(discardingPending: false)
        queue.wakeWriter()
    }

    @Test func a_file_systems_thread_ends_with_its_last_writer() async {
        var queue: LogQueue? = LogQueue(maxBytes: 100, reportsDroppedLines: false, lossCounters: LogLossCounters())
        if let queue { LogThread.add(LogWriter(queue: queue, sink: HungSink()) { _ in [] }, device: 2 << 40) }
        weak let thread = queue?.thread
        #expect(thread != nil)
        queue?.close(discardingPending: false)
        queue?.wakeWriter()
        queue = nil
        await until { thread == nil }
        #expect(thread == nil)
    }

    @Test func files_share_the_thread_of_the_file_system_that_they_are_opened_on() async throws {
        let directory = try PrivateDirectory()
        let queues = (0..<100).map { number in
            let queue = LogQueue(maxBytes: 100, reportsDroppedLines: false, lossCounters: LogLossCounters())
            queue.append(Array("line\n".utf8))
            let writer = LogWriter(queue: queue, sink: FileDescriptorLogSink(path: directory.file("\(number)"))) { _ in
                []
            }
            if number == 0 {
                LogThread.add(writer, device: 3 << 40)
            } else {
                LogThread.add(writer, file: directory.file("\(number)"), mounts: MountTable())
            }
            return queue
        }
        await until { queues.allSatisfy { $0.unwrittenBytes == 0 } }
        #expect(queues.allSatisfy { $0.thread === queues[0].thread && $0.thread !== LogThread.shared })
        #expect(MountTable().type(at: "/proc/self/x") == "proc")
        for queue in queues {
            queue.close(discardingPending: false)
            queue.wakeWriter()
        }
    }

    @Test func a_failure_of_the_nodes_log_is_recorded_once() async {
        let log = NodeLog(.file, standardError: .file("/dev/full"), journal: "")
        log.printToStandardError("line")
        await until { log.errorMessage != nil }
        for _ in 0..<2 { log.checkOutputs() }
        #expect(log.recentMessages.retainedMessages.count == 1)
    }
}
