import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Settings that let visitors choose their address") struct OpenTrustTests {
    private static let counted = "trusted_proxies: 0.0.0.0/0, trusted_hops: 1"

    private func warnedKeys(_ keys: String) throws -> [String] {
        var paths: [String] = []
        _ = try Configuration.load(
            yaml: "{pools: {a: {backends: ['10.0.0.1:80']}}, listeners: {web: {address: '[::]:80', pool: a, \(keys)}}}",
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { paths.append($0.keyPath) }
        )
        return paths
    }

    @Test(arguments: [
        "trusted_proxies: 0.0.0.0/0", "trusted_proxies: [10.0.0.1, '::/0']", "trusted_proxies: '2000::/3'",
        "trusted_proxies: '::ffff:0:0/96'", "trusted_proxies: [128.0.0.0/1, 64.0.0.0/2, 0.0.0.0/2, 10.0.0.0/8]",
        "trusted_proxies: 0.0.0.0/0, accept_from: 10.0.0.0/8", counted,
        "\(counted), accept_from: [10.0.0.1, 0.0.0.0/0]",
        "\(counted), accept_from: 10.0.0.0/8, accept_proxy: 10.0.0.0/8", "accept_proxy: 0.0.0.0/0",
        "accept_proxy: 0.0.0.0/0, protocol: tcp", "client_ip_header: {name: a, from: 0.0.0.0/0}, accept_from: 10.0.0.1",
    ])
    func warns(keys: String) throws {
        #expect(try warnedKeys(keys) == ["listeners.web.\(keys.prefix { $0 != ":" })"])
    }

    @Test(arguments: [
        "trusted_proxies: [10.0.0.0/8, 'fc00::/7', unix]", "trusted_proxies: [0.0.0.0/1, 192.0.0.0/2]",
        "\(counted), accept_from: 10.0.0.0/8", "accept_proxy: 0.0.0.0/0, accept_from: 10.0.0.0/8",
        "accept_from: 0.0.0.0/0",
    ])
    func staysSilent(keys: String) throws { #expect(try warnedKeys(keys) == []) }

    @Test(arguments: ["trusted_hops: 0", "trusted_hops: 65"])
    func rejects(keys: String) {
        #expect(throws: ConfigurationErrors.self) { try warnedKeys("trusted_proxies: 10.0.0.1, \(keys)") }
    }
}
