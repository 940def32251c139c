import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct ValueRuleTests {
    @Test(
        arguments: [
            ("::", [0, 0, 0, 0, 0, 0, 0, 0]), ("::1", [0, 0, 0, 0, 0, 0, 0, 1]), ("1::", [1, 0, 0, 0, 0, 0, 0, 0]),
            ("2001:DB8::8:800:200c:417A", [0x2001, 0xDB8, 0, 0, 8, 0x800, 0x200C, 0x417A]),
            ("1:2:3:4:5:6:7:8", [1, 2, 3, 4, 5, 6, 7, 8]), ("1:2:3:4:5:6:7::", [1, 2, 3, 4, 5, 6, 7, 0]),
            ("::2:3:4:5:6:7:8", [0, 2, 3, 4, 5, 6, 7, 8]), ("::ffff:10.1.2.3", [0, 0, 0, 0, 0, 0xFFFF, 0xA01, 0x203]),
            ("64:ff9b::192.0.2.33", [0x64, 0xFF9B, 0, 0, 0, 0, 0xC000, 0x221]),
            ("1:2:3:4:5:6:1.2.3.4", [1, 2, 3, 4, 5, 6, 0x102, 0x304]),
        ] as [(String, [UInt16])]
    )
    func anIPv6AddressIsRead(_ text: String, _ groups: [UInt16]) {
        let bytes = groups.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        #expect(ScopedIPAddress(v6: text)?.bytes == bytes)
    }

    @Test(arguments: [
        "", ":", ":::", "1", "1:2", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "1:2:3:4::5:6:7:8", "::1::", "12345::", "g::",
        "1:::2", ":1::", "1::2:", "::1.2.3", "::1.2.3.256", "1.2.3.4::", "1:2:3:4:5:6:7:1.2.3.4", "::01.2.3.4",
        "::1%eth0",
        "fe80::1%", "fe80::1%a/b", "fe80::1%interface-name-too-long", "fe80::1%a%b", "+1::", "-1::", "1 ::", "１::",
    ])
    func invalidIPv6AddressesAreRejected(_ text: String) {
        #expect(ScopedIPAddress(v6: text) == nil)
    }

    @Test func aLinkLocalAddressMayHaveAZone() throws {
        #expect(ScopedIPAddress(v6: "fe80::1%eth0.10")?.zoneID == "eth0.10")
        #expect(try Endpoint("[fe80::1%eth0]:80", for: .connecting) == .ip("fe80::1%eth0", port: 80))
    }

    @Test(arguments: [
        "-0.0.0.0", "10.0.0.-0",
        "", "1.2.3", "1.2.3.4.5", "256.1.1.1", "01.2.3.4", "1..2.3", "1.2.3.4 ", "0x1.2.3.4", "1.2.3.-4", "+1.2.3.4",
    ])
    func invalidIPv4AddressesAreRejected(_ text: String) {
        #expect(ScopedIPAddress(v4: text) == nil)
    }

    @Test func durationsAndSizesAreShownInTheLargestUnit() {
        #expect(QuantitySyntax.format(.milliseconds(1_500)) == "1500ms")
        #expect(QuantitySyntax.format(.seconds(90)) == "90s")
        #expect(QuantitySyntax.format(.seconds(7_200)) == "2h")
        #expect(QuantitySyntax.format(bytes: 65_536) == "64KiB")
        #expect(QuantitySyntax.format(bytes: 1_000) == "1000B")
    }

    @Test(arguments: ["", "s", "5", "5S", "+5s", "05s", "5ss", "5us", "٥s", "-5s", "1e3s"])
    func invalidDurationsAreRejected(_ text: String) {
        #expect(QuantitySyntax.parseDuration(text) == nil)
    }

    @Test(arguments: ["", "B", "5", "5KB", "5M", "-5B", "05B", "5TiB", "9999999999GiB"])
    func invalidSizesAreRejected(_ text: String) {
        #expect(QuantitySyntax.parseByteSize(text) == nil)
    }
}
