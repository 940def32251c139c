package import ApusConfiguration
import Base
import Cryptography
import Glibc
package import Logging
package import NIOConcurrencyHelpers
import NIOCore
package import NIOSSL

/// The TLS settings of connections to a pool's backends, replaced whole when files change.
package final class BackendTLS: Sendable, ExpiringFiles {
    /// How long to wait for the other side's close_notify, where one is expected.
    private static let shutdownTimeout = TimeAmount.seconds(1)

    package let configured: Pool.TLS
    package let watch: NIOLockedValueBox<FileWatch>
    private let present: NIOLockedValueBox<Snapshot>
    private let failures: FailureLog?

    /// What was read from one version of the files.
    package struct Snapshot: Sendable {
        let identity: Identity?
        let authorities: [NIOSSLCertificate]?
        /// The same where the TLS library cannot verify backends by them; else nil.
        let anchors: TrustAnchors?
        let context: NIOSSLContext
        /// The TLS context for connections of tcp listeners, which negotiate no protocol; nil where none come.
        let streamContext: NIOSSLContext?
        /// The TLS context for HTTP/1.1 alone, where ``context`` may negotiate HTTP/2; else nil.
        let textContext: NIOSSLContext?
        /// The state of the system's file of authorities, where these are trusted; else nil.
        let systemStamp: FileStamp?
    }

    /// Reads the files; blocks.
    ///
    /// `failures`: Where handshakes that fail are told; nil for nowhere.
    ///
    /// - Throws: ``TLSFault`` for a file that cannot be used.
    package init(_ configured: Pool.TLS, failures: FailureLog? = nil) throws {
        self.configured = configured
        self.failures = failures
        self.watch = NIOLockedValueBox(FileWatch(configured.files))
        self.present = NIOLockedValueBox(try Self.load(configured, previous: nil))
    }

    /// Reads the TLS settings of a pool; nil without TLS.
    ///
    /// Logs a warning when nothing proves who the backends are.
    package static func made(for pool: Pool, logger: Logger) throws -> BackendTLS? {
        guard let configured = pool.tls else { return nil }
        let tls = try BackendTLS(configured, failures: FailureLog(pool: pool.name, logger: logger))
        if !configured.verifies {
            logger.warning(
                "the certificates of this pool's backends are not verified",
                metadata: ["pool": "\(pool.name)"]
            )
        }
        return tls
    }

    /// The certificate that this node shows to backends; nil for none.
    package var identity: Identity? { self.present.withLockedValue { $0.identity } }

    /// The TLS context of new connections.
    package var context: NIOSSLContext { self.present.withLockedValue { $0.context } }

    /// Reads the files again and uses them; throws and changes nothing when one is bad.
    ///
    /// Blocks.
    package func load() throws { self.apply(try self.read()) }

    /// Reads the files and changes nothing.
    ///
    /// Blocks.
    package func read() throws -> Snapshot {
        try Self.load(self.configured, previous: self.present.withLockedValue { $0 })
    }

    /// Uses what was read from now on.
    ///
    /// - Returns: Whether new connections use something else from now on.
    @discardableResult
    package func apply(_ new: Snapshot) -> Bool {
        self.present.withLockedValue { present in
            let isChanged = present.context !== new.context
            present = new
            return isChanged
        }
    }

    /// TLS for one connection to a backend.
    ///
    /// - Parameters:
    ///   - endpoint: The backend's address as configured.
    ///   - host: The host that the request is for (``RequestedName``), which counts where the pool asks for hosts; nil for none.
    ///   - isStream: Whether it passes on what comes to a tcp listener.
    ///   - isText: Whether it speaks HTTP/1.1 whatever the pool does.
    /// - Returns: The handler next to the socket.
    /// - Throws: `NIOSSLExtraError` for a name that cannot be asked for, which a checked configuration does not hold.
    package func handler(
        for endpoint: Endpoint,
        host: String? = nil,
        isStream: Bool = false,
        isText: Bool = false
    ) throws -> NIOSSLClientHandler {
        let present = self.present.withLockedValue { $0 }
        let context = (isStream ? present.streamContext : isText ? present.textContext : nil) ?? present.context
        let asked = self.serverName(of: endpoint, host: host)
        if let anchors = present.anchors {
            return try NIOSSLClientHandler(context: context, serverHostname: asked) { chain, promise in
                // The library itself compares an address.
                let isNamed = asked.map { ServerNames([chain.first?.alternativeHostNames ?? []]).index(for: $0) != nil }
                let isGood = isNamed != false && anchors.verify(chain, for: .server)
                promise.succeed(isGood ? .certificateVerified : .failed)
            }
        }
        guard self.configured.verifies, let name = asked else {
            return try NIOSSLClientHandler(context: context, serverHostname: asked)
        }
        // The library would accept a certificate for the address, or with a common name, where a host name is expected; RFC 9525
        // does not allow that.
        return try NIOSSLClientHandler._makeSSLClientHandler(context: context, serverHostname: name) {
            certificate,
            channel in
            ServerNames([certificate.alternativeHostNames]).index(for: name) != nil
                ? channel.eventLoop.makeSucceededVoidFuture()
                : channel.eventLoop.makeFailedFuture(NIOSSLExtraError.failedToValidateHostname)
        }
    }

    package func expiryNotices(at now: Int) -> [String] {
        let present = self.present.withLockedValue { $0 }
        let place = self.configured.authorities ?? self.configured.supplied?.name
        return (present.identity.map { ExpiryNotice.texts($0.files.certificate, $0.chain, at: now) } ?? [])
            + ExpiryNotice.texts(place ?? "", present.authorities ?? [], at: now)
    }

    /// A connection to a backend has ended, which had accepted it: the log has why where that was for its TLS.
    ///
    /// - Parameters:
    ///   - error: Why it ended; nil for no error.
    ///   - backend: Its name.
    ///   - host: The host that it was asked for; nil for none.
    ///   - isSecured: Whether the handshake was done.
    package func connectionEnded(_ error: (any Error)?, at backend: String, host: String?, isSecured: Bool) {
        let fault = error.flatMap { BackendTLSError($0) }
        // With TLS 1.3 a backend that refuses this node's certificate, or misses one, says so only after the handshake.
        guard !isSecured || fault?.kind == .alert else { return }
        let reason = fault?.text ?? BackendTLSError.text(ofEnd: error)
        self.failures?.tell(reason, backend: backend, host: host)
    }

    /// No connection to a backend could be opened: the log has why where that was for its TLS.
    package func handshakeFailed(_ error: any Error, at backend: String, host: String? = nil) {
        guard let reason = BackendTLSError(error)?.text else { return }
        self.failures?.tell(reason, backend: backend, host: host)
    }

    /// The name that a backend's certificate must have; nil where its IP address counts.
    func serverName(of endpoint: Endpoint, host: String? = nil) -> String? {
        if self.configured.asksForHosts, let host { return host }
        if let name = self.configured.serverName { return name }
        if case .host(let name, _) = endpoint { return name }
        return nil
    }

    private static func load(_ configured: Pool.TLS, previous: Snapshot?) throws -> Snapshot {
        // What is supplied changes only with the settings.
        if configured.supplied != nil, let previous { return previous }
        let identity = try configured.certificate.map { try Identity($0) } ?? configured.supplied?.identity
        let authorities = try configured.authorities.map { try Identity.chain(of: $0) } ?? configured.supplied?.anchors
        let isSame =
            switch (previous?.identity, identity) {
            case (nil, nil): true
            case (let before?, let now?): before.isSame(as: now)
            default: false
            }
        // Taken before the library reads them, so that a change in between is noticed at the next check.
        let systemStamp = configured.usesSystem ? SystemAuthorities.path.flatMap { FileStamp(path: $0) } : nil
        if let previous, isSame, previous.authorities == authorities, previous.systemStamp == systemStamp {
            return previous
        }
        func context(_ protocols: [String]) throws -> NIOSSLContext {
            try self.context(configured, identity: identity, authorities: authorities, protocols: protocols)
        }
        return Snapshot(
            identity: identity,
            authorities: authorities,
            anchors: authorities.flatMap { TrustAnchors($0, depth: configured.depth) },
            context: try context(configured.protocols),
            streamContext: configured.carriesStreams ? try context([]) : nil,
            textContext: configured.protocols.contains("h2") ? try context(["http/1.1"]) : nil,
            systemStamp: systemStamp
        )
    }

    private static func context(
        _ configured: Pool.TLS,
        identity: Identity?,
        authorities: [NIOSSLCertificate]?,
        protocols: [String]
    ) throws -> NIOSSLContext {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = configured.minimum.version
        tls.cipherSuites = configured.ciphers.joined(separator: ":")
        tls.curves = TLSSettings.curves
        tls.certificateVerification = configured.verifies ? .fullVerification : .none
        tls.trustRoots = authorities.map { .certificates($0) } ?? .default
        tls.applicationProtocols = protocols
        tls.shutdownTimeout = self.shutdownTimeout
        if let identity {
            tls.certificateChain = identity.sources
            tls.privateKey = .privateKey(identity.key)
        }
        do {
            return try NIOSSLContext(configuration: tls)
        } catch  where configured.verifies && authorities == nil {
            throw TLSFault("tls", "the system's authorities cannot be read; install ca-certificates, or name a ca")
        }
    }
}

