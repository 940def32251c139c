import ApusConfiguration

/// The downstream proxies that the ingress controller's ConfigMap describes for one listener.
struct ConfigMapProxies {
    /// The private, shared (RFC 6598) and loopback networks.
    private static let privateNetworks: [AddressRange] = [
        .network(bytes: [10, 0, 0, 0], prefix: 8), .network(bytes: [172, 16, 0, 0], prefix: 12),
        .network(bytes: [192, 168, 0, 0], prefix: 16), .network(bytes: [100, 64, 0, 0], prefix: 10),
        .network(bytes: [127, 0, 0, 0], prefix: 8),
        .network(bytes: [0xFC] + [UInt8](repeating: 0, count: 15), prefix: 7),
        .network(bytes: [UInt8](repeating: 0, count: 15) + [1], prefix: 128),
    ]
    private static let allNetworks: [AddressRange] = [4, 16].map {
        .network(bytes: [UInt8](repeating: 0, count: $0), prefix: 0)
    }

    private let proxyProtocolSenders: [AddressRange]
    private let trustedProxies: [AddressRange]
    private let trustedHeaders: [Listener.TrustedHeader]

    init(_ field: ConfigurationValue) {
        let section = ConfigurationSection(field, keys: ["accept_proxy", "trusted_proxies", "trusted_headers"])
        proxyProtocolSenders = section?.field("accept_proxy")?.addressRanges() ?? []
        trustedProxies = section?.field("trusted_proxies")?.addressRanges() ?? []
        trustedHeaders = section?.field("trusted_headers").map(Listener.TrustedHeader.readList) ?? []
    }

    func add(to listener: inout Listener) {
        listener.proxyProtocolSenders += proxyProtocolSenders
        if !proxyProtocolSenders.isEmpty { listener.infersHTTPSFromPROXYHeaderPort = true }
        listener.trustedProxies += trustedProxies
        listener.trustedHeaders += trustedHeaders
        if trustedProxies.isEmpty, !trustedHeaders.isEmpty { trustUnnamedProxies(of: &listener) }
    }

    /// Trusts every peer, as ingress-nginx does, except where that would let visitors choose their address.
    ///
    /// The scheme must still count behind a CDN, or redirects to HTTPS would loop.
    private func trustUnnamedProxies(of listener: inout Listener) {
        let named: [AddressRange] = listener.trustedProxies
        listener.trustedProxies = named + Self.allNetworks
        guard listener.openProxyLists.contains(.trustedProxies) else { return }
        listener.trustedProxies = named + Self.privateNetworks
        listener.anyPeerHeaders = [.scheme] + trustedHeaders.filter { $0 != .addresses }
    }
}
