import TestTraits
import Testing

@testable import Harness
@testable import Node

@Suite("Async serial queue", .sockets)
struct AsyncSerialQueueTests {
    @Test("operations never overlap")
    func alone() async {
        let queue = AsyncSerialQueue()
        let inside = Monitor((now: 0, most: 0, total: 0))
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<50 {
                group.addTask {
                    _ = await queue.runUnlessQueueIsFull {
                        inside.update { $0 = ($0.now + 1, max($0.most, $0.now + 1), $0.total + 1) }
                        for _ in 0..<10 { await Task.yield() }
                        inside.update { $0.now -= 1 }
                    }
                }
            }
        }
        #expect(inside.now.most == 1)
        #expect(inside.now.total == 50)
    }

    @Test("the queue length is limited")
    func limit() async {
        let queue = AsyncSerialQueue()
        let latch = AsyncStream<Void>.makeStream()
        await withTaskGroup(of: Bool.self) { group in
            for _ in 0..<100 {
                group.addTask { await queue.runUnlessQueueIsFull { for await _ in latch.stream { break } } != nil }
            }
            // One runs, 64 wait, and the rest are rejected immediately.
            var refused = 0
            while refused < 35, let hasRun = await group.next() {
                #expect(!hasRun)
                refused += 1
            }
            latch.continuation.finish()
            for await hasRun in group { #expect(hasRun) }
        }
    }
}
