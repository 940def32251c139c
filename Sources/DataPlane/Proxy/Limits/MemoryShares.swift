import Backends
import Certificates
import ClientLimits
import EventLoops
import NIOCore
import SharedTables

/// Ties the caches and tables that traffic fills to the node's memory; `docs/development/memory.md` lists them.
final class MemoryShares: Sendable {
    private let resources: NodeWideListenerResources
    private let spanExporter: SpanExporter
    private let workers: [Worker]
    private let compressedBodies: BufferBudget = BufferBudget()
    private let failoverDatagrams: BufferBudget = BufferBudget()

    init(resources: NodeWideListenerResources, spanExporter: SpanExporter, workers: [Worker]) {
        (self.resources, self.spanExporter, self.workers) = (resources, spanExporter, workers)
        for worker in workers {
            worker.filterResources.compressionScheduler.cache.budget = self.compressedBodies
            worker.udpListeners?.failoverBudget = self.failoverDatagrams
        }
    }

    func register(with memory: OptionalMemory) {
        let (results, cookies) = (self.resources.authCache.results, self.resources.oidcSessions.cookieCache)
        memory.register(self.failoverDatagrams)
        memory.registerCache(results.budget) { _ in results.reclaim() }
        memory.registerCache(cookies.budget) { _ in cookies.reclaim() }
        memory.registerCache(self.spanExporter.budget) { [spanExporter] _ in spanExporter.reclaim() }
        memory.registerCache(self.compressedBodies) { $0.filterResources.compressionScheduler.cache.reclaim() }
    }

    /// Applies the node's memory limit and its latest measurement; callable from any thread.
    func update(_ usage: MemoryUsage) {
        let limit: Int = usage.limit
        self.resources.authCache.setMemoryLimits(results: limit / 8, waiting: limit / 8)
        self.resources.oidcSessions.cookieCache.setLimit(limit / 8)
        self.resources.bans.setMemoryLimits(bans: limit / 4, offenses: limit / 8)
        self.resources.issuedCertificates.domains.setMemoryLimits(stored: limit / 2, parsed: limit / 8)
        self.failoverDatagrams.setLimit(limit / 8)
        guard usage.room <= 0 else { return }
        for worker in self.workers {
            worker.eventLoop.execute {
                worker.buffers = BufferPool()
                worker.filterResources.compressionScheduler.removeIdleEncoders()
            }
        }
        // A user whose session is evicted may have to log in again, so all optional memory gives way first.
        guard usage.room + usage.optionalBytes <= 0 else { return }
        self.resources.oidcSessions.sessionTable.evictAutomaticEntries(beyond: limit / 4)
    }
}

extension ProxyServer {
    /// Frees the expired results of passwords, tokens and OIDC cookies.
    package func sweepCredentials() {
        let now: UInt64 = NIODeadline.now().uptimeNanoseconds
        self.listenerResources.authCache.results.removeExpired(now: now)
        self.listenerResources.oidcSessions.cookieCache.removeExpired(now: now)
    }
}
