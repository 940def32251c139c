import Gossip
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import ServiceLifecycle

@testable import Cluster

/// A node of a test's cluster, which records what it learns.
final class TestNode: Sendable {
    /// The events that the node's hooks received.
    struct Observed: Sendable {
        var views: [ClusterView] = []
        var loads: [MemberIdentity: [LoadReport]] = [:]
        var healthReports: [MemberIdentity: [HealthReport]] = [:]
        var gone: [MemberIdentity] = []
        var joins = 0
        /// The members that the node knew when it had joined.
        var othersWhenJoined: [String] = []
        var names: [String] = []
        /// The first byte of each query that the node has handled.
        var queries: [UInt8?] = []
        /// The hashes of other members' certificate records.
        var digests: [String: UInt64] = [:]
        /// The active overrides at the moment when the node had joined.
        var overridesWhenJoined: [BackendOverride] = []

        var view: ClusterView? { self.views.last }
        /// The overrides that add or remove backends.
        var additions: [BackendOverride] { (self.view?.overrides ?? []).filter { $0.kind == .addition } }

        /// The names of the other live members.
        var others: [String] {
            self.view?.liveMembers.map(\.identity.name).filter { $0 != self.view?.localIdentity.name } ?? []
        }

        func state(of name: String) -> MemberState? {
            self.view?.members.first { $0.identity.name == name }?.state
        }
    }

    let name: String
    let observed = Watched(Observed())
    let load = NIOLockedValueBox(LoadReport())
    let healthReports = NIOLockedValueBox<[HealthReport]>([])
    /// The node's simulated DNS results.
    let names = NIOLockedValueBox<[PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult]>([:])
    /// The certificate response, which is appended to the echoed request.
    let certificates = NIOLockedValueBox<[UInt8]?>(nil)
    let service: ClusterService
    let log = ClusterLogRecorder()
    private let group: ServiceGroup
    private let task: NIOLockedValueBox<Task<Void, any Error>?>

    /// Short times, so that tests do not wait long.
    static var gossip: GossipSettings {
        var settings = GossipSettings()
        settings.probePeriod = .milliseconds(100)
        settings.updateInterval = .milliseconds(20)
        settings.digestComparisonInterval = .milliseconds(100)
        settings.reconnectInterval = .milliseconds(100)
        settings.peerDiscoveryTimeout = .milliseconds(300)
        settings.suspicionTimeout = .milliseconds(600) ... .milliseconds(1_500)
        return settings
    }

    init(
        _ name: String,
        epoch: UInt64 = 1_000,
        seeds: [ClusterSettings.Seed] = [],
        security: ClusterSettings.Security = .insecure,
        cluster: String = "test",
        bind: SocketAddress? = nil,
        isAlone: Bool = false,
        advertise: SocketAddress? = nil,
        stateDirectory: String? = nil,
        adopting adoptedFiles: [String] = [],
        interval: Duration = .milliseconds(20),
        gossip: GossipSettings = TestNode.gossip,
        lookup: SeedResolver.Options = SeedResolver.Options(),
        wallClock: @escaping @Sendable () -> UInt64 = { 1_700_000_000_000 }
    ) throws {
        self.name = name
        var settings = ClusterSettings(
            nodeName: name,
            epoch: epoch,
            metadata: MemberMetadata(host: "host", zone: "here", version: "1"),
            bindAddress: isAlone ? nil : try bind ?? SocketAddress(ipAddress: "127.0.0.1", port: 0),
            advertiseAddress: advertise,
            seeds: seeds,
            security: security,
            clusterName: cluster,
            gossipInterval: interval,
            stateDirectory: stateDirectory
        )
        (settings.adoptedFiles, settings.gossip, settings.seedLookupOptions) = (adoptedFiles, gossip, lookup)
        var hooks = ClusterHooks()
        let (observed, load, healthReports) = (self.observed, self.load, self.healthReports)
        hooks.onViewChanged = { view in observed.change { $0.views.append(view) } }
        hooks.onLoadReport = { member, report, _ in observed.change { $0.loads[member, default: []].append(report) } }
        hooks.onHealthReports = { member, healthReports in
            observed.change { $0.healthReports[member, default: []] += healthReports }
        }
        hooks.onMemberGone = { member in observed.change { $0.gone.append(member) } }
        hooks.onJoined = {
            observed.change { observed in
                observed.joins += 1
                observed.othersWhenJoined = observed.others
                observed.overridesWhenJoined = observed.view?.overrides ?? []
            }
        }
        hooks.onRenamed = { name in observed.change { $0.names.append(name) } }
        let lists = self.names
        let certificates = self.certificates
        hooks.onCertificateRequest = { request, _ in certificates.withLockedValue { $0.map { request + $0 } } }
        hooks.onCertificateDigest = { name, digest in observed.change { $0.digests[name] = digest } }
        hooks.localDNSResult = { query in lists.withLockedValue { $0[query] } }
        hooks.onPeerQuery = { Self.echo($0, name: name, observed) }
        hooks.sampleLoad = { _ in load.withLockedValue { $0 } }
        hooks.sampleHealthReports = { _ in healthReports.withLockedValue { $0 } }
        let logger = self.log.logger
        let service = try ClusterService(
            settings: settings,
            hooks: hooks,
            eventLoop: MultiThreadedEventLoopGroup.singleton.next(),
            wallClock: wallClock,
            logger: logger
        )
        self.service = service
        var quiet = logger
        quiet.logLevel = .critical
        self.group = ServiceGroup(services: [service], logger: quiet)
        self.task = NIOLockedValueBox(nil)
    }

