import ApusConfiguration
import Base
import Certificates
import Cluster
import Control
import Discovery
import Gossip
import Logs
import NIOConcurrencyHelpers
import Proxy
import Statistics

extension Node {
    /// Creates the handlers through which admin endpoints get reports and execute commands.
    static func makeAdminHandlers(
        _ context: ClusterContext,
        _ components: NodeComponents,
        _ discovery: Discovery,
        _ sampler: StatisticsSampler,
        _ certificates: CertificateManager,
        _ hostCoordinator: SameHostInstanceCoordinator,
        clusterService: ClusterService
    ) -> AdminHandlers {
        let (proxy, reload, readiness) = (components.proxy, components.reloader, components.readiness)
        let cluster = context.configuration.cluster == nil ? nil : clusterService
        let (name, instance, started) = (context.name, context.instance, ContinuousClock.now)
        let overrideAdmin = BackendOverrideAdmin(
            cluster: clusterService,
            discovery: discovery,
            proxy: proxy,
            logger: context.logger
        )
        let listed = BackendListAdmin(
            cluster: clusterService,
            discovery: discovery,
            reloader: reload,
            overrideAdmin: overrideAdmin
        )
        let localNode = StatisticsSampler.LocalNode(name: name, cluster: cluster) { inFlight in
            .standalone(name: name, instanceNumber: instance, readiness: readiness, inFlightCount: inFlight)
        }
        var handlers = AdminHandlers(
            status: { await StatusReport(context, components, uptime: .now - started, cluster: cluster?.report()) },
            pools: { await Self.report(components, discovery).pools },
            backends: { pool, name in await proxy.report(ofBackend: name, inPool: pool) },
            configurationSourceErrors: { sampler.dynamicSourceErrors.withLockedValue { $0 } },
            members: {
                if let cluster { return await cluster.report().memberReports }
                return [localNode.standaloneMember(await proxy.inFlightCount())]
            },
            clusterOverview: { await sampler.overview($0, at: localNode)?.addingSources(of: discovery) },
            timeSeries: { await sampler.timeSeries($0, at: localNode) },
            applyBackendOverride: { command in
                await sampler.backendSurvey.enforceMinUp(of: command, at: localNode) {
                    await overrideAdmin.apply(command)
                }
            },
            forgetMember: { await Self.forgetMember($0, cluster: cluster) },
            checkConnectivity: { await cluster?.surveyConnectivity().map { ConnectivityReport($0) } },
            backendListOverrides: { await listed.report() },
            changeBackendList: { await listed.execute($0) },
            backendOverrides: { await overrideAdmin.report() },
            removeOverrides: { pool, backend in
                let outcome = await overrideAdmin.removeOverrides(pool: pool, backend: backend)
                await reload.applyBackendChanges()
                return outcome
            },
            certificates: { await certificates.statuses().map { CertificateReport($0) } },
            renewCertificate: { await Self.renewCertificate($0, certificates) },
            reload: { await reload.reload() },
            metrics: { await Self.metrics(components, discovery, sampler, certificates, at: localNode) },
            readiness: { readiness.report },
            hostReadiness: { hostCoordinator.readinessReport },
            isLive: { readiness.isLive }
        )
        handlers.unconfirmedMembers = OverrideReceipts(cluster: clusterService, rpc: context.rpc).unconfirmedMembers
        handlers.purge = { await components.purges.purge($0, in: cluster) }
        handlers.hasUsableBackend = { proxy.hasUsableBackend(inPool: $0) }
        handlers.poolState = sampler.backendSurvey.state
        handlers.backendStatus = { await sampler.backendSurvey.status(ofBackend: $1, inPool: $0, at: localNode) }
        return handlers
    }
}

