package import Base

package struct CertificateFiles: Sendable, Hashable {
    /// The path of the PEM file with the leaf certificate, followed by its intermediates.
    package var certificatePath: String
    /// The path of the PEM private key, which may be the certificate's file.
    package var privateKeyPath: String

    package init(certificatePath: String, privateKeyPath: String) {
        self.certificatePath = certificatePath
        self.privateKeyPath = privateKeyPath
    }
}

package enum MinimumTLSVersion: String, Sendable, CaseIterable {
    case version12 = "1.2"
    case version13 = "1.3"
}

/// TLS 1.2 cipher suites, by their OpenSSL names.
///
/// TLS 1.3 suites are all secure and are not configurable.
package enum TLSCiphers {
    /// The cipher suites of Mozilla's intermediate profile, except DHE suites, which need DH parameters.
    package static let mozillaIntermediate = [
        "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
        "ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305",
    ]

    /// All configurable TLS 1.2 cipher suites, including those for legacy clients.
    package static let allSupported =
        mozillaIntermediate + [
            "ECDHE-ECDSA-AES128-SHA", "ECDHE-RSA-AES128-SHA", "ECDHE-ECDSA-AES256-SHA", "ECDHE-RSA-AES256-SHA",
            "AES128-GCM-SHA256", "AES256-GCM-SHA384", "AES128-SHA", "AES256-SHA",
        ]
}

extension TLSCiphers {
    package static func isForwardSecret(_ suite: String) -> Bool { suite.hasPrefix("ECDHE-") }
}

extension Listener {
    /// The `tls` settings of a listener.
    package struct TLS: Sendable, Equatable {
        /// The server certificate files, selected by SNI; the first is the default.
        ///
        /// Empty only if the listener gets its certificates from ACME or Kubernetes.
        package var certificates: [CertificateFiles]
        /// In-memory certificates, such as from Kubernetes Secrets; configured certificate files take precedence.
        package var inMemoryCertificates: [InMemoryCertificate] = []
        /// The lowercase host names to order ACME certificates for; ``certificates`` take precedence.
        package var acmeNames: [String]
        /// Whether ACME certificates are ordered for the routes' non-wildcard hosts, including those from Docker and Kubernetes.
        package var usesACMEForRouteHosts: Bool
        /// `on_demand`: whether a handshake for an unlisted name may order a certificate.
        package var ordersOnDemand: Bool = false
        /// The minimum TLS version; default 1.2, as in Mozilla's intermediate profile.
        package var minimumVersion: MinimumTLSVersion
        /// TLS 1.2 cipher suites, chosen by client preference; default ``TLSCiphers/mozillaIntermediate``.
        package var ciphers: [String]
        /// Client certificate (mTLS) settings; none are requested by default.
        @Boxed package var clientCertificates: ClientCertificates?
        /// Client certificate (mTLS) policies from Kubernetes, by SNI name; ignored if the listener has its own mTLS settings.
        package var clientCertificatePoliciesBySNI: [String: ClientCertificatePolicy] = [:]
        /// Maps each SNI name that Kubernetes configures for TLS passthrough to the index of its pool.
        package var passthroughPoolIndicesBySNI: [String: Int] = [:]
        /// The `Strict-Transport-Security` response header; none by default.
        package var hsts: HSTS?
        package var handshakeLimits: Handshakes
        /// Whether HTTP/2 is offered in ALPN, copied from the listener's `http2` setting.
        package var offersHTTP2 = true
        /// Whether HTTP/3 is offered, copied from the listener's `http3` setting.
        package var offersHTTP3 = false
        /// Whether the listener has `protocol: tcp`, so that ALPN offers only ``alpnProtocols`` instead of the HTTP versions.
        package var isUsedByTCPListener = false
        /// The ALPN protocols that a `protocol: tcp` listener negotiates for its backends, preferred first; none by
        /// default.
        package var alpnProtocols: [String] = []
        /// `strict_sni`: whether an unknown SNI name is rejected instead of getting the default certificate.
        package var rejectsUnknownSNI = false

        package init(
            certificates: [CertificateFiles],
            acmeNames: [String] = [],
            usesACMEForRouteHosts: Bool = false,
            minimumVersion: MinimumTLSVersion,
            ciphers: [String],
            clientCertificates: ClientCertificates? = nil,
            hsts: HSTS? = nil,
            handshakeLimits: Handshakes
        ) {
            self.certificates = certificates
            self.acmeNames = acmeNames
            self.usesACMEForRouteHosts = usesACMEForRouteHosts
            self.minimumVersion = minimumVersion
            self.ciphers = ciphers
            self.clientCertificates = clientCertificates
            self.hsts = hsts
            self.handshakeLimits = handshakeLimits
        }
    }