    /// Echoes a query with the node's name appended; an empty one gets no response.
    private static func echo(_ query: [UInt8], name: String, _ observed: Watched<Observed>) -> [UInt8]? {
        observed.change { $0.queries.append(query.first) }
        return query.isEmpty ? nil : query + Array(name.utf8)
    }

    /// Starts the node, and returns its address.
    @discardableResult
    func start() async throws -> ClusterSettings.Seed {
        let group = self.group
        self.task.withLockedValue { $0 = Task { try await group.run() } }
        let address = try await self.service.boundAddress
        return ClusterSettings.Seed(host: address.ipAddress ?? "", port: address.port ?? 0)
    }

    /// Shuts the node down, and waits for that.
    func stop() async throws {
        await self.group.triggerGracefulShutdown()
        try await self.task.withLockedValue { $0 }?.value
    }

    /// Stops the node without telling the others.
    func kill() async throws {
        let runner = self.service.gossipDriver
        try await runner.eventLoop.submit { runner.close() }.get()
        try await self.stop()
    }

    /// Waits until exactly these members are alive besides the node.
    func untilOthers(_ names: String...) async throws {
        try await self.observed.until { $0.others == names.sorted() }
    }

    /// Waits until an override is active here.
    func untilOverridden(_ subject: BackendOverride.Subject, _ value: UInt32?) async throws {
        try await self.observed.until { observed in
            observed.view.map { $0.overrides.first { $0.subject == subject }?.value == value } ?? false
        }
    }

    /// Waits until exactly these backend additions and removals are active.
    func untilListed(_ changes: [BackendOverride.Subject: UInt32]) async throws {
        try await self.observed.until { observed in
            observed.additions.count == changes.count
                && observed.additions.allSatisfy { changes[$0.subject] == $0.value }
        }
    }

    /// Waits until this many packets or transfers were dropped for a reason.
    func untilDropped(_ transport: GossipTrafficCount.Transport, _ reason: PacketDropReason, atLeast count: UInt64)
        async throws
    {
        while true {
            let dropped = await self.service.report().traffic.first {
                $0.transport == transport && $0.outcome == reason.name
            }
            if let dropped, dropped.packets >= count { return }
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    var identity: MemberIdentity {
        self.observed.value.view?.localIdentity ?? MemberIdentity(name: self.name, epoch: 0)
    }
}

/// Runs nodes for the length of a test.
func withNodes(_ nodes: [TestNode], _ body: () async throws -> Void) async throws {
    do {
        try await body()
    } catch {
        for node in nodes { try? await node.stop() }
        throw error
    }
    for node in nodes { try await node.stop() }
}
