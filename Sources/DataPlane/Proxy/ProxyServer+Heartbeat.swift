import Base
import NIOConcurrencyHelpers
import NIOCore

/// Liveness checks of the event loops.
extension ProxyServer {
    /// Waits until every data plane event loop and the control loop have run a task.
    ///
    /// From the second call on, ``AwaitedThread`` names the loop that has yet to respond.
    ///
    /// - Returns: Whether all responded. The call does not return while a loop is stuck.
    package func pingAllEventLoops() async -> Bool {
        defer { AwaitedThread.current = 0 }
        for (index, loop) in (self.workers.map(\.eventLoop) + [self.controlLoop]).enumerated() {
            AwaitedThread.current = self.loopThreads.withLockedValue { $0[index] } ?? 0
            guard let thread = try? await loop.submit({ AwaitedThread.acceptAbort() }).get() else { return false }
            self.loopThreads.withLockedValue { $0[index] = $0[index] ?? thread }
        }
        return true
    }

    /// Waits until every data plane event loop has run a task.
    ///
    /// - Returns: Whether all responded. The call does not return while a loop is stuck.
    package func pingWorkers() async -> Bool {
        for worker in self.workers {
            guard (try? await worker.eventLoop.submit {}.get()) != nil else { return false }
        }
        return true
    }
}
