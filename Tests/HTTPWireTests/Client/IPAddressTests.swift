import Base
import Glibc
import HTTPWire
import TestSupport
import Testing

@Suite("IP addresses")
struct IPAddressTests {
    private func address(_ text: String) throws -> IPAddress { try #require(IPAddress(text), "\(text)") }

    @Test(
        "all spellings of an address are equal and format canonically",
        arguments: [
            ("192.0.2.1", "192.0.2.1"), ("0.0.0.0", "0.0.0.0"), ("255.255.255.255", "255.255.255.255"),
            ("::ffff:192.0.2.1", "192.0.2.1"), ("::FFFF:c000:0201", "192.0.2.1"), ("::", "::"), ("::1", "::1"),
            ("1::", "1::"), ("2001:db8::1", "2001:db8::1"), ("2001:0DB8:0:0:0:0:0:1", "2001:db8::1"),
            ("2001:db8:0:0:1:0:0:1", "2001:db8::1:0:0:1"), ("2001:0:0:1:0:0:0:1", "2001:0:0:1::1"),
            ("1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8"), ("1:0:3:4:5:6:7:8", "1:0:3:4:5:6:7:8"),
            ("64:ff9b::192.0.2.33", "64:ff9b::c000:221"), ("fe80::a:b", "fe80::a:b"), ("::8:1", "::8:1"),
        ]
    )
    func texts(_ text: String, _ shortest: String) throws {
        let found = try address(text)
        #expect(found.text == shortest)
        #expect(try address(shortest) == found)
        #expect(found.bytes(asIPv6: true).withUnsafeBytes { IPAddress(bytes: $0) } == found)
        #expect(found.bytes().withUnsafeBytes { IPAddress(bytes: $0) } == found)
        #expect(found.bytes().count == (found.isIPv4 ? 4 : 16))
    }

    @Test(
        "invalid addresses are rejected",
        arguments: [
            "", "1", "1.2.3", "1.2.3.4.5", "1.2.3.256", "01.2.3.4", "1.2.3.4 ", " 1.2.3.4", "1.2.3.-4", ":", ":::",
            "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "12345::", "g::", "::1%eth0", "[::1]", "1.2.3.4:80",
            "::1.2.3", "1:2:3:4:5:6:7::8", "unknown", "_hidden", "2001:db8::1/64",
        ]
    )
    func noAddress(_ text: String) { #expect(IPAddress(text) == nil) }

    @Test("addresses survive a format and parse round trip")
    func roundFuzz() async throws {
        try await checkProperty(2_000) { generator in
            // Many zero groups, so that there is something to shorten.
            func half() -> UInt64 {
                (0..<4).reduce(0) { half, _ in half << 16 | UInt64(generator.chance(50) ? 0 : generator.below(1 << 16))
                }
            }
            let written = IPAddress(high: half(), low: half())
            try #require(IPAddress(written.text) == written)
        }
    }

    @Test("parsing agrees with the system parser")
    func referenceFuzz() async throws {
        let samples = [
            "192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1:0:0:1", "1:2:3:4:5:6:7:8", "::", "fe80::a",
            "1:2:3:4:5:6:1.2.3.4",
        ]
        let pieces = [":", "::", ".", "0", "00", "1", "f", "255", "256", "g", " ", "%", "/", ":0:0:"]
        try await checkProperty(5_000) { generator in
            let text = String(
                decoding: generator.mutated(Array(generator.element(samples).utf8), changes: 3, pieces: pieces),
                as: UTF8.self
            )
            // The system reads up to a zero byte.
            guard !text.utf8.contains(0) else { return }
            var bytes = [UInt8](repeating: 0, count: 16)
            var expected: IPAddress?
            if inet_pton(AF_INET, text, &bytes) == 1 {
                expected = bytes[..<4].withUnsafeBytes { IPAddress(bytes: $0) }
            } else if inet_pton(AF_INET6, text, &bytes) == 1 {
                expected = bytes.withUnsafeBytes { IPAddress(bytes: $0) }
            }
            try #require(IPAddress(text) == expected, "\(text.debugDescription)")
        }
    }

    @Test("networks match by prefix, and IPv6 networks exclude IPv4")
    func networks() throws {
        func contains(_ network: String, _ prefix: Int, _ text: String) throws -> Bool {
            IPNetwork(try address(network), prefixLength: prefix).contains(try address(text))
        }
        #expect(try contains("10.0.0.0", 8, "10.255.255.255"))
        #expect(try contains("10.0.0.0", 8, "::ffff:10.1.2.3"))
        #expect(try !contains("10.0.0.0", 8, "11.0.0.0"))
        #expect(try contains("10.1.2.3", 32, "10.1.2.3"))
        #expect(try !contains("10.1.2.3", 32, "10.1.2.2"))
        #expect(try contains("0.0.0.0", 0, "203.0.113.9"))
        #expect(try !contains("0.0.0.0", 0, "2001:db8::1"))
        #expect(try contains("2001:db8::", 32, "2001:db8:ffff::1"))
        #expect(try !contains("2001:db8::", 32, "2001:db9::"))
        #expect(try contains("2001:db8::", 65, "2001:db8::7fff:ffff:ffff:ffff"))
        #expect(try !contains("2001:db8::", 65, "2001:db8::8000:0:0:0"))
        #expect(try contains("::", 0, "2001:db8::1"))
        #expect(try !contains("::", 0, "10.0.0.1"))
        #expect(AddressSet([], includesUnixSockets: true).contains(nil))
        #expect(!AddressSet([IPNetwork(try address("0.0.0.0"), prefixLength: 0)]).contains(nil))
    }
}
