import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct HTTP3KeyTests {
    private static let tls = "tls: {certificates: [/etc/apus/a.pem]}"

    @Test func http3IsOptIn() throws {
        #expect(try !load(Sample.listener(Self.tls)).listeners[0].isHTTP3Enabled)
        let listener = try load(Sample.listener(Self.tls, "http3: true")).listeners[0]
        #expect(listener.isHTTP3Enabled && listener.tls?.offersHTTP3 == true)
    }

    @Test(arguments: [
        ("web: {address: 0.0.0.0:443, pool: api, http3: true}", "add 'tls' to the listener"),
        ("web: {address: unix:/run/a.sock, pool: api, http3: true, \(tls)}", "give the listener an IP address"),
        (
            "web: {address: 0.0.0.0:443, pool: api, http3: true, accept_proxy: [10.0.0.0/8], \(tls)}",
            "remove accept_proxy or http3"
        ),
        ("web: {address: 0.0.0.0:443, pool: api, http3: true, protocol: tcp}", "http3"),
        (
            "web: {address: 0.0.0.0:443, pool: api, http3: true, \(tls)}, dns: {address: 0.0.0.0:443, protocol: udp, pool: api}",
            "listeners.web.address"
        ),
    ])
    func reportsErrors(listeners: String, text: String) {
        let found = failures(of: "listeners: {\(listeners)}\n" + Sample.pools)
        #expect(found.count == 1 && found[0].contains(text), "\(found)")
    }

    @Test func aSystemdSocketNeedsAUDPPort() {
        func loads(datagrams: Set<String>?) -> Bool {
            var host = LocalMachineInfo(systemdAddressesBySocketName: ["https": [.ip("::", port: 443)]])
            host.systemdUDPSocketNames = datagrams
            let yaml = "listeners: {web: {socket: https, pool: api, http3: true, \(Self.tls)}}\n" + Sample.pools
            return (try? Configuration.load(yaml: yaml, file: "apus.yaml", host: host, checkRegex: { _ in nil })) != nil
        }
        #expect([loads(datagrams: []), loads(datagrams: ["https"]), loads(datagrams: nil)] == [false, true, true])
    }
}
