package import ApusConfiguration
package import HTTPWire

/// A client's TLS certificate identity, as used by conditions and templates.
package protocol ClientCertificateIdentity: AnyObject {
    /// The value of `X-Forwarded-Client-Cert`; empty without a client certificate.
    var certificate: [UInt8] { get }
    /// The certificate's subject; empty without a client certificate.
    var subject: String { get }
    /// The variables that report the result of client certificate verification; empty if the SNI name has no client
    /// certificate policy.
    var certificateVariables: [ClientCertificateVariable: String] { get }
}

/// A borrowed view of a parsed request and its client, for route conditions, hash keys and limits.
///
/// Must not outlive the call it is passed to.
@usableFromInline
package struct RequestView {
    package unowned(unsafe) let parser: HeadParser
    /// The raw bytes of the request line and headers.
    package let headBytes: UnsafeRawBufferPointer
    package var client: EffectiveClientInfo
    /// The client's certificate identity; nil without TLS.
    package unowned(unsafe) let certificateIdentity: (any ClientCertificateIdentity)?
    /// The listener's trusted proxies; nil unless the request came from one of them.
    package let trustedProxies: TrustedProxies?
    /// Evaluates the configuration's `maps` (lookup tables) for this request; nil if there are none.
    package unowned(unsafe) let mapEvaluator: VariableMapEvaluator?
    /// The headers that authentication sets to identify the client; nil if the listener has none.
    package unowned(unsafe) let identityHeaders: IdentityHeaders?
    package unowned(unsafe) let environment: (any RequestEnvironment)?

    /// Creates a view of the last request that `parser` parsed.
    package init(
        _ parser: HeadParser,
        _ bytes: UnsafeRawBufferPointer,
        client: EffectiveClientInfo = EffectiveClientInfo(),
        identity: (any ClientCertificateIdentity)? = nil,
        trustedProxies: TrustedProxies? = nil,
        maps: VariableMapEvaluator? = nil,
        identityHeaders: IdentityHeaders? = nil,
        environment: (any RequestEnvironment)? = nil
    ) {
        self.parser = parser
        self.headBytes = bytes
        self.client = client
        self.certificateIdentity = identity
        self.trustedProxies = trustedProxies
        self.mapEvaluator = maps
        self.identityHeaders = identityHeaders
        self.environment = environment
    }

    /// The requested host and optional port.
    ///
    /// A trusted proxy may report one that differs from Host.
    package var requestedHost: UnsafeRawBufferPointer {
        self.trustedProxies.flatMap {
            ForwardedClientResolver.forwardedHost(
                self.parser,
                in: self.headBytes,
                client: self.client,
                trustedProxies: $0
            )
        }
            ?? self.parser.request.authority.slice(of: self.headBytes)
    }

    /// The port that the client sent its request to.
    package var requestedPort: String {
        let (head, client) = (self.parser.request, self.client)
        if client.forwardedDestinationPort != 0 { return "\(client.forwardedDestinationPort)" }
        if client.forwardedHostPort != 0 { return "\(client.forwardedHostPort)" }
        guard head.port.isEmpty else { return String(decoding: head.port.slice(of: self.headBytes), as: UTF8.self) }
        return "\(client.defaultPortForScheme)"
    }

    /// The raw path.
    ///
    /// An absolute-form target may omit it, which means `/` (RFC 9110 section 4.2.3).
    package var path: UnsafeRawBufferPointer {
        let path = self.parser.request.path
        guard path.isEmpty else { return path.slice(of: self.headBytes) }
        return UnsafeRawBufferPointer("/")
    }
}

extension RequestView {
    /// The host for route matching: lowercase, without a port or trailing dot.
    package var normalizedHost: String {
        let name = self.parser.request.host.slice(of: self.headBytes)
        return String(decoding: name.dropLast(name.last == UInt8(ascii: ".") ? 1 : 0), as: UTF8.self).lowercased()
    }
}
