import Base
import Dispatch
import TestTraits
import Testing

@Suite(.sockets, .timeLimit(.minutes(3))) struct BlockingQueueTests {
    private final class WatchedFile: ReloadableFromFiles {
        let changeTracker: FileChangeTracker

        init(_ path: String) { self.changeTracker = FileChangeTracker([path]) }

        func load() {}
    }

    @Test("a stalled queue rejects jobs when it is full, delays no other, and recovers")
    func stalled() async throws {
        let (queue, latch) = (BlockingQueue(maxThreads: 1), DispatchSemaphore(value: 0))
        queue.submit { latch.wait() }
        for _ in 1..<BlockingQueue.maxUnfinishedJobs { queue.submit {} }
        await #expect(throws: BlockingQueue.Unavailable.self) { try await queue.run {} }
        #expect(try await BlockingQueue(maxThreads: 1).run { 1 } == 1)
        latch.signal()
        await withCheckedContinuation { continuation in queue.submit { continuation.resume() } }
        #expect(try await queue.run { 2 } == 2)
    }

    @Test("a queue with one thread keeps the order")
    func order() async throws {
        let queue = BlockingQueue(maxThreads: 1)
        let (numbers, output) = AsyncStream<Int>.makeStream()
        for number in 0..<100 { queue.submit { output.yield(number) } }
        try await queue.run { output.finish() }
        #expect(await numbers.reduce(into: []) { $0.append($1) } == Array(0..<100))
    }

    @Test("files on a hung file system are checked once, and delay no file on another")
    func hungFileSystem() async {
        let latch = DispatchSemaphore(value: 0)
        let hung = (0..<50).map { _ in WatchedFile("/proc/version") }
        for file in hung { file.reloadInBackground { _ in latch.wait() } }
        for file in hung { file.reloadInBackground { _ in Issue.record("a second check started") } }
        let result = await withCheckedContinuation { continuation in
            WatchedFile(#filePath).reloadInBackground { continuation.resume(returning: $0 == .none) }
        }
        #expect(result)
        for _ in hung { latch.signal() }
    }
}
