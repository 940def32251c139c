// Finds the settings under which any visitor can claim any address.

import ApusConfiguration

extension Listener {
    /// A key whose list of proxies can be so wide that it includes the visitors.
    enum ProxyList: String, CaseIterable {
        case proxyProtocol = "accept_proxy"
        case trustedProxies = "trusted_proxies"
        case clientIPHeader = "client_ip_header"

        static let openTrustEffect: String =
            "trusts every address, so visitors can choose their own and no address ban applies"

        /// An alternative to listing the proxies.
        var remedy: String {
            switch self {
            case .proxyProtocol: "admit only them with accept_from"
            case .trustedProxies: "set trusted_hops and admit only the proxies with accept_from"
            case .clientIPHeader: "use trusted_hops instead"
            }
        }
    }

    /// The lists that let visitors choose their address.
    var openProxyLists: [ProxyList] {
        ProxyList.allCases.filter { list in AddressRange.internets.contains { isOpen(list, to: $0) } }
    }

    private func isOpen(_ list: ProxyList, to internet: AddressRange) -> Bool {
        let admitsAll: Bool = allowedPeers.isEmpty || allowedPeers.covers(internet)
        switch list {
        case .proxyProtocol: return admitsAll && proxyProtocolSenders.covers(internet)
        // Even an admitted proxy may pass this header on from a visitor.
        case .clientIPHeader: return clientIPHeader?.senders.covers(internet) == true
        // A PROXY header replaces the peer that `accept_from` has tested.
        case .trustedProxies:
            return (admitsAll || !proxyProtocolSenders.isEmpty || trustedHops == nil) && trustedProxies.covers(internet)
        }
    }

    func warnOfOpenTrust(_ section: ConfigurationSection) {
        for list in openProxyLists {
            section.field(list.rawValue)?.reportWarning(
                "\(ProxyList.openTrustEffect); list only your proxies, or \(list.remedy)"
            )
        }
    }
}

extension AddressRange {
    /// All IPv4 addresses, and the global unicast addresses of IPv6.
    fileprivate static let internets: [Self] = [
        .network(bytes: [0, 0, 0, 0], prefix: 0), .network(bytes: [0x20] + [UInt8](repeating: 0, count: 15), prefix: 3),
    ]
}

extension [AddressRange] {
    /// Whether the ranges together contain a whole network, as `0.0.0.0/1` and `128.0.0.0/1` contain `0.0.0.0/0`.
    fileprivate func covers(_ network: AddressRange) -> Bool {
        guard let (isIPv4, wanted) = network.span else { return false }
        var next: UInt128 = wanted.lowerBound
        let spans: [ClosedRange<UInt128>] = compactMap(\.span).filter { $0.isIPv4 == isIPv4 }.map(\.addresses)
        for span in spans.sorted(by: { $0.lowerBound < $1.lowerBound }) where span.contains(next) {
            if span.upperBound >= wanted.upperBound { return true }
            next = span.upperBound + 1
        }
        return false
    }
}
