import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct OnDemandKeyTests {
    private static let ask = "certificates: {on_demand: {ask: 'http://10.0.0.5/allowed?key=1'}}\n"
    private static let listener = "listeners: {web: {address: 0.0.0.0:443, pool: api, tls: {on_demand: true}}}\n"

    @Test func needsNoOtherCertificate() throws {
        let configuration = try load(Self.ask + Self.listener + Sample.pools)
        #expect(configuration.acme?.permissionURL == "http://10.0.0.5/allowed?key=1")
        #expect(
            configuration.listeners[0].tls?.ordersOnDemand == true && configuration.acme?.challenges == [.tls, .http]
        )
    }

    private static let errors: [(String, String)] = [
        (listener, "requires a permission URL"),
        ("certificates: {acme_server: letsencrypt}\n\(listener)", "requires a permission URL"),
        (
            "\(ask)listeners: {web: {address: 0.0.0.0:443, pool: api, tls: {auto: [a.example]}}}\n",
            "no listener uses it"
        ),
        ("\(ask)\(listener)cluster: {address: 10.0.0.1:7946, insecure: true}\n", "set 'cluster.key_file'"),
        ("certificates: {on_demand: {ask: 10.0.0.5:8000}}\n\(listener)", "write http://10.0.0.5:8000"),
        ("certificates: {on_demand: {}}\n\(listener)", "allows or denies each domain"),
    ]

    @Test(arguments: errors)
    func reportsErrors(yaml: String, text: String) {
        let found = failures(of: yaml + Sample.pools)
        #expect(found.count == 1 && found[0].contains(text), "\(found)")
    }
}
