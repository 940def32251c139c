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
    static func makeCertificateManager(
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
            isSharedWithCluster: isShared,
            directory: part.configuration.node.stateDirectory,
            issued: proxy.issuedCertificates,
            listeners: { proxy.tlsListeners },
            readiness: readiness,
            resolveCNAME: { await lookup.cnameTarget(of: $0) },
            eventLoop: eventLoop,
            logger: logger
        )
    }

    /// Forces the renewal of a domain name's ACME certificate.
    static func renewCertificate(_ name: String, _ certificates: CertificateManager) async -> CommandOutcome {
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
    let reloader: ConfigurationReloader

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil {
                await self.manager.configure(self.reloader.acmeSettings)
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
            secondsUntilExpiry: status.notAfter.map { $0 - now },
            secondsUntilRenewal: status.nextOrderAt.map { max(0, $0 - now) },
            orderingMember: status.orderingMember,
            failures: status.failures,
            error: status.error,
            challengeType: status.challengeType
        )
    }
}