    package struct ClientCertificates: Sendable, Equatable {
        /// The path of the PEM file of CAs that verify client certificates.
        ///
        /// If ``inMemoryCAs`` is set, this is not a path but a label for those CAs in error messages.
        package var caFile: String
        /// PEM CA certificates supplied by a dynamic source such as Kubernetes, used instead of the CA file.
        package var inMemoryCAs: [UInt8]?
        /// The CRL file; nil, the default, skips revocation checks.
        package var crlFile: String?
        /// Whether clients without a certificate are rejected.
        ///
        /// Default true (`mode: required`).
        package var areRequired: Bool
        /// `verify_depth`: the maximum number of intermediate CAs; unlimited by default.
        package var verifyDepth: Int?

        package init(
            caFile: String,
            inMemoryCAs: [UInt8]? = nil,
            crlFile: String? = nil,
            areRequired: Bool,
            verifyDepth: Int? = nil
        ) {
            self.caFile = caFile
            self.inMemoryCAs = inMemoryCAs
            self.crlFile = crlFile
            self.areRequired = areRequired
            self.verifyDepth = verifyDepth
        }
    }

    /// `Strict-Transport-Security` (RFC 6797).
    package struct HSTS: Sendable, Equatable {
        /// The HSTS `max-age`; default two years, as in Mozilla's intermediate profile.
        package var maxAge: Duration
        /// Whether to send `includeSubDomains`; default false, since subdomains may belong to someone else.
        package var includesSubdomains: Bool
        /// Whether to send the HSTS `preload` directive; default false.
        package var sendsPreloadDirective: Bool

        package init(maxAge: Duration, includesSubdomains: Bool, sendsPreloadDirective: Bool) {
            self.maxAge = maxAge
            self.includesSubdomains = includesSubdomains
            self.sendsPreloadDirective = sendsPreloadDirective
        }
    }

    package struct Handshakes: Sendable, Equatable {
        /// The maximum number of concurrent TLS handshakes, 1 to 1,000,000, divided among the event loops.
        ///
        /// At the limit, a new handshake aborts the oldest. Default 1,024: enough for 10,000 new connections per second
        /// at a 100 ms round trip.
        package var maxConcurrent: Int
        /// The timeout for one TLS handshake; default 10 s, as for a request head.
        package var timeout: Duration

        package init(maxConcurrent: Int, timeout: Duration) {
            self.maxConcurrent = maxConcurrent
            self.timeout = timeout
        }
    }
}

extension Pool {
    /// The `tls` settings for connections to a pool's backends.
    package struct TLS: Sendable, Equatable {
        /// Whether a backend's certificate must be valid and have the right name.
        ///
        /// Default true.
        package var verifiesCertificate: Bool
        /// The PEM file of CAs that verify backend certificates; nil, the default, uses the system trust store.
        package var caFile: String?
        /// `verify_depth`: the maximum number of intermediate CAs.
        package var verifyDepth: Int?
        /// The name for SNI and verification; nil, the default, uses each backend's host name or IP address.
        package var serverName: String?
        /// Whether the request's host name, if any, is sent to the backend as the SNI name (`server_name: ${host}`).
        package var usesRequestHostForSNI = false
        /// The client certificate presented to backends; none by default.
        @Boxed package var clientCertificate: CertificateFiles?
        /// CAs and a client certificate from a dynamic source, used instead of the configured files.
        @Boxed package var inMemoryCertificates: InMemoryBackendTLSMaterial?
        /// The minimum TLS version for backend connections; default 1.2.
        package var minimumVersion: MinimumTLSVersion
        /// Cipher suites of TLS 1.2 that backends may choose; default ``TLSCiphers/mozillaIntermediate``.
        package var ciphers = TLSCiphers.mozillaIntermediate
        /// Whether ALPN requests HTTP/2 (`protocol: h2`).
        package var wantsHTTP2 = false
        /// Whether each backend chooses HTTP/2 or HTTP/1.1 (`protocol: auto`).
        package var negotiatesProtocol = false
        /// Whether TCP listeners also use the pool; their connections send no ALPN.
        package var isUsedByTCPListener = false
    }
}