extension Node {
    private static func metrics(
        _ components: NodeComponents,
        _ discovery: Discovery,
        _ sampler: StatisticsSampler,
        _ certificates: CertificateManager,
        at node: StatisticsSampler.LocalNode
    ) async -> [MetricFamily] {
        let cluster: ClusterReport? = await node.cluster?.report()
        let problems: [MetricFamily] = NodeMetricCatalog.problemFamilies(
            sampler.localOverview(at: node, cluster: cluster)
        )
        return NodeMetricCatalog.families(
            await Self.report(components, discovery),
            certificates: await certificates.statuses(),
            cluster: cluster
        ) + problems
    }

    /// Returns the data plane's report, extended with purge, readiness, log and discovery state.
    private static func report(_ components: NodeComponents, _ discovery: Discovery) async -> NodeReport {
        var report = await components.proxy.report()
        components.purges.addCounters(to: &report)
        report.isReady = components.readiness.report.ready
        report.droppedLogLines = Int(clamping: NodeLog.shared.droppedLineCount)
        report.addSources(of: discovery)
        return report
    }
}

extension NodeReport {
    fileprivate mutating func addSources(of discovery: Discovery) {
        let sources = Dictionary(grouping: discovery.sourceStatuses, by: \.pool)
        for index in self.pools.indices {
            self.pools[index].discoverySources = sources[self.pools[index].name, default: []].map { .init($0) }
        }
    }
}

extension ClusterOverview {
    /// Adds the state of this node's service discovery, unless the overview is of another member.
    fileprivate func addingSources(of discovery: Discovery) -> ClusterOverview {
        var overview: ClusterOverview = self
        if self.selectedMember ?? self.respondingNode == self.respondingNode {
            overview.report.addSources(of: discovery)
        }
        return overview
    }
}

extension StatusReport {
    /// Builds this node's status for the admin API.
    fileprivate init(
        _ context: Node.ClusterContext,
        _ components: NodeComponents,
        uptime: Duration,
        cluster: ClusterReport?
    ) async {
        let (proxy, readiness) = (components.proxy, components.readiness)
        self.init(
            name: context.name,
            instanceNumber: context.instance,
            version: BuildInfo.version,
            draining: readiness.isDraining,
            readiness: readiness.report,
            uptimeSeconds: uptime / .seconds(1),
            inFlight: await proxy.inFlightCount(),
            memberCount: cluster?.members.count { $0.state == .alive || $0.state == .suspect } ?? 1,
            cluster: cluster.map { ClusterStatus($0) },
            listeners: proxy.listenerAddresses.map { .init(name: $0.name, address: $0.address.text) }
        )
    }
}

extension MemberReport {
    /// The member report of a standalone node.
    fileprivate static func standalone(name: String, instanceNumber: Int?, readiness: NodeReadiness, inFlightCount: Int)
        -> MemberReport
    {
        var report: MemberReport = MemberReport(
            name: name,
            state: .alive,
            address: "",
            host: Node.hostName(),
            instanceNumber: instanceNumber,
            version: BuildInfo.version,
            ready: readiness.report.ready,
            draining: readiness.isDraining,
            startUnixMilliseconds: 0,
            inFlight: inFlightCount,
            secondsSinceLastReport: 0,
            isLocal: true
        )
        report.configuration = ConfigurationGroup.name(at: 0)
        return report
    }
}

extension PoolReport.DiscoverySource {
    init(_ source: DiscoverySourceStatus) {
        self.init()
        let kind: Kind =
            switch source.kind {
            case .host: .host
            case .srv: .srv
            case .file: .file
            case .url: .url
            }
        let state: State =
            switch source.state {
            case .current: .current
            case .held: .held
            case .missing: .missing
            case .unknown: .unknown
            }
        self.kind = OpenEnum(kind)
        self.name = source.name
        self.state = OpenEnum(state)
        self.entryCount = source.entryCount
        self.secondsSinceLastSuccess = source.timeSinceLastSuccess.map { $0 / .seconds(1) }
        self.failedLookupCount = source.failedLookupCount
        self.lastLookupError = source.error
    }
}
