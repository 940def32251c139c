import Dispatch
import Glibc
import Testing

@testable import Discovery

@Suite("Threads for blocking work")
struct BlockingWorkThreadTests {
    @Test("reuses idle threads")
    func reuse() async {
        var threads: Set<String> = []
        for _ in 0..<200 { threads.insert(await BlockingWorkThread.runAndAwait(Self.thread) ?? "") }
        #expect(threads.count < 100 && !threads.contains(""))
    }

    /// The kernel's name for the calling thread.
    @Sendable private static func thread() -> String {
        var text = [CChar](repeating: 0, count: 64)
        _ = readlink("/proc/thread-self", &text, text.count - 1)
        return CStringDecoder.string(text)
    }

    @Test("hung work does not block other work")
    func hanging() async {
        let latch = DispatchSemaphore(value: 0)
        defer { for _ in 0..<20 { latch.signal() } }
        for _ in 0..<20 { #expect(BlockingWorkThread.tryStart { latch.wait() }) }
        for number in 0..<20 { #expect(await BlockingWorkThread.runAndAwait { number } == number) }
    }
}
