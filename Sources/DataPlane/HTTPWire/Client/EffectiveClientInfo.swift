package import Base

/// The effective client of a request, as seen by routes, redirects, cookies, hashes, limits, logs and backends.
///
/// This is the connection's peer unless a PROXY header or a trusted proxy reports another client.
package struct EffectiveClientInfo: Equatable, Sendable, BitwiseCopyable {
    /// The client's IP address; nil for a Unix socket peer.
    package var address: IPAddress?
    /// The client's source port, or 0 if unknown.
    package var port: UInt16
    /// Whether the client used TLS, to this node or to the downstream proxy.
    package var isSecure: Bool
    /// The destination port from a trusted `X-Forwarded-Port`, or 0.
    package var forwardedDestinationPort: UInt16 = 0
    /// The port of the original host that a trusted proxy reported in its forwarding headers, or 0 if it reported no host.
    ///
    /// It may differ from the port in the Host header.
    package var forwardedHostPort: UInt16 = 0
    /// The forwarding headers trusted in this client's requests.
    package var trustedHeaders = TrustedForwardingHeaders()
    /// Whether the address comes from a request header, rather than from the connection.
    package var isForwarded: Bool = false
    /// Whether the address comes from the listener's `client_ip_header`.
    package var isFromClientIPHeader: Bool = false
    /// Whether a trusted proxy describes the client in `Forwarded`, and not in `X-Forwarded-*`.
    package var isFromForwardedHeader: Bool = false

    package init(address: IPAddress? = nil, port: UInt16 = 0, isSecure: Bool = false) {
        self.address = address
        self.port = port
        self.isSecure = isSecure
    }

    /// The address for headers and logs, or `unknown` (RFC 7239, section 6.2).
    package var addressString: String { address?.text ?? "unknown" }

    package var scheme: StaticString { isSecure ? "https" : "http" }

    package var defaultPortForScheme: StaticString { isSecure ? "443" : "80" }

    /// Whether a request header is trusted.
    ///
    /// Always true for headers other than forwarding headers.
    package func trusts(_ header: KnownHeader) -> Bool {
        guard KnownHeaderSet.forwardingHeaders.contains(header) else { return true }
        return !trustedHeaders.isDisjoint(with: TrustedForwardingHeaders(header))
    }
}

/// The set of forwarding headers accepted from a trusted proxy.
package struct TrustedForwardingHeaders: OptionSet, Sendable, BitwiseCopyable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static var xForwardedFor: Self { Self(rawValue: 1) }
    package static var xForwardedProto: Self { Self(rawValue: 2) }
    package static var xForwardedHost: Self { Self(rawValue: 4) }
    package static var xForwardedPort: Self { Self(rawValue: 8) }
    package static var xForwardedPrefix: Self { Self(rawValue: 16) }
    package static var xRealIP: Self { Self(rawValue: 32) }
    /// `X-Forwarded-Client-Cert`.
    package static var clientCertificate: Self { Self(rawValue: 64) }
    /// The whole `Forwarded` header, which backends then receive as the proxy sent it.
    package static var forwarded: Self { Self(rawValue: 128) }
    /// The client's address and scheme in `Forwarded`, if the request has no trusted `X-Forwarded-For`, `-Proto` or `-Host`.
    package static var forwardedFallback: Self { Self(rawValue: 256) }
    /// Headers without a member of their own, such as `X-Forwarded-User`.
    ///
    /// The caller must remove the unlisted ones from the request.
    package static var others: Self { Self(rawValue: 512) }

    /// The headers that every trusted proxy is expected to write itself.
    package static var standard: Self { [.xForwardedFor, .xForwardedProto, .forwardedFallback] }

    // Every request calls these two, and other modules cannot specialize the generic versions.
    package var isEmpty: Bool { self.rawValue == 0 }
    package func contains(_ members: Self) -> Bool { self.rawValue & members.rawValue == members.rawValue }
}

extension TrustedForwardingHeaders {
    /// The member that admits a header; empty if none does.
    fileprivate init(_ header: KnownHeader) {
        self =
            switch header {
            case .xForwardedFor: .xForwardedFor
            case .xForwardedProto: .xForwardedProto
            case .xForwardedHost: .xForwardedHost
            case .xForwardedPort: .xForwardedPort
            case .xForwardedPrefix: .xForwardedPrefix
            case .xRealIP: .xRealIP
            case .xForwardedClientCert: .clientCertificate
            case .forwarded: .forwarded
            case .xForwardedOther: .others
            default: []
            }
    }
}
