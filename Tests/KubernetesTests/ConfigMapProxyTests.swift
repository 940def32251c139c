import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Kubernetes

@Suite("The proxies of the controller's ConfigMap") struct ConfigMapProxyTests {
    private static let forwards = #""use-forwarded-headers": "true""#
    private static let tenNetwork = AddressRange.network(bytes: [10, 0, 0, 0], prefix: 8)

    private func listener(_ data: String, keys: String = "") throws -> Listener {
        var world = try KubernetesFixture(tls: "{}\(keys)")
        try world.add(ConfigMap.self, "apus/nginx", #""data": {\#(data)}"#)
        return world.join().whole.listeners[1]
    }

    @Test(
        arguments: [(forwards, [.host, .port]), (#""enable-real-ip": "true""#, [])]
            as [(String, [Listener.TrustedHeader])]
    )
    func onlyPrivateNetworksSupplyTheAddress(data: String, others: [Listener.TrustedHeader]) throws {
        let listener = try listener(data)
        #expect(listener.trustedProxies.contains(Self.tenNetwork) && listener.openProxyLists == [])
        #expect(listener.trustedHeaders == [.addresses] + others && listener.anyPeerHeaders == [.scheme] + others)
    }

    @Test func namedProxiesAreTheOnlyOnes() throws {
        let listener = try listener(#"\#(Self.forwards), "proxy-real-ip-cidr": "10.0.0.0/8""#)
        #expect(listener.trustedProxies == [Self.tenNetwork] && listener.anyPeerHeaders == [])
    }

    @Test func everyPeerMayStillSendAPROXYHeader() throws {
        let listener = try listener(#"\#(Self.forwards), "use-proxy-protocol": "true""#)
        #expect(listener.openProxyLists == [.proxyProtocol])
    }

    @Test func aHopCountBehindAcceptFromNeedsNoNetworks() throws {
        let listener = try listener(Self.forwards, keys: ", trusted_hops: 1, accept_from: 192.0.2.0/24")
        #expect(listener.trustedProxies.map(\.isWholeFamily) == [true, true] && listener.anyPeerHeaders == [])
    }
}
