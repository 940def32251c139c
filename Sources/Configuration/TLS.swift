package struct CertificateFiles: Sendable, Hashable {
    /// PEM: the certificate, then those that lead to its authority.
    package var certificate: String
    /// PEM: the private key; may be the same file.
    package var key: String

    package init(certificate: String, key: String) {
        self.certificate = certificate
        self.key = key
    }
}

/// The oldest version of TLS that is spoken.
package enum TLSMinimum: String, Sendable, CaseIterable {
    case version12 = "1.2"
    case version13 = "1.3"
}

/// Cipher suites of TLS 1.2, by OpenSSL's names; those of TLS 1.3 are all good and cannot be chosen.
package enum TLSCiphers {
    /// Mozilla's intermediate settings, without the suites that need parameters of their own (DHE).
    package static let intermediate = [
        "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
        "ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305",
    ]

    /// All that may be named: also what old clients need.
    package static let known =
        intermediate + [
            "ECDHE-ECDSA-AES128-SHA", "ECDHE-RSA-AES128-SHA", "ECDHE-ECDSA-AES256-SHA", "ECDHE-RSA-AES256-SHA",
            "AES128-GCM-SHA256", "AES256-GCM-SHA384", "AES128-SHA", "AES256-SHA",
        ]
}

extension TLSCiphers {
    /// Whether what is sent stays secret from those who get the server's key later.
    static func isForwardSecret(_ suite: String) -> Bool { suite.hasPrefix("ECDHE-") }
}

extension Listener {
    /// The `tls` of a listener: its clients speak TLS.
    package struct TLS: Sendable, Equatable {
        /// Chosen by the name that a client asks for; the first is for all other names.
        ///
        /// Empty only where certificates are ordered (``automatic``) or ``supplied``.
        package var certificates: [CertificateFiles]
        /// Those that objects outside of the file bring; the file's own go first.
        package var supplied: [SuppliedCertificate] = []
        /// Names for which certificates are ordered, in lower case; what ``certificates`` has goes first.
        package var automatic: [String] = []
        /// Whether these are the hosts that routes name exactly, also routes that objects outside of the file add.
        package var followsRoutes = false
        /// Default 1.2, as Mozilla's intermediate settings.
        package var minimum: TLSMinimum
        /// Cipher suites of TLS 1.2, of which a client takes the one it likes best; default ``TLSCiphers/intermediate``.
        package var ciphers: [String]
        /// What is asked of clients; nil, the default, for nothing.
        package var clientCertificates: ClientCertificates?
        /// The field `Strict-Transport-Security` of answers; nil, the default, for none.
        package var hsts: HSTS?
        package var handshakes: Handshakes
        /// Whether HTTP/2 is offered: the listener's `http2`.
        package var offersHTTP2 = true
        /// The listener's `http3`.
        package var offersHTTP3 = false
        /// Whether the connection may carry any protocol, not only HTTP: ``protocols`` are then agreed on (ALPN), or none.
        package var carriesStreams = false
        /// Protocols that the backends of a listener with `protocol: tcp` speak, the preferred one first; default none.
        package var protocols: [String] = []
        /// Whether clients that ask for a name without a certificate are refused (`strict_sni`), in place of getting the first one.
        package var refusesUnknownNames = false
    }

    package struct ClientCertificates: Sendable, Equatable {
        /// PEM file of the authorities that may have signed them.
        package var authorities: String
        /// File of the lists of those that they have revoked; nil, the default, to ask for none.
        package var revocations: String?
        /// Whether a client without one is turned away.
        ///
        /// Default true (`mode: required`).
        package var areRequired: Bool
        /// `verify_depth`: how many authorities may stand between a certificate and one of the file; nil, the default, for any number.
        package var depth: Int?
    }

    /// `Strict-Transport-Security` (RFC 6797).
    package struct HSTS: Sendable, Equatable {
        /// How long browsers remember; default two years, as Mozilla's intermediate settings.
        package var maxAge: Duration
        /// Whether it holds for all names below, too; default false, since these may be somebody else's.
        package var includesSubdomains: Bool
        /// Whether the name may be in the preload lists that browsers come with; default false.
        package var isPreloaded: Bool
    }

    package struct Handshakes: Sendable, Equatable {
        /// Handshakes under way at a time on this listener, 1 to 1,000,000, of which each event loop has an equal part; one more
        /// ends the oldest.
        ///
        /// Default 1,024: at a round trip of 100 ms ten thousand new connections a second.
        package var limit: Int
        /// Time for one handshake; default 10 s, as for a request's head.
        package var timeout: Duration
    }
}

extension Pool {
    /// The `tls` of a pool: its backends speak TLS.
    package struct TLS: Sendable, Equatable {
        /// Whether a backend's certificate must be valid and have the right name.
        ///
        /// Default true.
        package var verifies: Bool
        /// PEM file of the authorities that sign the backends' certificates; nil, the default, for the system's.
        package var authorities: String?
        /// `verify_depth`, as for the certificates of clients.
        package var depth: Int?
        /// The name that certificates must have and that is asked for (SNI); nil, the default, for the host name of each
        /// backend's address, or its IP address where it is no name.
        package var serverName: String?
        /// Whether that is the host of each request instead, where it has a name (`server_name: ${host}`).
        package var asksForHosts = false
        /// What this node shows to backends; nil, the default, for nothing.
        package var certificate: CertificateFiles?
        /// What an object outside of the file brings in place of those files; nil for nothing.
        package var supplied: SuppliedTrust?
        /// Default 1.2.
        package var minimum: TLSMinimum
        /// Cipher suites of TLS 1.2 that backends may choose; default ``TLSCiphers/intermediate``.
        package var ciphers = TLSCiphers.intermediate
        /// Whether HTTP/2 is asked for: the pool's `protocol`.
        package var wantsHTTP2 = false
        /// Whether each backend chooses HTTP/2 or HTTP/1.1 (`protocol: auto`).
        package var agreesOnProtocol = false
        /// Whether connections of listeners with `protocol: tcp` go there too, for which no protocol is asked for (ALPN).
        package var carriesStreams = false
    }
}
