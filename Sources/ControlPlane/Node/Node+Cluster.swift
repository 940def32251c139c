import ApusConfiguration
import Backends
import Base
import Certificates
import Cluster
import Control
import Discovery
import Gossip
import Kubernetes
import Logging
import NIOCore
import Proxy
import ServiceLifecycle

extension Node {
    /// The node's identity, configuration and shared dependencies, from which its cluster services are built.
    struct ClusterContext {
        var configuration: Configuration
        var name: String
        /// The node's instance number on its host.
        var instance: Int?
        var logger: Logger
        /// The Ingress controller, which also shares its cached Kubernetes objects with other cluster members.
        ///
        /// Nil if Kubernetes is not configured.
        let ingressController: IngressController?
        let rpc: MemberRPC
        let directory: StateDirectory

        init(_ configuration: Configuration, name: String, instance: Int?, directory: StateDirectory, _ logger: Logger)
        {
            self.directory = directory
            (self.configuration, self.name, self.instance, self.logger) = (configuration, name, instance, logger)
            self.ingressController = Node.ingressController(for: configuration, instance: instance)
            self.rpc = MemberRPC(node: name, hasClusterKey: configuration.canSendSecretsToMembers)
        }
    }

    /// Creates the cluster service.
    ///
    /// Without a `cluster` section, the node is a cluster of one.
    ///
    /// - Parameters:
    ///   - context: The node's identity and configuration.
    ///   - proxy: Receives the members' reports.
    ///   - discovery: Receives added and removed backends, and queries members for names.
    ///   - readiness: Is notified when the node has joined.
    ///   - sampler: Handles members' queries for this node's statistics.
    ///   - certificates: Shares certificates with the members.
    ///   - overrideCleanup: Tracks which backends the members report.
    ///   - eventLoop: The control loop.
    /// - Returns: The service, not yet running.
    /// - Throws: If an address or the key file is invalid.
    static func makeCluster(
        _ context: ClusterContext,
        _ proxy: ProxyServer,
        _ discovery: Discovery,
        _ readiness: NodeReadiness,
        _ sampler: StatisticsSampler,
        _ certificates: CertificateManager,
        _ overrideCleanup: OverrideSweeper,
        on eventLoop: any EventLoop
    ) throws -> ClusterService {
        let section = context.configuration.cluster?.forInstance(context.instance)
        var hooks = ClusterHooks()
        let additions = BackendListOverrideCache { discovery.apply($0) }
        let (dataPlane, quic, rpc) = (proxy.clusterBridge, proxy.quicSharedState, context.rpc)
        let host = context.configuration.node.host ?? self.hostName()
        discovery.forbidAdminPortsAsBackends(instanceCount: context.instance ?? 1)
        if section == nil {
            hooks.onViewChanged = { view in
                dataPlane.apply(view.overrides)
                additions.apply(view.overrides)
                overrideCleanup.update(view.overrides)
            }
        } else {
            hooks.onViewChanged = { view in
                dataPlane.apply(view)
                quic.updateMembers(from: view)
                additions.apply(view.overrides)
                overrideCleanup.update(view.overrides)
                certificates.updateMembers(from: view)
                rpc.updateMembers(from: view)
                for member in view.members where member.metadata.host == host {
                    discovery.forbidAdminPortsAsBackends(instanceCount: Int(member.metadata.instance))
                }
            }
            hooks.onCertificateDigest = { certificates.didReceiveDigest($1, from: $0) }
            hooks.onCertificateRequest = { certificates.respondToPull($0, from: $1) }
            hooks.localDNSResult = { discovery.lookupResult(for: $0) }
            let ingresses = context.configuration.canSendSecretsToMembers ? context.ingressController : nil
            hooks.onPeerQuery = {
                rpc.dispatchRequest($0) ?? ingresses?.respondToMemberQuery($0) ?? sampler.respondToMemberQuery($0)
            }
            hooks.onLoadReport = { member, report, now in
                dataPlane.receive(report, from: member, at: now)
                overrideCleanup.recordReportedBackends(in: report, at: now)
            }
            hooks.connectCallbacks(to: dataPlane)
            hooks.onJoined = { readiness.markClusterJoined() }
            hooks.onRenamed = { readiness.recordNodeNameAfterConflict($0) }
        }
        let cluster = try ClusterService(
            settings: self.clusterSettings(context, section),
            hooks: hooks,
            eventLoop: eventLoop,
            wallClock: { WallClock.unixMilliseconds },
            logger: context.logger
        )
        overrideCleanup.setCluster(cluster)
        dataPlane.onOverridesRetargeted = { [weak cluster] in cluster?.setOverrideTargets(from: $0) }
        guard section != nil else { return cluster }
        discovery.setPeerFallbackLookups(PeerAssistedDiscoveryLookups(of: cluster))
        certificates.enableClusterSharing(over: cluster)
        rpc.setCluster(cluster)
        dataPlane.onHealthReportsChanged = { [weak cluster] in cluster?.healthReportsChanged() }
        dataPlane.configureTransport(on: eventLoop) { [weak cluster] in cluster?.send($0, to: $1) }
        return cluster
    }

