package import ApusConfiguration
package import Backends
import Balancing
package import Base
package import Certificates
package import ClientLimits
import EventLoops
package import Logging
import Logs
import NIOConcurrencyHelpers
package import NIOCore
import Routing
import Statistics
package import Systemd
import TLS

/// A node's data plane: its listeners, event loops and pools.
///
/// The lifecycle is ``start()``, ``beginAccepting()`` once requests can be served,
/// ``drain(deadline:)`` and ``shutdown()``. Per-loop state is built here and then owned by its event loop.
package final class ProxyServer: Sendable {
    let workers: [Worker]
    package let controlLoop: any EventLoop
    let logger: Logger
    let supervisorFactory: PoolSupervisorFactory
    package let quicSharedState: QUICSharedState
    /// Applies other cluster members' health check results and operators' backend overrides to this node's pools.
    ///
    /// Use it only on the control event loop.
    package let clusterBridge: DataPlaneClusterBridge
    private let spanActivity: ActivityFilter = ActivityFilter()
    let topTrafficActivity: ActivityFilter = ActivityFilter()
    package let sharedSocketPolicy: SharedSocketAcceptPolicy
    package let readinessResponder: ReadinessResponder = ReadinessResponder()
    let stickyKeyLoader: StickyKeyLoader
    let spanExporter: SpanExporter
    let otlpClientFactory: OTLPClientFactory
    let listenerResources: NodeWideListenerResources
    let listenerOpener: ListenerOpener
    package let accessLogs: AccessLogManager
    package let failureLogger: FailureLogger
    package let overloadMonitor: OverloadMonitor
    package let authKeyRefresher: AuthKeyRefresher
    private let certificateMonitor: CertificateFileMonitor
    let state: NIOLockedValueBox<State>
    let reportBarrier: ReportBarrier = ReportBarrier()
    /// The `pthread_t` of each event loop that has responded to a ping, by the order of the pings.
    let loopThreads: NIOLockedValueBox<[Int: UInt]> = NIOLockedValueBox([:])

    package var bans: BanTable { self.listenerResources.bans }
    package var rateLimitBuckets: TokenBucketTable { self.listenerResources.tokenBuckets }
    package var oidcSessions: OIDCSessionRegistry { self.listenerResources.oidcSessions }
    package var issuedCertificates: IssuedCertificates { self.listenerResources.issuedCertificates }

    /// The current configuration and listeners, changed at startup, reload and shutdown.
    struct State {
        private(set) var configuration: Configuration
        private var cachedListenerReports: [ListenerReport]?
        private var cachedUnroutedPools: Set<String>?
        /// The supervisors that track each pool's backends and their health, in configuration order.
        private(set) var supervisors: [PoolSupervisor]
        private var cachedReadinessPools: [SharedPoolState]?
        private(set) var poolIndices: [String: Int]
        var listeners: [OpenListener] = []
        /// Sockets that are bound but not yet accepting.
        var boundListeners: [BoundListener] = []
        /// The listener that is being registered with its event loop.
        var openingListener: BoundListener?
        /// Whether ``ProxyServer/beginAccepting()`` was called, so that new listeners accept at once.
        var isAccepting: Bool = false
        /// Whether the listeners are closed or being closed.
        var isClosing = false
        /// Generates the random seeds of the pool supervisors that later reloads create.
        var random: FastRandomGenerator
        var isShutDown = false

        init(configuration: Configuration, supervisors: [PoolSupervisor], random: FastRandomGenerator) {
            (self.configuration, self.supervisors, self.random) = (configuration, supervisors, random)
            self.poolIndices = Dictionary(uniqueKeysWithValues: configuration.pools.enumerated().map { ($1.name, $0) })
        }

        /// Records the configuration and supervisors applied by a reload.
        mutating func apply(_ configuration: Configuration, by patch: ListPatch<PoolSupervisor>) {
            let displaced = patch.replacedElements(in: self.supervisors).map(\.sharedPool)
            for pool in displaced { self.poolIndices[pool.settings.name] = nil }
            for (index, supervisor) in patch.changes { self.poolIndices[supervisor.sharedPool.settings.name] = index }
            patch.apply(to: &self.supervisors)
            (self.configuration, self.cachedListenerReports, self.cachedUnroutedPools) = (configuration, nil, nil)
            if (displaced + patch.changes.map(\.element.sharedPool)).contains(where: Self.affectsReadiness) {
                self.cachedReadinessPools = nil
            }
        }

        private static func affectsReadiness(_ pool: SharedPoolState) -> Bool {
            pool.configuration.healthCheck != nil || pool.settings.isRequiredForReadiness
        }

        /// Stores a pool's new backend list and returns the pool's supervisor.
        ///
        /// Returns nil and stores nothing if the pool is unknown or unchanged, or if other settings differ too.
        mutating func updateBackends(_ pool: Pool) -> PoolSupervisor? {
            guard let index = self.poolIndices[pool.name], pool.hasSameSettings(as: self.configuration.pools[index]),
                pool != self.configuration.pools[index]
            else { return nil }
            self.configuration.pools[index] = pool
            return self.supervisors[index]
        }

        var pools: [SharedPoolState] { self.supervisors.map(\.sharedPool) }

        /// Returns the pools that affect the node's readiness: those with health checks or marked `critical`.
        ///
        /// The result is cached because readiness is polled ten times a second.
        mutating func poolsAffectingReadiness() -> [SharedPoolState] {
            let pools = self.cachedReadinessPools ?? self.pools.filter(Self.affectsReadiness)
            self.cachedReadinessPools = pools
            return pools
        }

        /// Whether all listeners bound at startup are accepting.
        var areAllListenersAccepting: Bool {
            self.isAccepting && self.boundListeners.isEmpty && self.openingListener == nil
        }

        /// Returns a report for each listener with its configuration filled in, but no counters.
        mutating func describeListeners() -> [ListenerReport] {
            if let all = self.cachedListenerReports { return all }
            let pools = self.configuration.pools.map(\.name)
            let all = self.configuration.listeners.map {
                ListenerReport($0, poolNames: pools, secrets: self.configuration.secrets)
            }
            self.cachedListenerReports = all
            return all
        }

        mutating func unroutedPoolNames() -> Set<String> {
            let names: Set<String> = self.cachedUnroutedPools ?? self.configuration.unroutedPoolNames
            self.cachedUnroutedPools = names
            return names
        }

        mutating func takeBoundListener() -> BoundListener? {
            guard !self.isClosing, !self.boundListeners.isEmpty else { return nil }
            self.openingListener = self.boundListeners.removeFirst()
            return self.openingListener
        }
    }

    /// Builds the data plane, opening nothing but the access log.
    ///
    /// - Parameters:
    ///   - configuration: The initial configuration.
    ///   - nodeName: The node's name for `Proxy-Status`.
    ///   - workerFactory: Creates the data plane's event loops.
    ///   - controlLoop: The event loop for health checks.
    ///   - logger: The operator log.
    ///   - inheritedSockets: The sockets that systemd passed.
    ///   - stickyKeyLoader: The keys of pools with sticky cookies.
    ///   - quicSharedState: The HTTP/3 keys and node identity.
    ///   - version: The Apus version.
    ///   - onBackendConnectFailure: Called at most once a second per unreachable backend. Must not block.
    ///   - now: The monotonic clock for backend health.
    ///   - seed: The seed for all of this node's random choices.
    /// - Throws: An error for invalid pool certificates or sticky cookie keys, or for exhausted descriptors. An access
    ///   log that cannot be opened is retried, and reported by ``AccessLogManager/checkOutputs()``.
    package init(
        configuration: Configuration,
        nodeName: String,
        workerFactory: WorkerFactory,
        controlLoop: any EventLoop,
        logger: Logger,
        inheritedSockets: [InheritedSocket] = [],
        stickyKeyLoader: @escaping StickyKeyLoader = { _ in [:] },
        quicSharedState: QUICSharedState = QUICSharedState(),
        version: String = "",
        onBackendConnectFailure: @escaping ConnectFailureHandler = { _, _ in },
        now: @escaping @Sendable () -> Duration = { PoolSupervisor.now },
        seed: UInt64
    ) throws {
        (self.stickyKeyLoader, self.quicSharedState, self.controlLoop, self.logger) = (
            stickyKeyLoader, quicSharedState, controlLoop, logger
        )
        let sessions = OIDCSessionRegistry(keys: quicSharedState.keySource, eventLoop: controlLoop, logger: logger)
        self.listenerResources = NodeWideListenerResources(configuration.node, name: nodeName, oidcSessions: sessions)
        self.authKeyRefresher =
            AuthKeyRefresher(authCache: self.listenerResources.authCache, controlLoop: controlLoop, logger: logger)
        var (random, counts, memory) = (FastRandomGenerator(seed: seed), LogLossCounters(), AccessLogMemory())
        let accessLog = AccessLog(configuration.log, counts: counts, memory: memory)
        // Run the steps that can throw first, before starting anything that would need cleanup.
        let keys = try stickyKeyLoader(configuration)
        let secured = try configuration.pools.map { try PoolTLS(for: $0, logger: logger) }
        self.spanExporter = SpanExporter(logger: logger)
        self.otlpClientFactory = OTLPClientFactory(nodeName: nodeName, apusVersion: version, eventLoop: controlLoop)
        self.spanExporter.setCollector(try self.otlpClientFactory.makeClient(for: configuration))
        let workers = try workerFactory.makeWorkers(accessLog, ErrorResponseWriter(nodeName: nodeName), &random)
        self.workers = workers
        self.accessLogs = AccessLogManager(accessLog, counts: counts, memory: memory, workers: workers, logger: logger)
        self.failureLogger = FailureLogger(workers: workers, logger: logger)
        self.certificateMonitor = CertificateFileMonitor(workers: workers, logger: logger)
        let environment =
            PoolSupervisorDependencies(configuration, nodeName: nodeName, onFailure: onBackendConnectFailure, now: now)
        let factory = PoolSupervisorFactory(workers, environment, controlLoop: controlLoop, logger: logger)
        self.supervisorFactory = factory
        self.clusterBridge = DataPlaneClusterBridge(
            gossipInterval: configuration.cluster?.gossipInterval ?? .milliseconds(100),
            rateLimitBuckets: self.listenerResources.tokenBuckets,
            clientConnectionCounts: self.listenerResources.clientConnectionCounts,
            logger: logger
        )
        let supervisors = zip(configuration.pools, secured).map { pool, tls in
            factory.makeSupervisor(for: pool, tls: tls, seed: random.next(), stickyKeys: keys[pool.name], previous: nil)
        }
        self.overloadMonitor = OverloadMonitor(
            configuration.node,
            workers: workers,
            cache: self.listenerResources.cache,
            shares: MemoryShares(resources: self.listenerResources, spanExporter: self.spanExporter, workers: workers),
            logs: self.accessLogs,
            cluster: clusterBridge,
            logger: logger
        )
        self.sharedSocketPolicy = SharedSocketAcceptPolicy(connectionCounter: self.overloadMonitor.connectionSemaphore)
        self.listenerOpener = ListenerOpener(
            inheritedSockets: inheritedSockets,
            resources: self.listenerResources,
            quicSharedState: quicSharedState,
            acceptState: self.clusterBridge.acceptState,
            sharedSocketPolicy: self.sharedSocketPolicy,
            workers: workers,
            logger: logger
        )
        self.state = NIOLockedValueBox(State(configuration: configuration, supervisors: supervisors, random: random))
        self.installInitialPools(supervisors)
    }

    /// Connects the workers to each other, and passes the pools to the workers and the cluster.
    private func installInitialPools(_ supervisors: [PoolSupervisor]) {
        let snapshots: [ObjectIdentifier: PoolSnapshot] = supervisors.snapshotsByPoolID
        for worker in workers {
            worker.spanBuffer.exporter = self.spanExporter
            worker.readinessResponder = self.readinessResponder
            worker.observations.deliver = { [controlLoop, clusterBridge] batch in
                controlLoop.execute { clusterBridge.record(batch) }
            }
            worker.setPeerWorkers(workers)
            worker.applyPoolChanges(
                ListPatch(all: supervisors.map(\.sharedPool)),
                snapshots: snapshots
            )
        }
        // Register the pools with the cluster now, so that persisted backend overrides apply as soon as they are
        // loaded.
        self.clusterBridge.setPools(ListPatch(all: supervisors))
    }

    // MARK: Status

    /// The listeners' names and the addresses they are bound to, with the ports that the kernel chose.
    package var listenerAddresses: [(name: String, address: Endpoint)] {
        self.state.withLockedValue { state in
            let bound = [state.openingListener].compactMap(\.self) + state.boundListeners
            return state.listeners.map { ($0.name, Endpoint($0.address)) }
                + bound.map { ($0.listener.name, Endpoint($0.socket.localAddress)) }
        }
    }

    /// The names of listeners whose sockets have failed.
    package var failedListenerNames: [String] {
        self.state.withLockedValue { $0.listeners }.filter { $0.acceptor?.hasSocketFailed ?? false }.map(\.name)
    }

    // MARK: Maintenance

    /// The listeners with TLS, including those about to open.
    package var tlsListeners: [(name: String, tls: ListenerTLS)] {
        self.state.withLockedValue { state in
            let coming = [state.openingListener].compactMap(\.self) + state.boundListeners
            let all = state.listeners.map { ($0.name, $0.tls) } + coming.map { ($0.listener.name, $0.settings.tls) }
            return all.compactMap { name, tls in tls.map { (name, $0) } }
        }
    }

    /// Starts reloading the certificate, password, key, map and error page files that have changed.
    package func refreshFiles() {
        let (listeners, pools) = self.state.withLockedValue { ($0.listeners, $0.pools) }
        self.certificateMonitor.reloadChangedCertificates(listeners: listeners, pools: pools)
        self.authKeyRefresher.reloadAuthFiles()
        self.listenerResources.mapLoader.reloadChangedFiles(self.logger)
        for page in self.errorPageFiles {
            page.reloadInBackground { [logger] result in
                guard case .rejected(let reason) = result else { return }
                logger.error("failed to reload error page; keeping the previous one", metadata: ["reason": "\(reason)"])
            }
        }
    }

    private var errorPageFiles: [any ReloadableFromFiles] {
        self.state.withLockedValue { $0.listeners }.flatMap(\.routes.errorPages.files)
    }

    /// Why each unusable error page, password file, JWT key file or access log file cannot be used.
    package var fileErrors: Set<String> {
        Set((self.errorPageFiles + self.listenerResources.authCache.watchedAuthFiles).compactMap(\.changeTracker.error))
            .union(self.accessLogs.fileErrors)
    }

    /// Starts polling the files of `file_exists` conditions.
    package func pollFlagFiles() {
        self.listenerResources.flagFiles.poll { [logger] path, event in
            switch event {
            case .created: logger.notice("flag file created", metadata: ["file": "\(path)"])
            case .removed: logger.notice("flag file removed", metadata: ["file": "\(path)"])
            case .failed(let reason):
                logger.error(
                    "failed to check flag file; keeping its last state",
                    metadata: ["file": "\(path)", "reason": "\(reason)"]
                )
            }
        }
    }

    /// Flushes finished spans and starts any export that is due.
    ///
    /// Call it every second.
    package func exportSpans() {
        for worker in self.spanActivity.active(self.workers) { worker.eventLoop.execute { worker.spanBuffer.flush() } }
        self.spanExporter.exportPending()
    }

    // MARK: Shutdown

    /// Closes everything and flushes the access log.
    ///
    /// Further calls do nothing.
    package func shutdown() async {
        let (wasShutDown, supervisors) = self.state.withLockedValue { state in
            defer { state.isShutDown = true }
            return (state.isShutDown, state.supervisors)
        }
        guard !wasShutDown else { return }
        await self.stopAccepting()
        try? await self.controlLoop.submit {
            self.clusterBridge.stop()
            for supervisor in supervisors { supervisor.stop() }
        }.get()
        for worker in self.workers {
            try? await worker.eventLoop.submit { worker.stop() }.get()
            try? await worker.epollLoop.shutdownGracefully()
        }
        await self.accessLogs.close()
        await self.spanExporter.finish()
    }
}
