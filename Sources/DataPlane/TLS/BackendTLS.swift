package import ApusConfiguration
package import Base
import Cryptography
import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
package import NIOSSL

/// The TLS settings for connections to a pool's backends, replaced atomically when the certificate files change.
package final class BackendTLS: Sendable, CertificateExpirySource {
    /// How long to wait for the backend's TLS close_notify alert during shutdown.
    private static let shutdownTimeout = TimeAmount.seconds(1)

    package let tlsSettings: Pool.TLS
    package let changeTracker: FileChangeTracker
    private let currentSnapshot: NIOLockedValueBox<Snapshot>
    private let failureLog: HandshakeFailureLog?

    /// The backend TLS state loaded from one version of the certificate, key and CA files.
    package struct Snapshot: Sendable {
        let identity: TLSIdentity?
        let caCertificates: [NIOSSLCertificate]?
        /// Trust anchors for custom verification.
        ///
        /// Set only if NIOSSL cannot verify against these CAs itself.
        let anchors: TrustAnchors?
        let context: NIOSSLContext
        /// The TLS context for backend connections of TCP listeners, which offers no ALPN; nil if no TCP listener uses the pool.
        let tcpProxyContext: NIOSSLContext?
        /// An HTTP/1.1-only context.
        ///
        /// Set only if ``context`` may negotiate HTTP/2.
        let http1Context: NIOSSLContext?
        /// The file metadata used to detect changes to the system CA bundle, if that bundle is used.
        let systemCABundleStamp: FileChangeStamp?
    }

    /// Loads the certificate, key and CA files, blocking the thread.
    ///
    /// Failed handshakes are logged to `failureLog`, if given.
    ///
    /// - Throws: ``TLSFileError`` for an unusable file.
    package init(_ configured: Pool.TLS, failureLog: HandshakeFailureLog? = nil) throws {
        self.tlsSettings = configured
        self.failureLog = failureLog
        self.changeTracker = FileChangeTracker(configured.files)
        self.currentSnapshot = NIOLockedValueBox(try Self.loadSnapshot(configured, previous: nil))
    }

    /// Loads a pool's TLS settings, or returns nil without TLS.
    ///
    /// Logs a warning if certificate verification is disabled.
    static func make(for pool: Pool, logger: Logger) throws -> BackendTLS? {
        guard let configured = pool.tls else { return nil }
        let tls = try BackendTLS(configured, failureLog: HandshakeFailureLog(poolName: pool.name, logger: logger))
        if !configured.verifiesCertificate {
            logger.warning(
                "the certificates of this pool's backends are not verified",
                metadata: ["pool": "\(pool.name)"]
            )
        }
        return tls
    }

    /// The client certificate presented to backends, if any.
    package var identity: TLSIdentity? { self.currentSnapshot.withLockedValue { $0.identity } }

    /// The TLS context of new connections.
    package var context: NIOSSLContext { self.currentSnapshot.withLockedValue { $0.context } }

    /// Reloads the TLS files, blocking the thread.
    ///
    /// If one is invalid, throws and keeps the current state.
    package func load() throws { self.apply(try self.readTLSFiles()) }

    /// Reads the certificate, key and CA files without applying them, blocking the thread.
    package func readTLSFiles() throws -> Snapshot {
        try Self.loadSnapshot(self.tlsSettings, previous: self.currentSnapshot.withLockedValue { $0 })
    }

    /// Applies a snapshot to new connections.
    ///
    /// - Returns: Whether the TLS context changed.
    @discardableResult
    package func apply(_ snapshot: Snapshot) -> Bool {
        self.currentSnapshot.withLockedValue { current in
            let isChanged = current.context !== snapshot.context
            current = snapshot
            return isChanged
        }
    }

    /// Creates the TLS handler for a backend connection.
    ///
    /// - Parameters:
    ///   - endpoint: The backend's configured address.
    ///   - host: The request's host (``BackendSNI``), used as SNI if the pool is configured that way.
    ///   - isTCPProxy: Whether the connection carries a TCP listener's stream.
    ///   - isHTTP1: Whether to use HTTP/1.1 regardless of the pool's protocol.
    /// - Returns: The first handler of the pipeline.
    /// - Throws: `NIOSSLExtraError` for an invalid SNI name, which a validated configuration cannot contain.
    package func makeTLSHandler(
        for endpoint: Endpoint,
        host: String? = nil,
        isTCPProxy: Bool = false,
        isHTTP1: Bool = false
    ) throws -> NIOSSLClientHandler {
        let current = self.currentSnapshot.withLockedValue { $0 }
        let context = (isTCPProxy ? current.tcpProxyContext : isHTTP1 ? current.http1Context : nil) ?? current.context
        let sni = self.serverName(of: endpoint, host: host)
        let names = self.tlsSettings.requiredAltNames ?? sni.map { [$0] }
        // Expand wildcards only in configured subject alternative names. The SNI name may come from the client, so it
        // must not act as a pattern.
        let expandsWildcards = self.tlsSettings.requiredAltNames != nil
        if let anchors = current.anchors {
            return try NIOSSLClientHandler(context: context, serverHostname: sni) { chain, promise in
                // Match the certificate against the expected names. There are none for a backend given by IP address,
                // which NIOSSL checks itself.
                let isNamed = names.map {
                    chain.first?.hasAlternativeName(among: $0, expandsWildcards: expandsWildcards) == true
                }
                let isGood = isNamed != false && anchors.verify(chain, for: .server)
                promise.succeed(isGood ? .certificateVerified : .failed)
            }
        }
        guard self.tlsSettings.verifiesCertificate, let names else {
            return try NIOSSLClientHandler(context: context, serverHostname: sni)
        }
        // Check the subject alternative names here: NIOSSL would also accept a matching IP address or common name for a
        // host name, which RFC 9525 forbids.
        return try NIOSSLClientHandler._makeSSLClientHandler(context: context, serverHostname: sni) {
            certificate,
            channel in
            certificate.hasAlternativeName(among: names, expandsWildcards: expandsWildcards)
                ? channel.eventLoop.makeSucceededVoidFuture()
                : channel.eventLoop.makeFailedFuture(NIOSSLExtraError.failedToValidateHostname)
        }
    }

    package func expiryWarnings(at now: Int) -> [String] {
        let current = self.currentSnapshot.withLockedValue { $0 }
        let source = self.tlsSettings.caFile ?? self.tlsSettings.inMemoryCertificates?.name
        return
            (current.identity.map {
                CertificateExpiryWarning.messages(forFile: $0.files.certificatePath, $0.chain, at: now)
            }
            ?? [])
            + CertificateExpiryWarning.messages(forFile: source ?? "", current.caCertificates ?? [], at: now)
    }

    /// Logs the reason if an established backend connection ended because of TLS.
    ///
    /// - Parameters:
    ///   - error: The error that ended the connection, if any.
    ///   - backendName: The backend's name.
    ///   - host: The requested host, if any.
    ///   - isHandshakeComplete: Whether the handshake had completed.
    package func logIfEndedByTLSFailure(
        _ error: (any Error)?,
        backendName: String,
        host: String?,
        isHandshakeComplete: Bool
    ) {
        let tlsError = error.flatMap { BackendTLSError($0) }
        // With TLS 1.3, a backend reports a missing or rejected client certificate only after the handshake.
        guard !isHandshakeComplete || tlsError?.kind == .alert else { return }
        let reason = tlsError?.logMessage ?? BackendTLSError.handshakeAbortMessage(for: error)
        self.failureLog?.log(reason, backend: backendName, host: host)
    }

    /// Logs the reason if a backend connection failed to open because of TLS.
    package func handshakeFailed(_ error: any Error, backendName: String, host: String? = nil) {
        guard let reason = BackendTLSError(error)?.logMessage else { return }
        self.failureLog?.log(reason, backend: backendName, host: host)
    }

    /// Returns the name that the backend's certificate must match, or nil to match its IP address.
    func serverName(of endpoint: Endpoint, host: String? = nil) -> String? {
        if self.tlsSettings.usesRequestHostForSNI, let host { return host }
        if let name = self.tlsSettings.serverName { return name }
        if case .host(let name, _) = endpoint { return name }
        return nil
    }

    private static func loadSnapshot(_ tlsSettings: Pool.TLS, previous: Snapshot?) throws -> Snapshot {
        // Reuse the previous state: in-memory certificates cannot change without a new configuration, unlike the system
        // CA bundle.
        if tlsSettings.inMemoryCertificates != nil, !tlsSettings.usesSystemTrustStore, let previous { return previous }
        let identity =
            try tlsSettings.clientCertificate.map { try TLSIdentity($0) } ?? tlsSettings.inMemoryCertificates?.identity
        let caCertificates =
            try tlsSettings.caFile.map { try TLSIdentity.readChain(of: $0) }
            ?? tlsSettings.inMemoryCertificates?.trustAnchors
        let isSame =
            switch (previous?.identity, identity) {
            case (nil, nil): true
            case (let before?, let now?): before.hasSameContent(as: now)
            default: false
            }
        // Record the system CA bundle's file metadata before NIOSSL reads it, so that a change made during loading is still detected later.
        let systemCABundleStamp =
            tlsSettings.usesSystemTrustStore ? SystemTrustStore.path.flatMap { FileChangeStamp(path: $0) } : nil
        if let previous, isSame, previous.caCertificates == caCertificates,
            previous.systemCABundleStamp == systemCABundleStamp
        {
            return previous
        }
        func makeSSLContext(_ protocols: [String]) throws -> NIOSSLContext {
            try self.makeSSLContext(
                tlsSettings,
                identity: identity,
                caCertificates: caCertificates,
                alpnProtocols: protocols
            )
        }
        return Snapshot(
            identity: identity,
            caCertificates: caCertificates,
            anchors: caCertificates.flatMap { TrustAnchors($0, depth: tlsSettings.verifyDepth) },
            context: try makeSSLContext(tlsSettings.alpnProtocols),
            tcpProxyContext: tlsSettings.isUsedByTCPListener ? try makeSSLContext([]) : nil,
            http1Context: tlsSettings.alpnProtocols.contains("h2") ? try makeSSLContext(["http/1.1"]) : nil,
            systemCABundleStamp: systemCABundleStamp
        )
    }

    private static func makeSSLContext(
        _ tlsSettings: Pool.TLS,
        identity: TLSIdentity?,
        caCertificates: [NIOSSLCertificate]?,
        alpnProtocols: [String]
    ) throws -> NIOSSLContext {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = tlsSettings.minimumVersion.version
        tls.cipherSuites = tlsSettings.ciphers.joined(separator: ":")
        tls.curves = TLSSettings.curves
        tls.certificateVerification = tlsSettings.verifiesCertificate ? .fullVerification : .none
        if tlsSettings.requiredAltNames != nil { tls.certificateVerification = .noHostnameVerification }
        tls.trustRoots = caCertificates.map { .certificates($0) } ?? .default
        tls.applicationProtocols = alpnProtocols
        tls.shutdownTimeout = self.shutdownTimeout
        if let identity {
            tls.certificateChain = identity.certificateSources
            tls.privateKey = .privateKey(identity.key)
        }
        do {
            return try NIOSSLContext(configuration: tls)
        } catch  where tlsSettings.verifiesCertificate && caCertificates == nil {
            throw TLSFileError("tls", "cannot read the system CA store; install ca-certificates or set 'ca'")
        }
    }
}

