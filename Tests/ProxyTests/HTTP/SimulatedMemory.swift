import Backends
import Logging
import NIOConcurrencyHelpers

@testable import Proxy

/// The memory that a simulated node measures: what its buffers hold, and a part of the limit that the test sets.
struct SimulatedMemory {
    private let harness: ProxyHarness
    private let percent = NIOLockedValueBox(0)

    init(_ harness: ProxyHarness, mebibytes: Int, percent: Int) {
        self.harness = harness
        let worker = harness.worker
        let budgets = [
            worker.requestBufferUsage, worker.responseBufferUsage, worker.replayBufferUsage,
            harness.server.listenerResources.cache.budget,
        ]
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let memoryGuard = MemoryGuard(logger: logger) { [percent = self.percent] in
            budgets.reduce(percent.withLockedValue { $0 } * (mebibytes << 20) / 100) { $0 + $1.bufferedBytes }
        }
        memoryGuard.setLimit(mebibytes << 20)
        for worker in harness.server.workers { worker.memoryGuard = memoryGuard }
        self.use(percent: percent)
    }

    /// Sets the memory outside the buffers, and lets the node measure it.
    func use(percent: Int) {
        self.percent.withLockedValue { $0 = percent }
        self.harness.worker.memoryGuard?.checkOnce(from: self.harness.worker)
        self.harness.advanceTime(.milliseconds(10))
    }
}
