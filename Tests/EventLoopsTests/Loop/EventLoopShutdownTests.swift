import Dispatch
import NIOConcurrencyHelpers
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

@Suite("Event loop shutdown", .sockets) struct EventLoopShutdownTests {
    @Test("a task that is submitted during shutdown runs after the loop's current task")
    func lateTask() async throws {
        let loop = try EpollEventLoop.start()
        let events = submitTasksDuringShutdown(of: loop)
        try await loop.shutdownGracefully()
        #expect(events.withLockedValue { $0 } == ["current", "late"])
        #expect(try await loop.submit { loop.inEventLoop }.get())
    }

    private func submitTasksDuringShutdown(of loop: EpollEventLoop) -> NIOLockedValueBox<[String]> {
        let (started, proceed) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let events = NIOLockedValueBox<[String]>([])
        loop.execute {
            loop.initiateShutdown()
            started.signal()
            proceed.wait()
        }
        started.wait()
        // The loop runs this task after its last regular iteration.
        loop.execute {
            started.signal()
            proceed.wait()
            events.withLockedValue { $0.append("current") }
        }
        proceed.signal()
        started.wait()
        loop.execute { events.withLockedValue { $0.append(loop.inEventLoop ? "late" : "late, outside the loop") } }
        proceed.signal()
        return events
    }
}