extension BackendTLS {
    /// Logs failed backend handshakes, at most once a minute per backend and reason.
    package final class HandshakeFailureLog: Sendable {
        private let poolName: String
        private let logger: Logger
        private let throttle = NIOLockedValueBox(LogThrottle<String>(maxKeys: 1_024))

        fileprivate init(poolName: String, logger: Logger) {
            self.poolName = poolName
            self.logger = logger
        }

        fileprivate func log(_ reason: String, backend: String, host: String?) {
            let key: String = "\(backend) \(reason)"
            guard
                self.throttle.withLockedValue({ $0.allow(key, at: .nanoseconds(NIODeadline.now().uptimeNanoseconds)) })
            else { return }
            var metadata: Logger.Metadata = [
                "pool": "\(self.poolName)", "backend": "\(backend)", "reason": "\(reason)",
            ]
            if let host { metadata["host"] = "\(host)" }
            self.logger.warning("backend TLS handshake failed", metadata: metadata)
        }
    }
}

extension Pool.TLS {
    /// The ALPN protocols offered to backends, in order of preference.
    fileprivate var alpnProtocols: [String] {
        self.negotiatesProtocol ? ["h2", "http/1.1"] : [self.wantsHTTP2 ? "h2" : "http/1.1"]
    }

    /// The subject alternative names that the backend's certificate is checked against instead of the server name, if
    /// any.
    fileprivate var requiredAltNames: [String]? {
        self.inMemoryCertificates.flatMap { $0.subjectAltNames.isEmpty ? nil : $0.subjectAltNames }
    }

    fileprivate var usesSystemTrustStore: Bool {
        self.verifiesCertificate && self.caFile == nil && self.inMemoryCertificates?.caCertificates == nil
    }

    /// The files to watch, including the system CA bundle if it is used.
    fileprivate var files: [String] {
        [
            self.usesSystemTrustStore ? SystemTrustStore.path : self.caFile, self.clientCertificate?.certificatePath,
            self.clientCertificate?.privateKeyPath,
        ].compactMap(\.self)
    }
}

/// Locates the system's CA bundle.
enum SystemTrustStore {
    /// The system CA bundle paths of Linux distributions, in NIOSSL's search order.
    private static let candidatePaths = [
        "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu, Arch, Alpine
        "/etc/pki/tls/certs/ca-bundle.crt",  // Fedora
    ]

    /// The path of the first system CA bundle that exists, if any.
    static var path: String? { self.candidatePaths.first { access($0, F_OK) == 0 } }
}
