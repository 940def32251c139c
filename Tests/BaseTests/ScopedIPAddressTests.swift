import Base
import Testing

/// Canonical form and ordering of addresses.
@Suite struct ScopedIPAddressTests {
    @Test(arguments: [
        ("10.0.0.7", "10.0.0.7"), ("::1", "::1"), ("FD00:0:0::07", "fd00::7"), ("fe80::7%eth0", "fe80::7%eth0"),
        ("::ffff:10.0.0.7", "::ffff:10.0.0.7"),
    ])
    func text_is_canonical(written: String, text: String) {
        #expect(ScopedIPAddress(written)?.text == text)
    }

    @Test(arguments: [
        "", "app", "10.0.0", "10.0.0.256", "10.0.0.7%eth0", "fe80::7%", "fe80::7%eth0 ", "[::1]", "10.0.0.7:80",
    ])
    func invalid_text_is_rejected(text: String) {
        #expect(ScopedIPAddress(text) == nil)
    }

    @Test func byte_count_is_validated() {
        #expect(ScopedIPAddress(bytes: [127, 0, 0, 1])?.text == "127.0.0.1")
        #expect(ScopedIPAddress(bytes: [127, 0, 0]) == nil)
    }

    @Test func addresses_of_IPv6_come_first() {
        let addresses = ["10.0.0.10", "10.0.0.9", "fe80::1%b", "fe80::1%a", "::1"].compactMap { ScopedIPAddress($0) }
        #expect(addresses.sorted().map(\.text) == ["::1", "fe80::1%a", "fe80::1%b", "10.0.0.9", "10.0.0.10"])
    }
}
