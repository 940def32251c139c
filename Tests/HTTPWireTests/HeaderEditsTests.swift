import HTTPWire
import Testing

@Suite("Route header edits")
struct HeaderEditsTests {
    private let forwarded =
        "X-Forwarded-For: 203.0.113.7\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: a\r\n"
        + "X-Forwarded-Port: 80\r\nX-Real-IP: 203.0.113.7\r\nVia: 1.1 apus\r\n"

    private func rewritten(_ request: String, _ changes: UpstreamRequestChanges, dropsExpect: Bool = false) throws
        -> String
    {
        let head = try #require(ParsedHead(request: request))
        return text(head.rewrittenRequest(changes: changes, dropsExpect: dropsExpect))
    }

    private func headers(drop dropped: [String] = [], _ lines: (name: String, value: String)...)
        -> UpstreamRequestChanges
    {
        UpstreamRequestChanges(headers: HeaderEdits(droppedNames: dropped, lines: lines), host: nil, path: nil)
    }

    @Test("* removes all headers except framing headers")
    func dropsAll() throws {
        let dropped = "Cookie: a=b\r\nX-A: 1\r\nAuthorization: x\r\n"
        let request = "POST / HTTP/1.1\r\nHost: a\r\n\(dropped)Content-Length: 0\r\nAccept: */*\r\n\r\n"
        let expected = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nX-B: 2\r\n\(forwarded)\r\n"
        #expect(try rewritten(request, headers(drop: ["*"], ("X-B", "2"))) == expected)
    }

    @Test("removal is case-insensitive and matches whole names")
    func drops() throws {
        let request = "GET / HTTP/1.1\r\nHost: a\r\nX-A: 1\r\nx-ab: 2\r\nX-a:3\r\nB: 4\r\n\r\n"
        let expected = "GET / HTTP/1.1\r\nHost: a\r\nx-ab: 2\r\nB: 4\r\n\(forwarded)\r\n"
        #expect(try rewritten(request, headers(drop: ["x-A"])) == expected)
        let long = String(repeating: "x", count: 70)
        let longer = "GET / HTTP/1.1\r\nHost: a\r\n\(long): 1\r\n\(long)y: 2\r\n\r\n"
        let kept = "GET / HTTP/1.1\r\nHost: a\r\n\(long)y: 2\r\n\(forwarded)\r\n"
        #expect(try rewritten(longer, headers(drop: [long])) == kept)
    }

    @Test("added headers come last and cannot be removed by Connection")
    func adds() throws {
        let request = "GET / HTTP/1.1\r\nConnection: X-A\r\nHost: a\r\nX-A: 1\r\n\r\n"
        let expected = "GET / HTTP/1.1\r\nHost: a\r\nX-A: 2\r\nX-A: 3\r\n\(forwarded)\r\n"
        #expect(try rewritten(request, headers(drop: ["x-a"], ("X-A", "2"), ("X-A", "3"))) == expected)
    }

    @Test(
        "proxy-generated headers can be overridden individually",
        arguments: ["x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "via"]
    )
    func ownHeaders(name: String) throws {
        let request = "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 1.1.1.1\r\n\r\n"
        let written = try rewritten(request, headers(drop: [name], (name, "changed")))
        let lines = written.split(separator: "\r\n").map { $0.lowercased() }
        #expect(lines.filter { $0.hasPrefix(name + ":") } == ["\(name): changed"])
        #expect(lines.count == 8)
    }

    @Test(
        "the path is rewritten in every target form",
        arguments: [
            ("GET /api/x?y HTTP/1.1", "GET /v1/x?y HTTP/1.1"), ("GET /api HTTP/1.0", "GET /v1 HTTP/1.1"),
            ("GET http://a/api?y HTTP/1.1", "GET /v1?y HTTP/1.1"), ("OPTIONS * HTTP/1.1", "OPTIONS * HTTP/1.1"),
        ]
    )
    func paths(line: String, expected: String) throws {
        let changes = UpstreamRequestChanges(
            headers: nil,
            host: nil,
            path: PathRewrite(replacementPrefix: "/v1", replacing: "/api")
        )
        let host = "Host: a\r\n"
        #expect(try rewritten("\(line)\r\n\(host)\r\n", changes) == "\(expected)\r\n\(host)\(forwarded)\r\n")
    }

    @Test("Host is written once and the output stays within the size bound")
    func hosts() throws {
        let host = String(repeating: "h", count: 250)
        let path = "/" + String(repeating: "p", count: 4_000)
        let changes = UpstreamRequestChanges(
            headers: HeaderEdits(droppedNames: [], lines: [("X", String(repeating: "v", count: 4_000))]),
            host: host,
            path: PathRewrite(whole: path)
        )
        for head in ["GET / HTTP/1.1\r\nA: b\r\nHost: a\r\n\r\n", "GET http://a HTTP/1.1\r\nHost: b\r\nA: b\r\n\r\n"] {
            let written = try rewritten(head, changes)
            #expect(written.hasPrefix("GET \(path) HTTP/1.1\r\nHost: \(host)\r\nA: b\r\nX: vvv"))
            #expect(written.hasSuffix("vvv\r\n\(forwarded)\r\n"))
        }
    }

    @Test("Expect is removed once the proxy has handled it")
    func expectation() throws {
        let request = "PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n"
        let expected = "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\(forwarded)\r\n"
        #expect(try rewritten(request, headers(), dropsExpect: true) == expected)
    }

    @Test("responses change the same way, and keep their framing")
    func responses() throws {
        let changes = HeaderEdits(droppedNames: ["server", "Set-Cookie"], lines: [("Set-Cookie", "c=3"), ("X", "")])
        let response =
            "HTTP/1.1 200 OK\r\nServer: b\r\nSet-Cookie: a=1\r\nContent-Length: 05\r\nset-cookie: b=2\r\nA: b\r\n\r\n"
        let head = try #require(ParsedHead(response: response))
        let expected =
            "HTTP/1.1 200 OK\r\nA: b\r\nSet-Cookie: c=3\r\nX: \r\nContent-Length: 5\r\nConnection: close\r\n\r\n"
        #expect(text(head.rewrittenResponse(connection: .close, changes: changes)) == expected)
    }
}
