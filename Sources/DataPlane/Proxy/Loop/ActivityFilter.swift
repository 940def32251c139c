import EventLoops
import Synchronization

/// Lets a periodic job skip the event loops that have done nothing since its last run.
package final class ActivityFilter: Sendable {
    private let seen: Mutex<[Int: Int]> = Mutex([:])

    package init() {}

    func active(_ workers: [Worker]) -> [Worker] {
        self.seen.withLock { seen in
            workers.filter { worker in
                guard let count = worker.udpListeners?.loop.activity.value else { return true }
                return seen.updateValue(count, forKey: worker.index) != count
            }
        }
    }

    /// Whether any event loop has been active since the last call.
    package func hasActivity(in proxy: ProxyServer) -> Bool { !self.active(proxy.workers).isEmpty }
}
