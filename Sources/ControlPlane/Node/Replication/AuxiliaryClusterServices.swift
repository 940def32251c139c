import ApusConfiguration
import Cluster
import Control
import Gossip
import Proxy
import Rollouts
import ServiceLifecycle

/// The cluster-wide services other than balancing: bans, request inspection, OIDC sessions, rollouts, active
/// backends, sticky keys, purges, comparing configurations and moving client connections between hosts.
struct AuxiliaryClusterServices: Sendable {
    let rpc: MemberRPC
    private let proxy: ProxyServer
    private let banService: BanService
    private let requestInspection: RequestInspectionService
    private let oidcSessions: OIDCSessionService
    private let singleActive: SingleActiveService
    private let stickyKeys: StickyKeyService
    private let domains: DomainService
    private let purges: PurgeService
    private let startupSyncBarrier: StartupStateSyncBarrier
    private let rolloutService: RolloutService
    private let comparer: ConfigurationComparer
    private let drainService: ClientConnectionDrainService
    /// The services that have no work without other members.
    private let memberServices: [any Service]

    init(_ part: Node.ClusterContext, _ parts: NodeComponents, lists: AddressListDownloader) {
        let (proxy, reloader) = (parts.proxy, parts.reloader)
        self.banService = BanService(proxy.bans, part, client: lists) { reloader.effectiveConfiguration }
        let history = parts.rolloutLoader?.checkpoint.history ?? RolloutHistory()
        self.rolloutService = RolloutService(
            RolloutAgent(part, parts, banService: self.banService),
            history: history,
            rpc: part.rpc,
            logger: part.logger
        )
        self.comparer = ConfigurationComparer(rpc: part.rpc, parts, rollouts: self.rolloutService)
        (self.rpc, self.proxy, self.purges) = (part.rpc, proxy, parts.purges)
        self.drainService = ClientConnectionDrainService(components: parts)
        self.memberServices =
            part.configuration.cluster == nil ? [] : [self.comparer, ConnectionRebalancingService(part, parts)]
        self.requestInspection = RequestInspectionService(of: proxy, rpc: part.rpc)
        self.oidcSessions = OIDCSessionService(proxy.oidcSessions, part)
        self.singleActive = SingleActiveService(part, parts)
        self.stickyKeys = StickyKeyService(proxy.stickyKeys, part)
        self.domains = parts.certificates.domains
        let holders: StartupStateSyncBarrier.Holders = .init(
            cluster: parts.cluster,
            certificates: parts.certificates,
            bans: self.banService,
            tables: [
                .bans: self.banService.replicators.clients, .bannedNetworks: self.banService.replicators.networks,
                .sessions: self.oidcSessions.replicator, .stickyKeys: self.stickyKeys.replicator,
                .activeBackends: self.singleActive.replicator, .domains: self.domains.replicator,
            ],
            rateLimits: RateLimitCopier(proxy.rateLimitBuckets, rpc: part.rpc),
            rollouts: self.rolloutService
        )
        self.startupSyncBarrier = StartupStateSyncBarrier(holders, readiness: parts.readiness, part)
    }

    /// Loads persisted state before the node accepts requests.
    func restorePersistedState() async {
        await self.banService.loadSavedBansAndBlocklists()
        await self.oidcSessions.replicator.restore()
        await self.singleActive.replicator.restore()
        await self.stickyKeys.replicator.restore()
        await self.domains.replicator.restore()
    }

    var services: [any Service] {
        [self.banService, self.requestInspection, self.oidcSessions, self.startupSyncBarrier, self.rolloutService]
            + [self.singleActive, self.stickyKeys, self.domains, self.purges, self.drainService] + self.memberServices
    }

    func shutDown() { self.rpc.shutDown() }

    /// Adds these services' reports and commands to the admin handlers.
    func extendAdminHandlers(_ adminHandlers: AdminHandlers) -> AdminHandlers {
        var extended = self.domains.extendAdminHandlers(adminHandlers)
        extended.banCommandHandler = self.banService
        extended.requestInspector = self.requestInspection
        extended.rolloutCommandHandler = self.rolloutService
        extended.explainRequest = { try await self.proxy.explain($0) }
        extended.compareConfigurations = { await self.comparer.diff() }
        extended.status = {
            var status: StatusReport = await adminHandlers.status()
            status.activeBackends = self.singleActive.reports
            return status
        }
        extended.members = {
            await adminHandlers.members()
                + self.singleActive.unlistedMembers.sorted(by: <).map { MemberReport(unlisted: $0.key, host: $0.value) }
        }
        extended.forgetMember = { await self.forgetMember($0, inGossip: adminHandlers.forgetMember) }
        extended.unconfirmedMembers = { pool, backend in
            async let unreachable: [String: String] = self.singleActive.unreachableMembers(pool: pool)
            let unconfirmed: [String: String] = await adminHandlers.unconfirmedMembers(pool, backend) ?? [:]
            let all: [String: String] = await unreachable.merging(unconfirmed) { $1 }
            return all.isEmpty ? nil : all
        }
        extended.clusterOverview = { query in
            async let rollouts = self.rolloutService.dashboardReport()
            var overview = await adminHandlers.clusterOverview(query)
            overview?.rollouts = await rollouts
            return overview
        }
        extended.metrics = {
            await adminHandlers.metrics() + NodeMetricCatalog.families(of: self.banService)
                + NodeMetricCatalog.families(of: self.domains)
        }
        return extended
    }

    /// Forgets a member that gossip lists, or that only the `single_active` pools still count.
    private func forgetMember(_ name: String, inGossip forget: @Sendable (String) async -> AdminCommandOutcome) async
        -> AdminCommandOutcome
    {
        let unlistedHost: String? = self.singleActive.unlistedMembers[name]
        let host: String? = unlistedHost ?? self.rpc.allMembers.first { $0.identity.name == name }?.metadata.host
        let outcome: AdminCommandOutcome = unlistedHost == nil ? await forget(name) : .done
        if outcome == .done, let host { await self.singleActive.forget(member: name, on: host) }
        return outcome
    }
}

/// The node components that admin API reports and commands operate on.
struct NodeComponents: Sendable {
    /// The loader of the rolled-out configuration.
    ///
    /// Nil, like `rolloutValidator`, if the node does not use rollouts.
    let rolloutLoader: RolloutConfigurationLoader?
    let rolloutValidator: RolloutValidator?
    let proxy: ProxyServer
    let reloader: ConfigurationReloader
    let readiness: NodeReadiness
    let purges: PurgeService
    let cluster: ClusterService
    let certificates: CertificateSyncService
}
