import Backends
import Caching
import NIOConcurrencyHelpers

@testable import ClientLimits
@testable import Multiplexing
@testable import Proxy

extension ProxyHarness {
    /// The slots, buffers and budgets that are in use, which must be none once all clients have left.
    var heldResources: [String] {
        let (worker, resources) = (self.worker, self.server.listenerResources)
        var counts: [(Int, String)] = [
            (worker.requestBufferUsage.bufferedBytes, "request bytes"),
            (worker.requestBufferUsage.unrouted.bytes, "unrouted request bytes"),
            (worker.responseBufferUsage.bufferedBytes, "response bytes"),
            (worker.replayBufferUsage.bufferedBytes, "replay bytes"),
            (resources.cache.store.memory.fetchBytes, "bytes of cache fetches"),
            (worker.filterResources.compressionScheduler.nodeBudget.bufferedBytes, "encoder bytes of the node"),
            (worker.http2Buffers.windowBudget?.reservedBytes ?? 0, "receive window bytes"),
            (worker.clients.capacity.connectionSemaphore.count, "connection slots"),
            (worker.clients.capacity.halfClosedClients.isEmpty ? 0 : 1, "or more half-closed clients"),
            (resources.inFlightRequestSemaphore?.count ?? 0, "request slots"),
            (resources.clientConnectionCounts.clientCount, "clients with client_limit slots"),
        ]
        for worker in self.server.workers {
            counts += [
                (worker.inFlightCount, "exchanges"), (worker.clients.connectionCount, "client connections"),
                (worker.clients.backgroundCount, "background connections"),
                (worker.filterResources.compressionScheduler.reservedEncoderBytes, "encoder bytes"),
            ]
        }
        for limits in worker.listeners.map(\.current.settings.concurrencyLimits) {
            counts.append((limits.inFlightRequestSemaphore.count, "request slots of a listener"))
            counts.append((limits.halfClosedClients.isEmpty ? 0 : 1, "or more half-closed clients of a listener"))
        }
        for pool in worker.pools.map(\.shared) {
            counts += pool.backendList.backends.map { ($0.load.inFlight, "backend slots") }
            counts += [
                (pool.requestSlots?.count ?? 0, "pool slots"), (pool.retrySlots.count, "retry slots"),
                (pool.queuedRequestCount, "queued requests"),
                (pool.requestBuffers.bytes, "request bytes of a pool"),
                (pool.responseBuffers.bytes, "response bytes of a pool"),
                (pool.replayBuffers.bytes, "replay bytes of a pool"),
            ]
        }
        return counts.filter { $0.0 != 0 }.map { "\($0) \($1)" }
    }
}
