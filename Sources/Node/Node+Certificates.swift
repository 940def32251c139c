import ApusConfiguration
import Base
import Certificates
import Cluster
import Control
import Discovery
import Logging
import NIOCore
import Proxy
import ServiceLifecycle

extension Node {
    /// Creates the ACME certificate manager, which shares certificates only if cluster traffic is encrypted.
    static func makeCertificates(
        _ part: ClusterContext,
        _ proxy: ProxyServer,
        _ readiness: Readiness,
        _ lookup: any NameLookup,
        _ eventLoop: any EventLoop
    ) -> CertificateManager {
        let logger = part.logger
        let security = part.configuration.cluster?.security
        if case .insecure? = security, part.configuration.certificates != nil {
            logger.error("an insecure cluster does not share private keys, so this node orders its own certificates")
        }
        let isShared = if case .keyFile? = security { true } else { false }
        return CertificateManager(
            name: part.name,
            isShared: isShared,
            directory: part.configuration.node.stateDirectory,
            issued: proxy.issued,
            listeners: { proxy.tlsListeners },
            readiness: readiness,
            alias: { await lookup.alias(of: $0) },
            eventLoop: eventLoop,
            logger: logger
        )
    }

    /// Forces the renewal of a name's certificate.
    static func renew(_ name: String, _ certificates: CertificateManager) async -> CommandOutcome {
        await certificates.renew(name)
            ? .done : .notFound("no certificate is ordered for \(name.prefix(253)); apus certificates lists the names")
    }
}

extension Readiness: CertificateReadiness {}

extension ClusterService: CertificatePeers {}

/// Keeps the certificate manager in sync with the active configuration.
struct CertificateService: Service {
    /// The interval for checking the configuration and the certificate files, which take precedence over ACME.
    private static let interval = Duration.seconds(1)

    let manager: CertificateManager
    let reload: ConfigurationReloader

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil {
                await self.manager.configure(self.reload.certificates)
            }
        }
        await self.manager.stop()
    }
}

extension CertificateReport {
    /// Converts a certificate status to its admin API form.
    init(_ status: CertificateStatus) {
        let now = Int(WallClock.milliseconds / 1_000)
        self.init(
            name: status.name,
            issuer: status.issuer,
            expiresSeconds: status.notAfter.map { $0 - now },
            renewalSeconds: status.nextAt.map { max(0, $0 - now) },
            orderedBy: status.orderedBy,
            failures: status.failures,
            error: status.error,
            challengeType: status.challengeType
        )
    }
}

/// The metrics of ACME-managed certificates.
enum CertificateMetrics {
    /// All families, in a fixed order.
    static func families(_ statuses: [CertificateStatus]) -> [MetricFamily] {
        guard !statuses.isEmpty else { return [] }
        func family(_ name: String, _ help: String, _ value: (CertificateStatus) -> Int?) -> MetricFamily {
            let samples = statuses.compactMap { status in
                value(status).map { MetricSample([MetricSample.Label("name", status.name)], .integer($0)) }
            }
            return MetricFamily(name: name, help: help, kind: .gauge, samples: samples)
        }
        return [
            family(
                "apus_certificate_expiry_timestamp_seconds",
                "Expiry time of an ACME certificate, in Unix seconds; 0 if there is none."
            ) { $0.notAfter ?? 0 },
            family(
                "apus_certificate_next_order_timestamp_seconds",
                "Time of the next ACME order for a name, in Unix seconds."
            ) { $0.nextAt },
            family("apus_certificate_order_failures", "Failed ACME orders for a name since its last issuance.") {
                $0.failures
            },
        ]
    }
}
