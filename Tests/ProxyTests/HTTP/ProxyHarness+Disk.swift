import Glibc

@testable import Base
@testable import Proxy

extension ProxyHarness {
    /// Processes all events, including the results of the upload spool's threads, until there are none left.
    func awaitDisk() {
        let queue = self.worker.uploadSpool.queue
        repeat {
            self.settle()
            while queue.unfinishedJobCount > 0 { usleep(20) }
        } while self.loop.acceptCrossThreadTasks()
    }
}
