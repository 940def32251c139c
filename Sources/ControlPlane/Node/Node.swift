package import ApusConfiguration
package import Base
import Certificates
import Cluster
package import ConfigurationReader
import Control
package import Discovery
import Glibc
package import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import Proxy
import ServiceLifecycle
import Systemd
import UnixSignals

/// A running Apus node, which builds the data plane, cluster services and endpoints and manages their lifecycle.
package final class Node: Sendable {
    private let name: String
    private let logger: Logger
    private let directory: StateDirectory
    private let runMarker: RunMarker
    private let controlEventLoopGroup: MultiThreadedEventLoopGroup
    private let proxy: ProxyServer
    private let discovery: Discovery
    private let readiness: NodeReadiness
    private let hostCoordinator: SameHostInstanceCoordinator
    private let reloader: ConfigurationReloader
    private let statisticsSampler: StatisticsSampler
    private let certificates: CertificateSyncService
    private let clusterServices: [any Service]
    /// The cluster service, which is a cluster of one if the configuration has no `cluster` section.
    private let cluster: ClusterService
    private let backendOverrideCleanup: OverrideSweeper
    let auxiliaryClusterServices: AuxiliaryClusterServices
    private let containerService: ContainerLabelSyncService
    private let ingressService: KubernetesSyncService?
    private let adminServer: AdminServer?
    private let metricsServer: MetricsServer?
    private let healthServer: HealthServer?

    /// Builds a node, opening nothing except the access log.
    ///
    /// - Parameters:
    ///   - configuration: The initial configuration.
    ///   - instance: The instance number N on this host, from 1. The name gets the suffix `-N`, and the admin port is
    ///     offset by N - 1.
    ///   - directory: The state directory, which was opened before `shared` was loaded from it.
    ///   - logger: The node's logger.
    ///   - lookup: Resolves backend names. Nil uses the configured name servers and the system resolver.
    ///   - first: The initial configuration from containers, see ``initialContainers(for:of:)``.
    ///   - containers: Streams later container changes.
    ///   - shared: The configuration distributed by rollouts, or nil if the node does not use them.
    ///   - load: Reads the configuration again for a reload.
    /// - Throws: If an inherited socket, a certificate or a key is invalid.
    package init(
        configuration: Configuration,
        instance: Int?,
        directory: StateDirectory,
        logger: Logger,
        lookingUp lookup: (any NameResolver)? = nil,
        adding first: DynamicConfigSourceState? = nil,
        watching containers: @escaping ContainerConfigurationSource = Node.emptyContainerUpdates,
        sharing shared: RolloutConfigurationLoader? = nil,
        reading load: @escaping @Sendable () throws(InvalidConfigurationError) -> Configuration = Node
            .failingConfigurationLoader
    ) throws {
        self.name = Self.nodeName(configuredName: configuration.node.name, instanceNumber: instance)
        let logger = logger.withNodeMetadata(node: self.name)
        let inherited = try InheritedSockets.takeFromSystemd()
        let merged = MergedConfiguration(configuration.assigningInheritedSockets(inherited), first)
        let configuration = merged.effectiveConfiguration
        Self.warnAboutUnusedSockets(inherited, in: configuration, logger: logger)
        self.runMarker = RunMarker(node: self.name, in: configuration.node.stateDirectory)
        (self.logger, self.controlEventLoopGroup) = (logger, MultiThreadedEventLoopGroup(numberOfThreads: 1))
        let controlLoop = controlEventLoopGroup.next()
        let lists = AddressListDownloader(on: controlLoop, logger: logger)
        let lookup = lookup ?? Resolver(configuration.resolver)
        let discovery = Discovery(nameResolver: lookup, fetching: { await lists.fetch($0, $1) }, logger: logger)
        let part = ClusterContext(configuration, name: self.name, instance: instance, directory: directory, logger)
        let proxy = try Self.makeProxy(part, discovery, controlLoop, inherited)
        let readiness = NodeReadiness(proxy: proxy, part) { discovery.neverLoadedSourceNames }
        let observer = StatisticsSampler(of: proxy, readiness: readiness, discovery: discovery)
        (self.discovery, self.proxy, self.readiness, self.statisticsSampler) = (discovery, proxy, readiness, observer)
        let cleanup = OverrideSweeper(discovery: discovery, logger: logger)
        let certificates = Self.makeCertificateManager(part, proxy, readiness, lookup, controlLoop)
        self.cluster =
            try Self.makeCluster(part, proxy, discovery, readiness, observer, certificates, cleanup, on: controlLoop)
        let cluster = configuration.cluster == nil ? nil : self.cluster
        let operators = try AdminServerFactory(configuration, instance: instance)
        self.reloader = ConfigurationReloader(
            of: proxy,
            discovery: discovery,
            readiness: readiness,
            configuration: merged,
            sourceErrors: observer.dynamicSourceErrors,
            logger: logger,
            loadConfiguration: { () throws(InvalidConfigurationError) in try load().assigningInheritedSockets(inherited)
            }
        ) { try operators.prepareTokenReload(beforeActivation: cluster?.prepareKeyReload(recordingIn: directory)) }
        self.containerService = ContainerLabelSyncService(source: containers, reloader: self.reloader)
        self.ingressService = KubernetesSyncService(part, reload: self.reloader, discovery: discovery, cluster: cluster)
        self.certificates = CertificateSyncService(certificates, self.reloader, proxy, readiness, part)
        let parts = NodeComponents(
            rolloutLoader: shared,
            rolloutValidator: shared?.makeValidator(inheritedSockets: inherited, nameResolver: lookup),
            proxy: proxy,
            reloader: self.reloader,
            readiness: readiness,
            purges: PurgeService(proxy, readiness, part),
            cluster: self.cluster,
            certificates: self.certificates
        )
        self.clusterServices = cluster.map { [$0, Self.readinessPublisher(part, parts)] } ?? []
        self.auxiliaryClusterServices = AuxiliaryClusterServices(part, parts, lists: lists)
        let host = SameHostInstanceCoordinator(part, proxy: proxy, readiness: readiness, sockets: inherited)
        (self.hostCoordinator, self.backendOverrideCleanup, self.directory) = (host, cleanup, directory)
        let own =
            Self.makeAdminHandlers(part, parts, discovery, observer, certificates, host, clusterService: self.cluster)
        let routes = self.auxiliaryClusterServices.extendAdminHandlers(host.extendAdminHandlers(own))
        (self.adminServer, self.metricsServer) = operators.makeServers(routes, controlEventLoopGroup, logger)
        self.healthServer = try Self.makeHealthServer(part, inherited, readiness, host, routes, controlEventLoopGroup)
    }

    private var healthAdminAndMetricsServers: [any Service] {
        [self.healthServer as (any Service)?, self.adminServer, self.metricsServer].compactMap(\.self)
    }

    private static func makeProxy(
        _ context: ClusterContext,
        _ discovery: Discovery,
        _ controlLoop: any EventLoop,
        _ inheritedSockets: [InheritedSocket]
    ) throws -> ProxyServer {
        let (configuration, nodeName, logger) = (context.configuration, context.name, context.logger)
        let keys = self.makeCookieAndQUICKeySource(context)
        return try ProxyServer(
            configuration: discovery.applyWithoutLookups(configuration),
            nodeName: nodeName,
            workerFactory: .dedicatedThreads(count: configuration.node.threadCount ?? ProcessLimits.usableCoreCount),
            controlLoop: controlLoop,
            logger: logger,
            inheritedSockets: inheritedSockets,
            stickyKeyLoader: self.makeStickyKeyLoader(defaultKeySource: keys),
            quicSharedState: QUICSharedState(
                node: nodeName,
                host: configuration.node.host ?? self.hostName(),
                keys: keys
            ),
            version: BuildInfo.version,
            // Workers are never freed, and must not keep the resolver's thread.
            onBackendConnectFailure: { [weak discovery] in discovery?.recordConnectFailure(pool: $0, backend: $1) },
            seed: UInt64.random(in: .min ... .max)
        )
    }

    /// The default loader, which fails because there is no file to reload.
    @Sendable package static func failingConfigurationLoader() throws(InvalidConfigurationError) -> Configuration {
        throw InvalidConfigurationError(["error: this node has no configuration file"])
    }

    /// Runs until the drain after SIGTERM or SIGINT completes, or until a service fails.
    ///
    /// - Parameter handlesSignals: Whether signals stop the node. If false, the enclosing service group does.
    /// - Throws: If a listener or an endpoint cannot be opened.
    package func run(handlesSignals: Bool = true) async throws {
        for number in [SIGPIPE, SIGXFSZ] { signal(number, SIG_IGN) }
        if handlesSignals { StartupSignalRecorder.catchSignals() }
        do {
            // Bind the listeners first, so that a node that cannot bind them logs nothing but that error.
            try await self.proxy.bindListeners()
        } catch {
            await self.shutDown()
            throw error
        }
        let adopted: [String] = self.directory.adoptedFiles(of: .certificates)
        await self.certificates.manager.loadStoredCertificates(self.reloader.acmeSettings, adopting: adopted)
        await self.auxiliaryClusterServices.restorePersistedState()
        if self.clusterServices.isEmpty { await self.cluster.startStandalone() }
        let forceQuit: ForceQuitHandler = ForceQuitHandler()
        // Services shut down in reverse order, so the health, admin and metrics servers stay up until the data plane is drained.
        let signals: [any Service] =
            handlesSignals ? [ReloadSignalService(reloader: self.reloader), LogRotationService(proxy: self.proxy)] : []
        let clusterServices = self.clusterServices.map { service in
            DelayedStartService(service: service) { try await self.waitUntilEndpointsBound() }
        }
        // Kubernetes pod updates must still be applied while the data plane drains.
        let ingresses: [any Service] = self.ingressService.map { [$0] } ?? []
        let services =
            signals + self.healthAdminAndMetricsServers + clusterServices + ingresses
            + self.auxiliaryClusterServices.services + [
                self.statisticsSampler, self.backendOverrideCleanup,
                StateFileRetryService(problems: self.directory.problems),
                ProxyService(
                    waitUntilControlEndpointsBound: {
                        try await self.waitUntilEndpointsBound()
                        for case let cluster as ClusterService in self.clusterServices {
                            try await cluster.waitUntilBound()
                        }
                    },
                    proxy: self.proxy,
                    readiness: self.readiness,
                    hostCoordinator: self.hostCoordinator,
                    reloader: self.reloader,
                    discovery: self.discovery,
                    forceQuit: forceQuit,
                    runMarker: self.runMarker,
                    nodeName: self.name,
                    logger: self.logger
                ),
                self.certificates, self.containerService, WatchdogRestartService(readiness: self.readiness),
            ]
        var groupLogger = self.logger
        groupLogger.logLevel = max(groupLogger.logLevel, .error)
        let group = ServiceGroup(
            configuration: ServiceGroupConfiguration(
                services: services.map { .init(service: $0) },
                gracefulShutdownSignals: handlesSignals ? [.sigterm] : [],
                logger: groupLogger
            )
        )
        if handlesSignals {
            await forceQuit.install(onFirst: group.triggerGracefulShutdown, onSecond: self.runMarker.remove)
        }
        do {
            try await group.run()
        } catch {
            await self.shutDown()
            throw error
        }
        await self.shutDown()
    }

    /// Waits until the health, admin and metrics servers are bound, and throws if one fails.
    private func waitUntilEndpointsBound() async throws {
        do {
            _ = try await self.healthServer?.boundAddress
            _ = try await self.adminServer?.boundAddress
            _ = try await self.metricsServer?.boundAddress
        } catch let error as ControlServerError where error.reason == .stopped {
            // The server stopped before it was bound because the node is shutting down, either on request or after another server failed.
            try Task.checkCancellation()
        }
    }

    private func shutDown() async {
        await self.proxy.shutdown()
        await self.cluster.close()
        self.auxiliaryClusterServices.shutDown()
        self.runMarker.remove()
        self.directory.problems.removeAll()
        self.directory.unlock()
        try? await self.controlEventLoopGroup.shutdownGracefully()
    }

    /// Reloads the configuration, as SIGHUP does.
    ///
    /// An invalid configuration changes nothing.
    package func reloadConfiguration() async {
        _ = await self.reloader.reload()
    }

    /// The listeners' names and bound addresses, once they are open.
    package var listeners: [(name: String, address: Endpoint)] { self.proxy.listenerAddresses }

    package var isReady: Bool { self.readiness.report.ready }

    /// Waits until the node accepts connections or its startup deadlines have passed.
    package func waitUntilStarted() async throws {
        try await self.readiness.waitUntilStarted()
    }

    package func waitUntilReady() async throws {
        try await self.readiness.waitUntilReady()
    }

    /// The bound address of the admin API, or nil if it is disabled.
    package var adminAddress: Endpoint? {
        get async throws { try await self.adminServer?.boundAddress }
    }

    /// The bound address of the metrics server, or nil if none is configured.
    package var metricsAddress: Endpoint? {
        get async throws { try await self.metricsServer?.boundAddress }
    }

    private static func makeHealthServer(
        _ context: ClusterContext,
        _ inherited: [InheritedSocket],
        _ readiness: NodeReadiness,
        _ hostCoordinator: SameHostInstanceCoordinator,
        _ adminHandlers: AdminHandlers,
        _ group: any EventLoopGroup
    ) throws -> HealthServer? {
        guard let health = context.configuration.healthEndpoint else { return nil }
        let sockets = inherited.filter {
            $0.kind == .stream
                && $0.isSelected(bySocketSetting: health.systemdSocketName, listenerAddress: health.address)
        }.map(\.descriptor)
        guard !sockets.isEmpty || health.address != nil else {
            throw MissingHealthSocketError(socketName: health.systemdSocketName ?? "")
        }
        return HealthServer(
            endpoint: health.address ?? .ip("0.0.0.0", port: 0),
            inherited: sockets,
            waitForSiblings: { if !sockets.isEmpty { try await readiness.waitUntilSiblingInstancesKnown() } },
            shouldAccept: { sockets.isEmpty || hostCoordinator.shouldAcceptProbes },
            onProbe: { address, pool in
                let target: ReadinessProbe.Target = pool.map { .pool($0) } ?? .node
                hostCoordinator.record(ReadinessProbe(from: address, of: target, isSocketShared: !sockets.isEmpty))
            },
            sources: adminHandlers,
            group: group,
            logger: context.logger
        )
    }

    /// Warns about unused systemd sockets, whose clients would wait forever.
    private static func warnAboutUnusedSockets(
        _ sockets: [InheritedSocket],
        in configuration: Configuration,
        logger: Logger
    ) {
        var logged: Set<String> = []
        // Warn once per socket name, because an HTTP/3 port has many sockets with the same name.
        for socket in sockets where !configuration.uses(socket) && logged.insert(socket.name).inserted {
            logger.warning("systemd passed a socket that nothing uses", metadata: ["socket": "\(socket.name)"])
        }
    }

    static func nodeName(configuredName: String?, instanceNumber: Int?) -> String {
        let name = configuredName ?? self.hostName()
        return instanceNumber.map { "\(name)-\($0)" } ?? name
    }

    static func hostName() -> String {
        var buffer = [CChar](repeating: 0, count: 256)
        let result = gethostname(&buffer, buffer.count - 1)
        let name = String(nulTerminated: buffer)
        return result == 0 && !name.isEmpty ? name : "apus"
    }
}

extension Endpoint {
    /// Returns the address of instance N, whose port is offset by N - 1 or whose socket file name gets `-N`.
    ///
    /// Instances are numbered from 1. Instance 1 and nil use the address unchanged.
    package func forInstance(_ instance: Int?) -> Endpoint {
        guard let instance, instance > 1 else { return self }
        switch self {
        case .ip(let host, let port): return port == 0 ? self : .ip(host, port: port + instance - 1)
        case .host: return self
        case .unix(let path):
            let stem = path.hasSuffix(".sock") ? String(path.dropLast(5)) : path
            return .unix("\(stem)-\(instance).sock")
        }
    }
}

/// Thrown if systemd did not pass the configured health socket and there is no fallback address.
struct MissingHealthSocketError: Error, CustomStringConvertible {
    var socketName: String

    var description: String {
        "health: systemd passed no stream socket named \(socketName), and health.address is not set"
    }
}

extension Logger {
    fileprivate func withNodeMetadata(node name: String) -> Logger {
        var logger = self
        logger[metadataKey: "node"] = "\(name)"
        return logger
    }
}
