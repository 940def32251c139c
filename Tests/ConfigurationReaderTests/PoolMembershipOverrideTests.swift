import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Backends that operators add")
struct PoolMembershipOverrideTests {
    @Test(
        "all spellings of an address have one canonical form",
        arguments: [
            ("10.0.0.7:8000", "10.0.0.7:8000"), ("[FD00:0::7]:8000", "[fd00::7]:8000"),
            ("[fd00:0:0:1:0:0:0:7]:80", "[fd00:0:0:1::7]:80"), ("[1:0:0:2:0:0:3:4]:80", "[1::2:0:0:3:4]:80"),
            ("[1:0:2:3:4:5:6:7]:80", "[1:0:2:3:4:5:6:7]:80"), ("[0:0:0:0:0:0:0:0]:80", "[::]:80"),
            ("[0::1]:80", "[::1]:80"), ("[1:0:0:0:0:0:0:0]:80", "[1::]:80"),
            ("[::ffff:10.0.0.7]:80", "[::ffff:10.0.0.7]:80"), ("[FE80::1%eth0]:80", "[fe80::1%eth0]:80"),
            ("App.Example.com.:80", "app.example.com:80"), ("unix:/run/App.sock", "unix:/run/App.sock"),
        ]
    )
    func canonical(text: String, written: String) throws {
        let endpoint = try Endpoint.parseBackend(text)
        #expect(endpoint.text == written)
        #expect(try Endpoint.parseBackend(written) == endpoint)
    }

    @Test(
        "an invalid address error includes a remedy",
        arguments: [
            ("10.0.0.7", "a host and a port are needed, such as 10.0.1.10:8000"),
            ("http://10.0.0.7:80", "remove the URL scheme and path"), ("10.0.0.7:0", "the port must be 1 to 65535"),
            ("/run/app.sock", "write unix:PATH for a Unix socket"),
            (Self.longName + ":65535", "an address must be at most 255 bytes"),
        ]
    )
    func bad(text: String, remedy: String) {
        #expect(throws: AddressParseError(remedy: remedy)) { try Endpoint.parseBackend(text) }
    }

    /// 253 bytes, the maximum length of a domain name.
    private static let longName = String(repeating: String(repeating: "a", count: 62) + ".", count: 4) + "a"

    @Test("a backend matches any spelling of its address, and its resolved addresses")
    func addressMatching() {
        var entry = Pool.Backend(name: "b0", address: .ip("FD00::7", port: 80), weight: 1, maxConnections: nil)
        #expect(entry.hasAddress(.ip("fd00::7", port: 80)))
        #expect(!entry.hasAddress(.ip("fd00::7", port: 81)) && !entry.hasAddress(.host("b0", port: 80)))
        entry.address = .host("App", port: 80)
        entry.resolvedAddresses = [.ip("10.0.0.7", port: 80)]
        #expect(entry.hasAddress(.host("app", port: 80)) && entry.hasAddress(.ip("10.0.0.7", port: 80)))
    }
}
