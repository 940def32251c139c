import Base
import HTTPWire
import TestSupport
import Testing

@Suite("Clients behind trusted proxies")
struct ForwardedClientResolverTests {
    /// 10.0.0.0/8 and 2001:db8:1::/48.
    private static let trusted = AddressSet([
        IPNetwork(IPAddress(v4: 0x0A00_0000), prefixLength: 8),
        IPNetwork(IPAddress(high: 0x2001_0DB8_0001_0000, low: 0), prefixLength: 48),
    ])

    private func client(_ headers: String..., peer: String? = "10.0.0.1") throws -> String? {
        try sender(headers, peer: peer).address?.text
    }

    private func sender(
        _ headers: [String],
        peer: String? = "10.0.0.1",
        trust: TrustedForwardingHeaders = [],
        hops: UInt8? = nil
    ) throws
        -> EffectiveClientInfo
    {
        let text = "GET / HTTP/1.1\r\nHost: a\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let head = try #require(ParsedHead(request: text))
        var peer = EffectiveClientInfo(address: peer.flatMap { IPAddress($0) }, port: 9)
        peer.trustedHeaders = trust.union(.standard)
        return ForwardedClientResolver.resolveClient(
            head.parser,
            in: head.guarded.bytes,
            peer: peer,
            trustedProxies: TrustedProxies(Self.trusted, hops: hops)
        )
    }

    @Test(
        "a hop count selects one position, whichever addresses are trusted",
        arguments: [
            (1, ["X-Forwarded-For: 192.0.2.66, 10.0.0.7"], "10.0.0.7"),
            (2, ["X-Forwarded-For: 192.0.2.66, 203.0.113.9, 198.51.100.1"], "203.0.113.9"),
            (2, ["X-Forwarded-For: 192.0.2.66, 203.0.113.9", "X-Forwarded-For: unknown"], "203.0.113.9"),
            (2, ["Forwarded: for=192.0.2.66, for=203.0.113.9", "Forwarded: for=198.51.100.1"], "203.0.113.9"),
            (2, ["X-Forwarded-For: 192.0.2.66, unknown, 198.51.100.1"], nil),
            (2, ["X-Forwarded-For: 192.0.2.66"], nil), (2, ["Forwarded: for=192.0.2.66;proto=https"], nil),
            (2, ["X-Forwarded-For: 192.0.2.66", "Forwarded: for=192.0.2.67, for=192.0.2.68"], nil), (1, [], nil),
        ] as [(UInt8, [String], String?)]
    )
    func hopCount(hops: UInt8, headers: [String], expected: String?) throws {
        let client = try sender(headers, hops: hops)
        #expect(client.addressString == expected ?? "10.0.0.1")
        #expect(client.isForwarded == (expected != nil) && !client.isSecure)
    }

    @Test("the scheme comes from the trusted proxy")
    func scheme() throws {
        for header in [
            "X-Forwarded-Proto: https", "X-Forwarded-Proto: HTTPS , http", "X-Forwarded-Proto: wss",
            "Forwarded: for=203.0.113.9;proto=https", "Forwarded: proto=\"https\"",
            "Forwarded: for=192.0.2.66;proto=http, for=203.0.113.9;Proto=HTTPS, for=10.2.2.2;proto=http",
        ] {
            #expect(try sender([header]).isSecure, "\(header)")
        }
        for header in [
            "X-Forwarded-Proto: http", "X-Forwarded-Proto: http, https", "X-Forwarded-Proto:", "Forwarded: proto=http",
            "X-Forwarded-Proto: httpsx", "Forwarded: for=192.0.2.66;proto=https, for=203.0.113.9;proto=http",
        ] {
            #expect(try !sender([header]).isSecure, "\(header)")
        }
        // A proxy that sets X-Forwarded-* may have passed a spoofed Forwarded through.
        #expect(try !sender(["X-Forwarded-For: 203.0.113.9", "Forwarded: proto=https"]).isSecure)
    }

    @Test("the client port is used when a proxy reports it")
    func namedPorts() throws {
        #expect(try sender(["X-Forwarded-For: 203.0.113.9:4711"]).port == 4_711)
        #expect(try sender([#"Forwarded: for="[2001:db8:2::7]:4711""#]).port == 4_711)
        #expect(try sender(["X-Forwarded-For: 203.0.113.9"]).port == 0)
        #expect(try sender([]).port == 9)
        #expect(try sender(["X-Forwarded-Port: 8443"]).forwardedDestinationPort == 0)
        #expect(try sender(["X-Forwarded-Port: 8443"], trust: .xForwardedPort).forwardedDestinationPort == 8_443)
    }

