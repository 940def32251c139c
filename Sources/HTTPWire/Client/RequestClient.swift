package import Base

/// Who sends a request, the same for routes, redirects, cookies, hashes, limits, logs and backends.
///
/// That is the connection's other end, unless a PROXY header or a trusted proxy names another client.
package struct RequestClient: Equatable, Sendable, BitwiseCopyable {
    /// The client's address; nil for a Unix socket's other end.
    package var address: IPAddress?
    /// The port that it sends from; 0 where that is not known.
    package var port: UInt16
    /// Whether it speaks TLS to this node, or to the proxy that it connected to.
    package var isSecure: Bool
    /// The port that it sent its request to, by a trusted proxy's `X-Forwarded-Port`; 0 where there is none.
    package var askedPort: UInt16 = 0
    /// The port of the host that a trusted proxy names, which need not be that of the request's own host; 0 where there is none.
    package var forwardedPort: UInt16 = 0
    /// Which fields about clients are believed in its requests.
    package var trust = FieldTrust()

    package init(address: IPAddress? = nil, port: UInt16 = 0, isSecure: Bool = false) {
        self.address = address
        self.port = port
        self.isSecure = isSecure
    }

    /// The address as fields and logs have it; `unknown` (RFC 7239, section 6.2) without one.
    package var text: String { address?.text ?? "unknown" }

    package var scheme: StaticString { isSecure ? "https" : "http" }

    package var schemePort: StaticString { isSecure ? "443" : "80" }

    /// Whether a field of this kind in a request is believed; fields that tell nothing about clients always are.
    package func believes(_ field: KnownField) -> Bool {
        guard KnownFieldSet.ofClients.contains(field) else { return true }
        return switch field {
        case .xForwardedUnderscored: false
        case .xForwardedPort: trust.contains(.port)
        case .xForwardedPrefix: trust.contains(.prefix)
        case .xRealIP: trust.contains(.realIP)
        case .xForwardedClientCert: trust.contains(.certificate)
        default: trust.contains(.forwarded)
        }
    }
}

/// Fields that are believed about a client, since a trusted proxy sent them.
package struct FieldTrust: OptionSet, Sendable, BitwiseCopyable {
    /// A bit for each of the following.
    package let rawValue: UInt8

    /// The set of these bits.
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// `X-Forwarded-For`, `-Proto`, `-Host` and whatever else begins so, and `Forwarded`: of every trusted proxy.
    package static let forwarded = Self(rawValue: 1)
    /// `X-Forwarded-Client-Cert`: where this node asks nobody for certificates itself.
    package static let certificate = Self(rawValue: 2)
    /// `X-Forwarded-Port`: where the configuration names it, as the following.
    package static let port = Self(rawValue: 4)
    /// `X-Forwarded-Prefix`.
    package static let prefix = Self(rawValue: 8)
    /// `X-Real-IP`.
    package static let realIP = Self(rawValue: 16)
}
