import HTTPWire
import Testing

@Suite("Forwarding header rewriting")
struct TrustedRewriteTests {
    private func rewritten(_ headers: String, isTrusted: Bool, client: String = "10.0.0.1") throws -> [[String]] {
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n"))
        let written = head.rewrittenRequest(client: client, isPeerTrusted: isTrusted)
        return try #require(ParsedHead(request: written)).headers.filter { $0[0] != "Host" }
    }

    private static let forwardingLines = """
        X-Forwarded-For: 203.0.113.9\r
        Forwarded: for=203.0.113.9\r
        X-Forwarded-Proto: https\r
        X-Forwarded-Host: shop.example\r
        X-Forwarded-Port: 443\r
        X-Forwarded-By: x\r
        x-forwarded-client-cert: y\r
        X_Forwarded_For: 192.0.2.66\r
        X-Forwarded-Client_Cert: evil\r
        X-Forwardedness: z\r

        """

    @Test("an untrusted peer's forwarding headers are replaced")
    func untrusted() throws {
        #expect(
            try rewritten(Self.forwardingLines, isTrusted: false) == [
                ["X-Forwardedness", "z"], ["X-Forwarded-For", "10.0.0.1"], ["X-Forwarded-Proto", "http"],
                ["X-Forwarded-Host", "a"], ["X-Forwarded-Port", "80"], ["X-Real-IP", "10.0.0.1"],
                ["Via", "1.1 apus"],
            ]
        )
    }

    @Test("a trusted proxy's headers are kept and its address is appended")
    func trusted() throws {
        let headers = try rewritten(Self.forwardingLines + "FORWARDED: by=z\r\n", isTrusted: true)
        #expect(
            headers == [
                ["X-Forwarded-Proto", "https"], ["X-Forwarded-Host", "shop.example"], ["X-Forwarded-By", "x"],
                ["x-forwarded-client-cert", "y"], ["X-Forwardedness", "z"],
                ["X-Forwarded-For", "203.0.113.9, 10.0.0.1"],
                ["Forwarded", "for=203.0.113.9, by=z, for=10.0.0.1"], ["X-Forwarded-Port", "443"],
                ["X-Real-IP", "10.0.0.1"], ["Via", "1.1 apus"],
            ]
        )
        let six = try rewritten("Forwarded: for=x\r\n", isTrusted: true, client: "2001:db8::1")
        #expect(six.contains(["Forwarded", #"for=x, for="[2001:db8::1]""#]))
    }

    @Test("headers that a trusted proxy omits are generated")
    func silent() throws {
        let expected = [
            ["X-Forwarded-For", "10.0.0.1"], ["X-Forwarded-Proto", "http"], ["X-Forwarded-Host", "a"],
            ["X-Forwarded-Port", "80"], ["X-Real-IP", "10.0.0.1"], ["Via", "1.1 apus"],
        ]
        #expect(try rewritten("", isTrusted: true) == expected)
    }

    @Test("Forwarded supplies the host and port when X-Forwarded headers are missing")
    func forwardedHost() throws {
        let headers = try rewritten(#"Forwarded: for=203.0.113.9;host="shop.example:8443""# + "\r\n", isTrusted: true)
        #expect(headers.contains(["X-Forwarded-Host", "shop.example:8443"]))
        #expect(headers.contains(["X-Forwarded-Port", "8443"]))
        for bad in ["Forwarded: host=\"a b\"", "Forwarded: host=b\r\nX-Forwarded-For: 203.0.113.9"] {
            #expect(try rewritten(bad + "\r\n", isTrusted: true).contains(["X-Forwarded-Host", "a"]), "\(bad)")
        }
        let list = try rewritten("X-Forwarded-Host: shop.example:81, b:82\r\n", isTrusted: true)
        #expect(list.contains(["X-Forwarded-Port", "81"]))
    }

    @Test("a client reported in another header precedes the proxy in X-Forwarded-For")
    func clientOfOtherHeaders() throws {
        func forwardedValues(_ headers: String) throws -> [String] {
            let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n\r\n"))
            let written = head.rewrittenRequest(client: "203.0.113.9", isPeerTrusted: true, peer: "10.0.0.1")
            return try #require(ParsedHead(request: written)).headers.filter { $0[0] == "X-Forwarded-For" }.map {
                $0[1]
            }
        }
        #expect(try forwardedValues("Forwarded: for=203.0.113.9") == ["203.0.113.9, 10.0.0.1"])
        #expect(
            try forwardedValues("X-Forwarded-For: 192.0.2.66, 203.0.113.9") == ["192.0.2.66, 203.0.113.9, 10.0.0.1"]
        )
    }

    @Test("a trusted proxy's other headers are kept if configured")
    func named() throws {
        let head = try #require(
            ParsedHead(
                request: "GET /api/x HTTP/1.1\r\nHost: a\r\nX-Forwarded-Port: 8443\r\nX-Real-IP: 203.0.113.9\r\n"
                    + "X-Forwarded-Prefix: /shop/\r\n\r\n"
            )
        )
        let changes = UpstreamRequestChanges(headers: nil, host: nil, path: nil, strippedPrefix: "/api")
        func forwardedValues(_ trust: TrustedForwardingHeaders, _ changes: UpstreamRequestChanges? = nil) throws
            -> [[String]]
        {
            let written = head.rewrittenRequest(
                client: "192.0.2.7",
                isPeerTrusted: true,
                trust: trust,
                peer: "10.0.0.1",
                changes: changes
            )
            let names = ["X-Forwarded-Port", "X-Forwarded-Prefix", "X-Real-IP"]
            return try #require(ParsedHead(request: written)).headers.filter { names.contains($0[0]) }
        }
        #expect(try forwardedValues([]) == [["X-Forwarded-Port", "80"], ["X-Real-IP", "192.0.2.7"]])
        #expect(
            try forwardedValues([.xForwardedPort, .xRealIP]) == [
                ["X-Forwarded-Port", "8443"], ["X-Real-IP", "203.0.113.9"],
            ]
        )
        #expect(try forwardedValues(.xForwardedPrefix).contains(["X-Forwarded-Prefix", "/shop/"]))
        #expect(try forwardedValues(.xForwardedPrefix, changes).contains(["X-Forwarded-Prefix", "/shop/api"]))
        #expect(try forwardedValues([], changes).contains(["X-Forwarded-Prefix", "/api"]))
    }

    @Test("a client's Connection header cannot strip a proxy's forwarding headers")
    func namedByConnection() throws {
        let headers = "X-Forwarded-For: 203.0.113.9\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: b\r\n"
        let names = "Connection: X-Forwarded-For, X-Forwarded-Proto, X-Forwarded-Host\r\n"
        #expect(try rewritten(names + headers, isTrusted: true) == rewritten(headers, isTrusted: true))
        #expect(try rewritten(headers, isTrusted: true).contains(["X-Forwarded-For", "203.0.113.9, 10.0.0.1"]))
    }
}