    @Test("X-Real-IP is used only if trusted, and then takes precedence")
    func realIP() throws {
        let headers = ["X-Forwarded-For: 203.0.113.9", "X-Real-IP: 192.0.2.7"]
        #expect(try sender(headers).addressString == "203.0.113.9")
        #expect(try sender(headers, trust: .xRealIP).addressString == "192.0.2.7")
        #expect(
            try sender(["X-Forwarded-For: 203.0.113.9", "X-Real-IP: x"], trust: .xRealIP).addressString == "203.0.113.9"
        )
    }

    @Test("the client is the rightmost untrusted address")
    func rightmost() throws {
        #expect(try client("X-Forwarded-For: 203.0.113.9") == "203.0.113.9")
        #expect(try client("X-Forwarded-For: 192.0.2.66, 203.0.113.9, 10.1.1.1,10.2.2.2") == "203.0.113.9")
        #expect(
            try client("X-Forwarded-For: 192.0.2.66", "x-forwarded-for: 203.0.113.9", "X-Forwarded-For: 10.1.1.1")
                == "203.0.113.9"
        )
        #expect(try client("X-Forwarded-For: 2001:db8:2::7, 2001:db8:1::1") == "2001:db8:2::7")
        #expect(try client("X-Forwarded-For: 203.0.113.9", peer: nil) == "203.0.113.9")
    }

    @Test("when all addresses are trusted, the leftmost is the client")
    func allTrusted() throws {
        #expect(try client("X-Forwarded-For: 10.3.3.3, 10.2.2.2") == "10.3.3.3")
        #expect(try client() == "10.0.0.1")
    }

    @Test("an invalid address stops the search at the proxy that added it")
    func garbage() throws {
        #expect(try client("X-Forwarded-For: 203.0.113.9, unknown") == "10.0.0.1")
        #expect(try client("X-Forwarded-For: 203.0.113.9, 1.2.3, 10.2.2.2") == "10.2.2.2")
        #expect(try client("X-Forwarded-For: 203.0.113.9,") == "10.0.0.1")
        #expect(try client("X-Forwarded-For: ,,,") == "10.0.0.1")
        #expect(try client("X-Forwarded-For:") == "10.0.0.1")
        #expect(try client("X-Forwarded-For: evil", peer: nil) == nil)
    }

    @Test("ports and brackets around an address are accepted")
    func ports() throws {
        #expect(try client("X-Forwarded-For: 203.0.113.9:4711") == "203.0.113.9")
        #expect(try client("X-Forwarded-For: [2001:db8:2::7]:4711") == "2001:db8:2::7")
        #expect(try client("X-Forwarded-For: [2001:db8:2::7]") == "2001:db8:2::7")
        for text in ["[203.0.113.9]", "203.0.113.9:", "203.0.113.9:x", "203.0.113.9:123456", "[2001:db8:2::7", "[]"] {
            #expect(try client("X-Forwarded-For: \(text)") == "10.0.0.1", "\(text)")
        }
    }

    @Test("Forwarded is used when X-Forwarded-For is absent")
    func forwarded() throws {
        #expect(
            try client("Forwarded: for=192.0.2.66, For=203.0.113.9;proto=https, by=x;for=10.2.2.2") == "203.0.113.9"
        )
        #expect(try client(#"Forwarded: for="[2001:db8:2::7]:4711";by="a,b;for=1.2.3.4""#) == "2001:db8:2::7")
        #expect(try client("Forwarded: for=192.0.2.66", "Forwarded: for=203.0.113.9") == "203.0.113.9")
        #expect(
            try client("Forwarded: for=192.0.2.66, for=203.0.113.9", "Forwarded: for=10.1.1.1") == "203.0.113.9"
        )
        #expect(try client("Forwarded: for=192.0.2.66", "X-Forwarded-For: 203.0.113.9") == "203.0.113.9")
        for text in ["for=unknown", "for=_hidden", "proto=https", #"for="203.0.113.9"#, "for = 203.0.113.9", "for="] {
            #expect(try client("Forwarded: \(text)") == "10.0.0.1", "\(text)")
        }
        #expect(try client(#"Forwarded: for=192.0.2.66, for="_x\"y, for=1.2.3.4""#) == "10.0.0.1")
    }

    @Test("a client's Connection header cannot strip a proxy's forwarding headers")
    func namedByConnection() throws {
        let named = "Connection: X-Forwarded-For, Forwarded"
        #expect(try client(named, "X-Forwarded-For: 203.0.113.9", "Forwarded: for=192.0.2.66") == "203.0.113.9")
        #expect(try client(named, "Forwarded: for=203.0.113.9") == "203.0.113.9")
    }

    @Test("the number of hops is limited")
    func hops() throws {
        let chain = Array(repeating: "10.9.9.9", count: ForwardedClientResolver.maxHops - 1).joined(separator: ", ")
        #expect(try client("X-Forwarded-For: 203.0.113.9, \(chain)") == "203.0.113.9")
        #expect(try client("X-Forwarded-For: 203.0.113.9, 10.8.8.8, \(chain)") == "10.8.8.8")
    }

    @Test("the rightmost untrusted hop is the client in any chain format")
    func chainFuzz() async throws {
        let (trusted, untrusted) = (["10.1.1.1", "10.2.2.2", "2001:db8:1::5"], ["203.0.113.9", "2001:db8:2::7"])
        try await checkProperty(2_000) { generator in
            let hops = (0...generator.below(6)).map { _ in
                generator.chance(60)
                    ? generator.element(trusted) : generator.element(untrusted + ["unknown", "_x", "", "1.2.3"])
            }
            var expected = "10.0.0.1"
            for hop in hops.reversed() {
                guard IPAddress(hop) != nil else { break }
                expected = hop
                guard trusted.contains(hop) else { break }
            }
            // Separated by commas or by lines, with whitespace and with ports.
            var value = ""
            for (index, hop) in hops.enumerated() {
                if index > 0 { value += generator.element([",", ", ", " ,\t", "\r\nX-Forwarded-For: "]) }
                let hasPort = IPAddress(hop) != nil && generator.chance(30)
                value += hasPort ? (hop.contains(":") ? "[\(hop)]:81" : "\(hop):81") : hop
            }
            try #require(try client("X-Forwarded-For: \(value)") == expected, "\(value)")
        }
    }

    @Test("random headers cause no out-of-bounds reads and always yield a client")
    func noiseFuzz() async throws {
        let signs = #"10.29:[]",;= for\x"#.map(String.init)
        try await checkProperty(4_000) { generator in
            let name = generator.element(["X-Forwarded-For", "Forwarded", "X-Forwarded-Host", "X-Forwarded-Proto"])
            try #require(try client("\(name): \(generator.text(of: signs, below: 40))") != nil)
        }
    }
}
