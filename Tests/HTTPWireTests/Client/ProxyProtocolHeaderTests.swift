import Base
import HTTPWire
import TestSupport
import Testing

@Suite("PROXY headers")
struct ProxyProtocolHeaderTests {
    static let signature: [UInt8] = [13, 10, 13, 10, 0, 13, 10, 0x51, 0x55, 0x49, 0x54, 10]

    static func parse(_ bytes: [UInt8]) -> ProxyProtocolHeader.ParseResult {
        let guarded = GuardedBytes(bytes)
        return withExtendedLifetime(guarded) { ProxyProtocolHeader.parse(guarded.bytes) }
    }

    /// A binary header of these parts.
    static func binary(_ command: UInt8, _ family: UInt8, _ payload: [UInt8]) -> [UInt8] {
        signature + [command, family, UInt8(payload.count >> 8), UInt8(payload.count & 0xFF)] + payload
    }

    static func route(_ source: String, _ sourcePort: UInt16, _ destination: String, _ port: UInt16) throws
        -> ProxyProtocolHeader.AddressPair
    {
        ProxyProtocolHeader.AddressPair(
            source: .init(try #require(IPAddress(source)), port: sourcePort),
            destination: .init(try #require(IPAddress(destination)), port: port)
        )
    }

    static let v4: [UInt8] = [192, 0, 2, 1, 198, 51, 100, 2, 0x30, 0x39, 0, 80]

    @Test("a v1 header gives source and destination and leaves the following bytes")
    func line() throws {
        let four = "PROXY TCP4 192.0.2.1 198.51.100.2 12345 80\r\n"
        let expected = ProxyProtocolHeader(endpoints: try Self.route("192.0.2.1", 12_345, "198.51.100.2", 80))
        #expect(Self.parse(latin1(four + "GET / HTTP/1.1\r\n")) == .complete(expected, length: four.utf8.count))
        let six = "PROXY TCP6 2001:db8::1 ::ffff:198.51.100.2 0 65535\r\n"
        let other = ProxyProtocolHeader(endpoints: try Self.route("2001:db8::1", 0, "198.51.100.2", 65_535))
        #expect(Self.parse(latin1(six)) == .complete(other, length: six.utf8.count))
    }

    @Test("UNKNOWN yields no addresses, whatever follows it")
    func unknown() {
        for line in [
            "PROXY UNKNOWN\r\n", "PROXY UNKNOWN ffff:f::1 x 1 2\r\n", "PROXY UNKNOWN \t\u{0}\u{FF}\n\r\r\n",
            "PROXY UNKNOWN\tx\r\n", "PROXY UNKNOWN\r\r\n",
        ] {
            let bytes = latin1(line)
            #expect(Self.parse(bytes) == .complete(ProxyProtocolHeader(endpoints: nil), length: bytes.count))
        }
    }

    @Test(
        "malformed v1 headers are rejected",
        arguments: [
            "PROXY TCP4 192.0.2.1 198.51.100.2 12345 80\n", "PROXY TCP4  192.0.2.1 198.51.100.2 1 80\r\n",
            "PROXY TCP4 192.0.2.1 198.51.100.2 12345\r\n", "PROXY TCP4 192.0.2.1 198.51.100.2 1 80 \r\n",
            "PROXY TCP4 192.0.2.1 198.51.100.2 65536 80\r\n", "PROXY TCP4 192.0.2.1 198.51.100.2 01 80\r\n",
            "PROXY TCP4 192.0.2.1 198.51.100.2 +1 80\r\n", "PROXY TCP4 192.0.2.1 2001:db8::1 1 80\r\n",
            "PROXY TCP6 192.0.2.1 198.51.100.2 1 80\r\n", "PROXY TCP4 192.0.2.01 198.51.100.2 1 80\r\n",
            "PROXY TCP5 192.0.2.1 198.51.100.2 1 80\r\n", "PROXY tcp4 192.0.2.1 198.51.100.2 1 80\r\n",
            "PROXY UDP4 192.0.2.1 198.51.100.2 1 80\r\n", "PROXY \r\n", "PROXY UNKNOWNX\r\n",
            "PROXY TCP4 192.0.2.1 198.51.100.2  80\r\n",
        ]
    )
    func malformedLine(_ line: String) {
        #expect(Self.parse(latin1(line)) == .failed(.malformedLine))
    }

    @Test("a v1 header is limited to 107 bytes")
    func longLine() {
        let longest = "PROXY UNKNOWN " + String(repeating: "x", count: 91) + "\r\n"
        #expect(Self.parse(latin1(longest)) == .complete(ProxyProtocolHeader(endpoints: nil), length: 107))
        let longer = "PROXY UNKNOWN " + String(repeating: "x", count: 92) + "\r\n"
        #expect(Self.parse(latin1(longer)) == .failed(.tooLong))
        #expect(Self.parse(latin1(String(longer.prefix(106)))) == .incomplete)
        #expect(Self.parse(latin1(String(longer.prefix(107)))) == .failed(.tooLong))
    }

    @Test("a v2 header gives source and destination, and unknown TLVs are skipped")
    func binary() throws {
        let expected = ProxyProtocolHeader(endpoints: try Self.route("192.0.2.1", 12_345, "198.51.100.2", 80))
        let plain = Self.binary(0x21, 0x11, Self.v4)
        #expect(Self.parse(plain + latin1("GET /")) == .complete(expected, length: 28))
        let values: [UInt8] = [0x04, 0, 3, 1, 2, 3, 0xE0, 0xFF]
        #expect(Self.parse(Self.binary(0x21, 0x11, Self.v4 + values)) == .complete(expected, length: 36))
        let six = try #require(IPAddress("2001:db8::1")).bytes()
        let wide = Self.binary(0x21, 0x21, six + six + [0x30, 0x39, 0, 80])
        let other = ProxyProtocolHeader(endpoints: try Self.route("2001:db8::1", 12_345, "2001:db8::1", 80))
        #expect(Self.parse(wide) == .complete(other, length: 52))
    }

    @Test("LOCAL and non-TCP headers yield no addresses")
    func local() {
        let nothing = ProxyProtocolHeader(endpoints: nil)
        for (command, family, count) in [
            (0x20, 0x00, 0), (0x20, 0x11, 12), (0x20, 0xFF, 5), (0x21, 0x00, 0), (0x21, 0x00, 40), (0x21, 0x12, 12),
            (0x21, 0x22, 36), (0x21, 0x31, 216), (0x21, 0x10, 12), (0x21, 0x01, 7),
        ] as [(UInt8, UInt8, Int)] {
            let bytes = Self.binary(command, family, Array(repeating: 7, count: count))
            #expect(Self.parse(bytes) == .complete(nothing, length: 16 + count))
        }
    }

    @Test("malformed v2 headers are rejected")
    func malformedBinary() {
        #expect(Self.parse(Self.binary(0x11, 0x11, Self.v4)) == .failed(.unknownKind))
        #expect(Self.parse(Self.binary(0x22, 0x11, Self.v4)) == .failed(.unknownKind))
        #expect(Self.parse(Self.binary(0x31, 0x11, Self.v4)) == .failed(.unknownKind))
        #expect(Self.parse(Self.binary(0x21, 0x41, Self.v4)) == .failed(.unknownKind))
        #expect(Self.parse(Self.binary(0x21, 0x13, Self.v4)) == .failed(.unknownKind))
        #expect(Self.parse(Self.binary(0x21, 0x11, Array(Self.v4.dropLast()))) == .failed(.tooShort))
        #expect(Self.parse(Self.binary(0x21, 0x21, Self.v4)) == .failed(.tooShort))
        #expect(Self.parse(Self.binary(0x21, 0x31, Self.v4)) == .failed(.tooShort))
    }

    @Test("a v2 header may have the maximum length")
    func longest() throws {
        let most = Array(repeating: UInt8(0), count: 65_535)
        #expect(
            Self.parse(Self.binary(0x21, 0x00, most))
                == .complete(ProxyProtocolHeader(endpoints: nil), length: ProxyProtocolHeader.maxLength)
        )
        let value: [UInt8] = [0x02, 0xFF, 0xF0] + most.prefix(65_520)
        let known = ProxyProtocolHeader(endpoints: try Self.route("192.0.2.1", 12_345, "198.51.100.2", 80))
        #expect(Self.parse(Self.binary(0x21, 0x11, Self.v4 + value)) == .complete(known, length: 16 + 12 + 65_523))
        #expect(Self.parse(Self.signature + [0x21, 0x11, 0xFF, 0xFF]) == .incomplete)
    }

    @Test("TLVs report TLS, authority and ALPN")
    func values() throws {
        func header(_ values: [UInt8]) -> ProxyProtocolHeader? {
            let bytes = Self.binary(0x21, 0x11, Self.v4 + values)
            guard case .complete(let header, bytes.count) = Self.parse(bytes) else { return nil }
            return header
        }
        func value(_ kind: UInt8, _ text: String) -> [UInt8] { [kind, 0, UInt8(text.utf8.count)] + Array(text.utf8) }
        let all = try #require(header([0x20, 0, 5, 0x01, 0, 0, 0, 0] + value(2, "Shop.example") + value(1, "h2")))
        #expect(all.clientUsedTLS == true && all.authority == "shop.example" && all.applicationProtocol == "h2")
        #expect(header([0x20, 0, 5, 0, 0, 0, 0, 1])?.clientUsedTLS == false)
        #expect(header(value(4, "x"))?.clientUsedTLS == nil)
        for bad in ["a b", "a\r\nb", "a:80", "a/b", ""] { #expect(header(value(2, bad))?.authority == nil, "\(bad)") }
    }

    @Test("other protocols are rejected at the first mismatching byte")
    func noHeader() {
        for text in ["GET / HTTP/1.1\r\n", "P\r", "PROXX", "proxy ", "\u{16}\u{3}\u{1}", "\r\n\r\nGET", "\u{0}"] {
            #expect(Self.parse(latin1(text)) == .failed(.noHeader), "\(text.debugDescription)")
        }
    }

    @Test("a header split across two reads parses the same")
    func split() throws {
        let route = try Self.route("192.0.2.1", 12_345, "198.51.100.2", 80)
        let six = try Self.route("2001:db8::1", 1, "2001:db8::2", 2)
        for route in [route, six, nil] {
            for version in [ProxyProtocolHeader.Version.v1, .v2] {
                let bytes = ProxyProtocolHeader(endpoints: route).serialized(version)
                for count in 0..<bytes.count { #expect(Self.parse(Array(bytes[..<count])) == .incomplete) }
                #expect(Self.parse(bytes) == .complete(ProxyProtocolHeader(endpoints: route), length: bytes.count))
            }
        }
    }

    @Test("serialized headers match the specification")
    func written() throws {
        let four = ProxyProtocolHeader(endpoints: try Self.route("192.0.2.1", 12_345, "198.51.100.2", 80))
        #expect(text(four.serialized(.v1)) == "PROXY TCP4 192.0.2.1 198.51.100.2 12345 80\r\n")
        #expect(four.serialized(.v2) == Self.binary(0x21, 0x11, Self.v4))
        let mixed = ProxyProtocolHeader(endpoints: try Self.route("192.0.2.1", 1, "2001:db8::1", 80))
        #expect(text(mixed.serialized(.v1)) == "PROXY TCP6 ::ffff:192.0.2.1 2001:db8::1 1 80\r\n")
        #expect(Self.parse(mixed.serialized(.v2)) == .complete(mixed, length: 52))
        #expect(ProxyProtocolHeader.serializeLocalCommand(.v2) == Self.signature + [0x20, 0, 0, 0])
        #expect(text(ProxyProtocolHeader.serializeLocalCommand(.v1)) == "PROXY UNKNOWN\r\n")
    }

    @Test("mutated headers cause no out-of-bounds reads, and accepted ones round-trip")
    func mutationFuzz() async throws {
        let samples = [
            latin1("PROXY TCP4 192.0.2.1 198.51.100.2 12345 80\r\nGET / HTTP/1.1\r\n"),
            latin1("PROXY TCP6 2001:db8::1 ::1 1 2\r\n"), latin1("PROXY UNKNOWN x\r\n"),
            Self.binary(0x21, 0x11, Self.v4 + [1, 0, 1, 2]), Self.binary(0x20, 0x00, []),
            Self.binary(0x21, 0x31, Array(repeating: 1, count: 216)),
            Self.binary(
                0x21,
                0x11,
                Self.v4 + [0x20, 0, 5, 1, 0, 0, 0, 0, 2, 0, 3, 0x61, 0x2E, 0x62, 1, 0, 2, 0x68, 0x32]
            ),
        ]
        let pieces = ["\r\n", " ", "\0", "\0\0", "\u{1}", "\u{2}", " 0", "::", "UNKNOWN", "TCP6"]
        try await checkProperty(4_000) { generator in
            let bytes = generator.mutated(generator.element(samples), pieces: pieces)
            switch Self.parse(bytes) {
            case .complete(let header, let length):
                try #require(length <= min(bytes.count, ProxyProtocolHeader.maxLength))
                // Trailing bytes do not affect the result.
                try #require(Self.parse(Array(bytes[..<length])) == .complete(header, length: length))
                try #require(length == 0 || Self.parse(Array(bytes[..<(length - 1)])) == .incomplete)
                let plain = ProxyProtocolHeader(endpoints: header.endpoints)
                for version in [ProxyProtocolHeader.Version.v1, .v2] {
                    let again = header.serialized(version)
                    try #require(Self.parse(again) == .complete(plain, length: again.count))
                }
            case .incomplete: try #require(bytes.count < ProxyProtocolHeader.maxLength)
            case .failed(let failure):
                try #require(Self.parse(bytes + [0]) == .failed(failure), "more bytes make no header of it")
            }
        }
    }
}