extension BackendTLS {
    /// Tells the log why handshakes with a pool's backends fail: each reason of a backend once a minute.
    package final class FailureLog: Sendable {
        private static let pause = TimeAmount.minutes(1)
        /// Reasons that are remembered at most.
        private static let limit = 1_024

        private let pool: String
        private let logger: Logger
        /// When each was told last.
        private let told = NIOLockedValueBox<[String: NIODeadline]>([:])

        fileprivate init(pool: String, logger: Logger) {
            self.pool = pool
            self.logger = logger
        }

        fileprivate func tell(_ reason: String, backend: String, host: String?) {
            let (now, key) = (NIODeadline.now(), "\(backend) \(reason)")
            let isNews = self.told.withLockedValue { told in
                if let last = told[key], now - last < Self.pause { return false }
                if told.count >= Self.limit { told.removeAll() }
                told[key] = now
                return true
            }
            guard isNews else { return }
            var metadata: Logger.Metadata = ["pool": "\(self.pool)", "backend": "\(backend)", "reason": "\(reason)"]
            if let host { metadata["host"] = "\(host)" }
            self.logger.warning("a handshake with a backend failed", metadata: metadata)
        }
    }
}

extension Pool.TLS {
    /// The protocols that are offered to backends, the preferred one first.
    fileprivate var protocols: [String] {
        self.agreesOnProtocol ? ["h2", "http/1.1"] : [self.wantsHTTP2 ? "h2" : "http/1.1"]
    }

    /// Whether certificates of the system's authorities are trusted.
    fileprivate var usesSystem: Bool { self.verifies && self.authorities == nil && self.supplied?.authorities == nil }

    /// All files that it names, and the system's where it names no authorities.
    fileprivate var files: [String] {
        [
            self.usesSystem ? SystemAuthorities.path : self.authorities, self.certificate?.certificate,
            self.certificate?.key,
        ].compactMap(\.self)
    }
}

/// The file with the authorities that this host trusts.
enum SystemAuthorities {
    /// The paths at which distributions have it, in the library's order.
    private static let places = [
        "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu, Arch, Alpine
        "/etc/pki/tls/certs/ca-bundle.crt",  // Fedora
    ]

    /// Nil where there is none.
    static var path: String? { self.places.first { access($0, F_OK) == 0 } }
}
