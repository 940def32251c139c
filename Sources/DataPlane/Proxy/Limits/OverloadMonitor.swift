import ApusConfiguration
import Backends
import Base
import Caching
import EventLoops
import Logging
import Logs
import Multiplexing
import NIOConcurrencyHelpers
import NIOCore
import Routing

/// Load shedding: rejects new connections before file descriptors or memory run out.
package final class OverloadMonitor: Sendable {
    /// The descriptors that event loops, listeners and logs keep open.
    private static let reservedDescriptors = 16
    private static let reservedDescriptorsPerLoop = 4
    private static let maxIdleConnections: Int = 65_536
    /// The idle timeout in nanoseconds for client connections while the node is at its connection limit.
    private static let idleTimeoutAtConnectionLimit: UInt64 = 5_000_000_000

    /// The node's client connection limit, and the memory limit that it depends on.
    private struct Capacity {
        var connectionLimit: AdaptiveConnectionLimit
        /// `max_memory` in bytes, or nil to follow the cgroup.
        let configuredMemoryLimit: Int?
        let windowBudget: ReceiveWindowBudget
        var isMemoryShort: Bool = false
        var throttle: LogThrottle<String> = LogThrottle()
    }

    /// The limit on all client connections.
    let connectionSemaphore: NonBlockingSemaphore
    private let memoryGuard: MemoryGuard
    private let optionalMemory: OptionalMemory = OptionalMemory()
    private let socketBufferBudget: SocketBufferBudget = SocketBufferBudget()
    /// The limit on idle backend connections.
    private let idlePermits: NonBlockingSemaphore = NonBlockingSemaphore()
    /// The node's adaptive connection limit and the memory limit that it depends on.
    private let connectionCapacity: NIOLockedValueBox<Capacity>
    /// The clients that a TCP or UDP listener's `rate_limit` or `client_limit` has rejected and that are not logged
    /// yet.
    private let rejectedClients = NIOLockedValueBox(RejectedClientLog())
    private let clusterBridge: DataPlaneClusterBridge
    private let workers: [Worker]
    private let cache: ResponseCache
    private let shares: MemoryShares
    private let logMemory: AccessLogMemory
    private let activity: ActivityFilter = ActivityFilter()
    private let logger: Logger

    /// Computes the node's limits and applies them to the workers.
    init(
        _ node: Configuration.NodeSettings,
        workers: [Worker],
        cache: ResponseCache,
        shares: MemoryShares,
        logs: AccessLogManager,
        cluster: DataPlaneClusterBridge,
        logger: Logger
    ) {
        (self.workers, self.cache, self.clusterBridge, self.logger) = (workers, cache, cluster, logger)
        (self.memoryGuard, self.shares, self.logMemory) = (MemoryGuard(logger: logger), shares, logs.memory)
        let capacity = Self.initialCapacity(node, eventLoopCount: workers.count)
        let connectionCounter = NonBlockingSemaphore(limit: capacity.connectionLimit.currentLimit)
        (self.connectionCapacity, self.connectionSemaphore) = (NIOLockedValueBox(capacity), connectionCounter)
        self.idlePermits.setLimit(min(Self.maxIdleConnections, DescriptorBudget.ceiling(for: .traffic) / 4))
        let encoderBudget: BufferBudget = BufferBudget()
        self.optionalMemory.register(encoderBudget)
        // Files on a tmpfs count against the cgroup or the machine, but not as memory of the process.
        let spool = UploadSpool(directory: node.stateDirectory, maxBytesInMemory: ProcessLimits.memoryLimit.bytes / 8)
        for worker in workers {
            worker.uploadSpool = spool
            worker.filterResources.compressionScheduler.nodeBudget = encoderBudget
            worker.idleBudget = IdleBudget(sharing: self.idlePermits, loops: workers.count)
            worker.clients.capacity.connectionSemaphore = connectionCounter
            worker.http2Buffers.windowBudget = capacity.windowBudget
            worker.memoryGuard = self.memoryGuard
            worker.optionalMemory = self.optionalMemory
            worker.udpListeners?.loop.socketBufferBudget = self.socketBufferBudget
        }
        // All workers share the budgets of the first.
        if let worker = workers.first {
            self.optionalMemory.register(worker.requestBufferUsage)
            self.optionalMemory.register(worker.responseBufferUsage)
            self.optionalMemory.register(worker.replayBufferUsage) { RequestReplay.reclaim(on: $0) }
        }
        self.optionalMemory.registerCache(logs.memory.budget) { [weak logs] _ in logs?.reclaim() }
        shares.register(with: self.optionalMemory)
        self.optionalMemory.registerCache(cache.budget) { _ in cache.store.shrink() }
        _ = self.applyMemoryLimit(node.maxMemoryBytes ?? ProcessLimits.memoryLimit.bytes)
    }

    /// Derives the buffer budgets from the node's memory limit, which can change with its cgroup, and its current use.
    private func applyMemoryLimit(_ bytes: Int) -> MemoryUsage {
        self.memoryGuard.setLimit(bytes)
        self.cache.setMemoryLimit(bytes)
        self.logMemory.setMemoryLimit(bytes)
        NodeLog.shared.setMemoryLimit(bytes)
        self.socketBufferBudget.renew(bytes: ProcessLimits.socketBufferRoom)
        if let worker = self.workers.first {
            worker.requestBufferUsage.setLimit(bytes / 8)
            worker.responseBufferUsage.setLimit(bytes / 4)
            worker.replayBufferUsage.setLimit(bytes / 8)
            worker.stickyKeys.store.setMemoryLimit(bytes / 8)
        }
        let used: Int = ProcessLimits.anonymousMemoryBytes ?? 0
        let usage: MemoryUsage = self.optionalMemory.update(usedBytes: used, limit: bytes)
        self.shares.update(usage)
        return usage
    }

    /// Returns the initial capacity: half the descriptors, since each client may also need a backend connection.
    private static func initialCapacity(_ node: Configuration.NodeSettings, eventLoopCount: Int) -> Capacity {
        ProcessLimits.raiseOpenFileLimit()
        DescriptorBudget.update(limit: ProcessLimits.openFileLimit, threads: eventLoopCount)
        let files =
            DescriptorBudget.ceiling(for: .traffic) - self.reservedDescriptors - self.reservedDescriptorsPerLoop
            * eventLoopCount
        let limit = node.maxConnections ?? max(eventLoopCount, files / 2)
        let connectionLimit = AdaptiveConnectionLimit(minimum: eventLoopCount, maximum: limit)
        return Capacity(
            connectionLimit: connectionLimit,
            configuredMemoryLimit: node.maxMemoryBytes,
            windowBudget: ReceiveWindowBudget(memoryLimit: node.maxMemoryBytes ?? ProcessLimits.memoryLimit.bytes)
        )
    }

    /// Whether the node uses so much memory that its limits cannot recover until free pages are returned to the OS.
    package var isMemoryShort: Bool { self.connectionCapacity.withLockedValue { $0.isMemoryShort } }

    /// Checks memory and connections, and adapts the limit on connections; to be called every second.
    package func updateConnectionLimit() async {
        var isFull: Bool = false
        for worker in self.activity.active(self.workers) {
            let seen = try? await worker.eventLoop.submit {
                (
                    isFull: exchange(&worker.clients.capacity.hasRejected, with: false),
                    abuses: worker.abuseLog.takeEntries(),
                    refused: worker.rejectedClients.takeAllEntries()
                )
            }.get()
            if seen?.isFull == true { isFull = true }
            self.log(seen?.abuses ?? [])
            self.logRejections(seen?.refused ?? RejectedClientLog(), now: PoolSupervisor.now)
        }
        // The Apus instances on this host share connections evenly, so assume that each uses as much memory as this
        // one.
        let instances = self.clusterBridge.sameHostInstances.count(where: \.isAlive) + 1
        let available: (bytes: Int, isExclusive: Bool) = ProcessLimits.memoryLimit
        let count: Int = self.connectionSemaphore.count
        let limit: Int = self.connectionCapacity.withLockedValue { capacity in
            let memoryLimit =
                capacity.configuredMemoryLimit ?? max(1, available.bytes / (available.isExclusive ? 1 : instances))
            let usage: MemoryUsage = self.applyMemoryLimit(memoryLimit)
            capacity.windowBudget.update(memoryLimit: memoryLimit, room: usage.room)
            capacity.isMemoryShort = usage.room <= 0
            if capacity.isMemoryShort, let worker = self.workers.first { self.memoryGuard.checkOnce(from: worker) }
            capacity.connectionLimit.update(memoryUsageFraction: usage.pressure, connectionCount: count)
            return capacity.connectionLimit.currentLimit
        }
        self.connectionSemaphore.setLimit(limit)
        let lacksDescriptors: Bool = DescriptorBudget.update(
            limit: ProcessLimits.openFileLimit,
            threads: self.workers.count
        )
        if lacksDescriptors { self.workers.first?.clients.capacity.halfClosedClients.evictAll() }
        let lacksMemory: Bool = self.connectionCapacity.withLockedValue { limit < $0.connectionLimit.maximum }
        if isFull || lacksDescriptors || lacksMemory || !self.idlePermits.hasFreeSlot {
            // Unless descriptors are short, connections in regular use are worth more than what closing them frees.
            let age: UInt64 = lacksDescriptors ? 0 : 1_000_000_000
            for worker in self.workers { worker.eventLoop.execute { worker.shedIdleConnections(idleFor: age) } }
        }
        guard isFull || lacksDescriptors else { return }
        for worker in self.workers {
            worker.eventLoop.execute {
                worker.clients.closeIdleClients(
                    idleFor: Self.idleTimeoutAtConnectionLimit,
                    now: NIODeadline.now().uptimeNanoseconds
                )
            }
        }
        if isFull { self.logOverload(connectionLimit: limit) }
    }

    /// Merges in an event loop's rejections and logs those that are due.
    private func logRejections(_ rejected: RejectedClientLog, now: Duration) {
        let due = self.rejectedClients.withLockedValue { all in
            all.merge(rejected)
            return all.takeEntriesDueForLogging(now: now)
        }
        for (limit, rejections) in due {
            let isRate = limit.reason == .rateLimited
            self.logger.warning(
                "clients rejected by the listener's \(isRate ? "rate_limit" : "client_limit")",
                metadata: [
                    "listener": "\(limit.listener)", "client": "\(rejections.firstClientAddress)",
                    "count": "\(rejections.count)",
                ]
            )
        }
    }

    private func log(_ entries: [ProtocolAbuseLogBuffer.Entry]) {
        for entry in entries {
            self.logger.warning(
                "a client lost its \(entry.version.name) connection: closed by Apus due to protocol abuse",
                metadata: [
                    "listener": "\(entry.listener)", "client": "\(entry.firstClientAddress)",
                    "reason": "\(entry.reason)",
                    "clients": "\(entry.count)",
                ]
            )
        }
    }

    /// Whether a shortage of memory, rather than `max_connections`, is what limits the node's clients.
    package var isLimitedByMemory: Bool {
        self.connectionCapacity.withLockedValue { $0.connectionLimit.currentLimit < $0.connectionLimit.maximum }
    }

    private func logOverload(connectionLimit limit: Int) {
        let now = PoolSupervisor.now
        guard self.connectionCapacity.withLockedValue({ $0.throttle.allow("overload", at: now) }) else { return }
        self.logger.error(
            "connection limit reached; rejecting new connections with 503",
            metadata: [
                "connections": "\(limit)",
                "remedy": self.isLimitedByMemory ? "add memory" : "increase LimitNOFILE= or node.max_connections",
            ]
        )
    }
}
