import ApusConfiguration
import Backends
import Base
import Certificates
import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
import TLS

/// Reloads the certificate files of listeners and pools, and warns before they expire.
final class CertificateFileMonitor: Sendable {
    /// Limits certificate expiry warnings to one a day.
    private let expiryWarningThrottle = NIOLockedValueBox(LogThrottle<String>(interval: .seconds(86_400)))
    private let workers: [Worker]
    private let logger: Logger

    init(workers: [Worker], logger: Logger) { (self.workers, self.logger) = (workers, logger) }

    /// Reloads the certificate files that have changed.
    ///
    /// Active exchanges are unaffected. Backend connections made with the old files are not reused, and client
    /// connections close after their next response if the trusted CAs changed. An unchanged file costs a few system
    /// calls and is not read.
    func reloadChangedCertificates(listeners: [OpenListener], pools: [SharedPoolState]) {
        var watched: [(label: String, name: String, files: any CertificateExpirySource)] = []
        for listener in listeners {
            // Add each listener's TLS settings only once, since all its sockets share them.
            guard let tls = listener.tls, watched.last?.files as? ListenerTLS !== tls else { continue }
            watched.append(("listener", listener.name, tls))
        }
        for pool in pools { for tls in pool.allTLS.contexts { watched.append(("pool", pool.settings.name, tls)) } }
        for (label, name, files) in watched {
            let backendTLS: BackendTLS? = files as? BackendTLS
            let before = backendTLS?.context
            files.reloadInBackground { [workers, logger] change in
                Self.logReloadResult(change, ownerKind: label, ownerName: name, logger)
                for reason in (files as? ListenerTLS)?.crlProblemsToLog(at: Int(time(nil))) ?? [] {
                    let metadata: Logger.Metadata = [label: "\(name)", "reason": "\(reason)"]
                    logger.warning("rejecting client certificates: no valid CRL", metadata: metadata)
                }
                guard change == .reloaded, before == nil || backendTLS?.context !== before else { return }
                for worker in workers {
                    worker.eventLoop.execute { worker.certificatesChanged(of: backendTLS.map { [$0] } ?? []) }
                }
            }
        }
        Self.logExpiryWarnings(of: watched.map(\.files), self.expiryWarningThrottle, self.logger)
    }

    /// Warns once a day about certificates and CRLs that expire soon.
    private static func logExpiryWarnings(
        of sources: [any CertificateExpirySource],
        _ throttle: NIOLockedValueBox<LogThrottle<String>>,
        _ logger: Logger
    ) {
        let now = Int(time(nil))
        // Deduplicate the warnings, since listeners and pools may share certificate files.
        let notices = Set(sources.flatMap { $0.expiryWarnings(at: now) }).sorted()
        for notice in throttle.withLockedValue({ $0.allow(ongoing: notices, at: .seconds(now)) }) {
            logger.warning("certificate or CRL expires soon", metadata: ["reason": "\(notice)"])
        }
    }

    private static func logReloadResult(
        _ result: FileReloadResult,
        ownerKind: String,
        ownerName: String,
        _ logger: Logger
    ) {
        var metadata: Logger.Metadata = [ownerKind: "\(ownerName)"]
        switch result {
        case .none: break
        case .reloaded: logger.notice("certificates reloaded", metadata: metadata)
        case .rejected(let reason):
            metadata["reason"] = "\(reason)"
            logger.error("failed to reload certificates; keeping the previous ones", metadata: metadata)
        }
    }
}