    private static func clusterSettings(
        _ context: ClusterContext,
        _ section: Configuration.Cluster?
    ) throws -> ClusterSettings {
        var settings = ClusterSettings(
            nodeName: context.name,
            epoch: MemberIdentity.epoch(forProcessStartedAt: WallClock.unixMilliseconds),
            metadata: self.memberMetadata(context),
            bindAddress: try section.map { try (GossipAddressSelector($0)?.endpoint() ?? $0.address).socketAddress },
            security: section?.security.settings ?? .insecure,
            stateDirectory: context.configuration.node.stateDirectory
        )
        settings.adoptedFiles = context.directory.adoptedFiles(of: .overrides)
        settings.stateFileProblems = context.directory.problems
        guard let section else { return settings }
        settings.advertiseAddress = try section.advertisedAddress?.socketAddress
        settings.seeds = section.seedAddresses.compactMap { endpoint in
            switch endpoint {
            case .ip(let host, let port), .host(let host, let port): .init(host: host, port: port)
            case .unix: nil
            }
        }
        // The rest of the timeout is for finding a member and for copying its state.
        settings.gossip.maxSeedResolutionDelay = max(
            .zero,
            section.joinTimeout - settings.gossip.peerDiscoveryTimeout * 2
        )
        settings.clusterName = section.name
        settings.gossipInterval = section.gossipInterval
        return settings
    }

    /// Creates the service that publishes the node's readiness to the cluster.
    static func readinessPublisher(_ context: ClusterContext, _ components: NodeComponents) -> any Service {
        ReadinessPublisher(
            cluster: components.cluster,
            readiness: components.readiness,
            reloader: components.reloader,
            metadata: self.memberMetadata(context)
        )
    }

    /// The metadata that the node advertises before it is ready.
    static func memberMetadata(_ context: ClusterContext) -> MemberMetadata {
        MemberMetadata(
            host: context.configuration.node.host ?? self.hostName(),
            instance: UInt16(clamping: context.instance ?? 0),
            zone: context.configuration.node.zone ?? "",
            version: BuildInfo.version
        )
    }
}

extension ClusterHooks {
    /// Sets the callbacks through which the cluster service exchanges health, load and balancing data with the data plane.
    fileprivate mutating func connectCallbacks(to dataPlane: DataPlaneClusterBridge) {
        self.onHealthReports = { dataPlane.receive($1, from: $0) }
        self.onDataPlaneMessage = { dataPlane.receive($1, from: $0) }
        self.onMemberGone = { dataPlane.removeMemberState($0) }
        self.sampleLoad = { dataPlane.makeLoadReport(at: $0) }
        self.sampleHealthReports = { dataPlane.healthReports(at: $0) }
    }
}

extension Endpoint {
    /// The address to bind to or to advertise.
    fileprivate var socketAddress: SocketAddress {
        get throws {
            switch self {
            case .ip(let host, let port), .host(let host, let port): try SocketAddress(ipAddress: host, port: port)
            case .unix(let path): try SocketAddress(unixDomainSocketPath: path)
            }
        }
    }
}

extension Configuration.Cluster.Security {
    /// The equivalent security setting of the cluster service.
    fileprivate var settings: ClusterSettings.Security {
        switch self {
        case .keyFile(let path): .keyFile(path)
        case .insecure: .insecure
        }
    }
}

extension CertificateManager {
    fileprivate func updateMembers(from view: ClusterView) {
        guard self.isSharedWithCluster else { return }
        let others = view.liveMembers.filter { $0.identity.name != view.localIdentity.name && $0.acceptsQueries }
        self.membersChanged(others.map(\.identity.name), localName: view.localIdentity.name)
    }
}

extension ClusterService {
    /// Reads `cluster.key_file` again, and returns a closure that activates its gossip encryption keys.
    func prepareKeyReload(recordingIn directory: StateDirectory) throws -> @Sendable () -> Void {
        guard let ring = try self.readKeyFile() else { return {} }
        return {
            self.replaceKeys(ring)
            directory.recordKeys(ring)
        }
    }
}
