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
            return "has \(subject) past nine tenths of the lifetime; see apus certificates --state overdue"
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
    private let proxy: ProxyServer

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
        self.proxy = proxy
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

    /// Reports the certificate that visitors of a name get, or else the order that they wait for.
    private func report(for name: String, configured: [CertificateReport]) async -> CertificateReport? {
        switch PresentedCertificate(for: name, on: self.proxy.tlsListeners.map(\.tls)) {
        case .supplied(let file, let issuer, let notAfter)?:
            var report: CertificateReport = CertificateReport()
            (report.domainName, report.file, report.issuer) = (name, file, issuer)
            report.secondsUntilExpiry = notAfter - Int(WallClock.unixMilliseconds / 1_000)
            return report
        case .ordered(let names)?:
            if let report = configured.first(where: { $0.domainName == names }) { return report }
        case nil: break
        }
        let listed: CertificateReport? = configured.first {
            $0.domainName == name || $0.domainName.split(separator: " ").contains(name[...])
        }
        if let listed { return listed }
        guard let found = await self.manager.status(of: name) else { return nil }
        var report: CertificateReport = CertificateReport(found.status)
        report.onDemandState = found.phase.rawValue
        return report
    }

    /// Adds the reports on single and on-demand names, and lets the renewal command reach the latter.
    func extendAdminHandlers(_ handlers: AdminHandlers) -> AdminHandlers {
        var extended: AdminHandlers = handlers
        extended.onDemandCounts = { await self.manager.counts }
        extended.certificate = { await self.report(for: $0, configured: handlers.certificates()) }
        extended.onDemandRejection = { await self.manager.rejectionReason(of: $0) }
        extended.onDemandNames = { state, after, limit in
            guard let phase = DomainPhase(rawValue: state) else { return [] }
            let configured: [CertificateReport] = await handlers.certificates()
            var reports: [CertificateReport] = []
            for name in await self.manager.names(in: phase, after: after, limit: limit) {
                // Paging goes by these names, so each keeps its row, even if it has just been forgotten.
                var report: CertificateReport =
                    await self.report(for: name, configured: configured) ?? CertificateReport()
                report.domainName = name
                reports.append(report)
            }
            return reports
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
