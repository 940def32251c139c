import ApusConfiguration
import Base
import Certificates
import Control
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import SharedTables

/// Replicates and saves on-demand certificates, even on a node without `on_demand`, and reports their state.
struct DomainService: Service {
    /// The state of the on-demand certificates, without any name.
    struct Summary: Sendable {
        /// The number of names in each state, or nil if `on_demand` is not configured.
        var counts: [String: Int]?

        var overdueProblem: String? {
            guard let count = self.counts?[DomainPhase.overdue.rawValue], count > 0 else { return nil }
            let subject: String = count == 1 ? "an on-demand certificate" : "\(count) on-demand certificates"
            return "has \(subject) past nine tenths of the lifetime; the members' logs name failed orders"
        }
    }

    private struct OrderResponse: BinaryPackable, Sendable {
        var isAccepted: Bool = false

        mutating func pack(_ packer: inout BinaryPacker) { packer.packBool(&self.isAccepted) }
    }

    private struct Transport: DomainTransport {
        let rpc: MemberRPC
        let replica: TableReplica

        var localName: String { self.rpc.localNodeName }
        var members: [String] { self.rpc.membersWithEncryptedRPC }

        func send(_ request: DomainOrderRequest, to members: [String]) async -> [String: Bool] {
            await self.rpc.call(DomainService.topic, request, on: members, expecting: OrderResponse.self).mapValues(
                \.isAccepted
            )
        }

        func fetchEntries(for key: SharedTableKey) async -> [SharedTableEntry] {
            await self.replica.fetchEntriesFromPeers(for: key)
        }

        func replicate(_ records: [SharedTableRecord]) async {
            _ = await self.replica.replicateAndSave(records, waitsForAllMembers: false)
        }
    }

    /// The timeout is long, because passing over a member that is merely busy could cost a second order.
    private static let topic: MemberRPC.Topic = MemberRPC.Topic("domains order", usesLongTimeout: true)

    let manager: DomainManager
    let replicator: SharedTableReplicator
    private let readiness: NodeReadiness

    init(
        _ configured: CertificateManager,
        _ proxy: ProxyServer,
        _ readiness: NodeReadiness,
        _ context: Node.ClusterContext
    ) {
        let store: DomainCertificates = proxy.issuedCertificates.domains
        let replicator: SharedTableReplicator = SharedTableReplicator(store.sharedTable, kind: .domains, context)
        let transport: Transport = Transport(rpc: context.rpc, replica: replicator.replica)
        let manager: DomainManager = DomainManager(store, sharing: configured, over: transport)
        (self.manager, self.replicator, self.readiness) = (manager, replicator, readiness)
        replicator.setLookupHandler { SharedTablePage(manager.records(at: $0)) }
        context.rpc.registerHandler(for: Self.topic) { (request: DomainOrderRequest) in
            OrderResponse(isAccepted: manager.respond(to: request))
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown { await self.replicator.run() }
        await self.replicator.replica.pushLocalChanges()
    }

    func configure(_ settings: ACMESettings?) async {
        await self.manager.configure(permissionURL: settings?.permissionURL)
        await self.updateCounts()
    }

    /// Allows orders, and counts the names before the node reports that it is ready.
    func finishStartup() async {
        await self.manager.finishStartup()
        await self.updateCounts()
    }

    private func updateCounts() async {
        let counts: [String: Int]? = await self.manager.counts
        self.readiness.onDemand.withLockedValue { $0.counts = counts }
    }

    /// Adds the reports on on-demand names, and lets the renewal command reach them.
    func extendAdminHandlers(_ handlers: AdminHandlers) -> AdminHandlers {
        var extended: AdminHandlers = handlers
        extended.onDemandCounts = { await self.manager.counts }
        extended.onDemandCertificate = { name in
            guard let found = await self.manager.status(of: name) else { return nil }
            var report: CertificateReport = CertificateReport(found.status)
            report.onDemandState = found.phase.rawValue
            return report
        }
        extended.renewCertificate = { name in
            let outcome: AdminCommandOutcome = await handlers.renewCertificate(name)
            guard case .notFound = outcome, let result = await self.manager.renew(name) else { return outcome }
            switch result {
            case .done: return .done
            case .denied(let reason): return .notFound("\(name): \(reason)")
            case .unavailable(let reason): return .unavailable("\(name): \(reason)")
            }
        }
        return extended
    }
}

extension NodeMetricCatalog {
    static func families(of domains: DomainService) async -> [MetricFamily] {
        guard let counts = await domains.manager.counts else { return [] }
        let metric: MetricDefinition<[String: Int]> =
            .gauge("apus_on_demand_names", "Names with an on-demand certificate or order.", by: "state") { $0 }
        return MetricFamily.makeFamilies([metric], [([], counts)])
    }
}
