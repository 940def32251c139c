import ApusConfiguration
import Base
import HTTPWire
import Routing

/// The peers that may connect to a listener, and those that are trusted to report client addresses.
struct PeerPolicy: Sendable, Equatable {
    /// The peer addresses that may connect.
    ///
    /// If empty, all may.
    let allowedPeers: AddressSet
    /// Load balancers in front of this node whose connections begin with a PROXY header.
    let proxyProtocolPeers: AddressSet
    let infersHTTPSFromProxyPort: Bool
    /// The proxies whose forwarding headers are trusted.
    let trustedProxies: TrustedProxies
    let trustedForwardingHeaders: TrustedForwardingHeaders
    /// The forwarding headers that are accepted from all other peers; empty unless an ingress ConfigMap enables them.
    private let anyPeerHeaders: TrustedForwardingHeaders
    let clientIPResolver: ClientIPResolver?
    /// Whether `accept_proxy`, `client_ip_header` or trusted proxies are configured.
    let isBehindTrustedProxies: Bool

    init(_ listener: Listener) {
        self.allowedPeers = AddressSet(listener.allowedPeers)
        self.proxyProtocolPeers = AddressSet(listener.proxyProtocolSenders)
        self.infersHTTPSFromProxyPort = listener.infersHTTPSFromPROXYHeaderPort
        self.trustedProxies = TrustedProxies(
            AddressSet(listener.trustedProxies),
            hops: listener.trustedHops.map { UInt8(clamping: $0) }
        )
        self.trustedForwardingHeaders = TrustedForwardingHeaders(listener)
        self.anyPeerHeaders = TrustedForwardingHeaders(listener.anyPeerHeaders)
        self.clientIPResolver = listener.clientIPHeader.map {
            ClientIPResolver(name: $0.name, senders: AddressSet($0.senders))
        }
        self.isBehindTrustedProxies = !listener.downstreamProxies.isEmpty
    }

    /// Whether the peer of a socket may use the listener.
    func accepts(_ peer: IPAddress?, withProxyHeader: Bool = false) -> Bool {
        (self.allowedPeers.isEmpty || self.allowedPeers.contains(peer))
            && (!withProxyHeader || self.proxyProtocolPeers.contains(peer))
    }

    /// Whether a sender may set the `client_ip_header`.
    func isCDN(_ sender: IPAddress?) -> Bool { self.clientIPResolver?.senders.contains(sender) == true }

    /// The forwarding headers that are trusted in a sender's requests.
    func trustedHeaders(from sender: IPAddress?) -> TrustedForwardingHeaders {
        self.trustedProxies.contains(sender) ? self.trustedForwardingHeaders : self.anyPeerHeaders
    }
}

extension TrustedForwardingHeaders {
    /// Creates the set of forwarding headers that a listener accepts from its trusted proxies.
    init(_ listener: Listener) {
        self = Self(listener.trustedHeaders).union(.standard)
        // A proxy that is known to write `X-Forwarded-For` may pass a visitor's `Forwarded` on.
        if listener.trustedHeaders.contains(.addresses) { self.remove(.forwardedFallback) }
        // If this listener requests client certificates, never trust a proxy's `X-Forwarded-Client-Cert`.
        if listener.tls?.clientCertificates != nil { self.remove(.clientCertificate) }
    }

    fileprivate init(_ headers: [Listener.TrustedHeader]) {
        self = []
        for header in headers {
            switch header {
            case .addresses: self.insert(.xForwardedFor)
            case .scheme: self.insert(.xForwardedProto)
            case .host: self.insert(.xForwardedHost)
            case .port: self.insert(.xForwardedPort)
            case .prefix: self.insert(.xForwardedPrefix)
            case .realIP: self.insert(.xRealIP)
            case .clientCertificate: self.insert(.clientCertificate)
            case .forwarded: self.insert(.forwarded)
            case .other: self.insert(.others)
            }
        }
    }
}
