import ApusConfiguration
import Base
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/2 from clients", .sockets)
struct HTTP2ClientTests {
    /// Runs curl and returns its output followed by the HTTP version.
    private func curl(_ words: String...) throws -> String {
        let common = ["curl", "--silent", "--show-error", "--max-time", "20", "--write-out", "|%{http_version}"]
        return try ExternalProgram(command: common + words).waitForExit().text
    }

    @Test("curl negotiates h2 over TLS unless it or the listener disables it")
    func byALPN() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding(RawResponse.ok("secret"))
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                pool: main
                via: apus
                tls: {certificates: [\(issued.yaml)], hsts: {max_age: 1h}}
              old:
                address: "127.0.0.1:0"
                pool: main
                http2: false
                tls: {certificates: [\(issued.yaml)]}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            func get(_ listener: String, _ more: String...) throws -> String {
                guard case .ip(_, let port) = node.endpoint(listener) else { return "" }
                let words = ["--cacert", testCA.certificate, "--resolve", "a.example:\(port):127.0.0.1"]
                let common = [
                    "curl", "--silent", "--show-error", "--max-time", "20", "--write-out", "|%{http_version}",
                ]
                return try ExternalProgram(command: common + words + more + ["https://a.example:\(port)/x"])
                    .waitForExit().text
            }
            #expect(try get("web") == "secret|2")
            #expect(try get("web", "--http1.1") == "secret|1.1")
            #expect(try get("old") == "secret|1.1")
            let request = try #require(backend.requests.first)
            #expect(request["x-forwarded-proto"] == "https" && request["via"] == "2.0 apus")
            #expect(try get("web", "--include").contains("\r\nstrict-transport-security: max-age=3600\r\n"))
        }
    }

    @Test("h2c with prior knowledge and HTTP/1.1 share a port")
    func byPriorKnowledge() async throws {
        let backend = try Backend.responding(RawResponse.ok("ok", "X-From: b"))
        try await serve(backend) { node in
            let url = "http://127.0.0.1:\(node.port)/x?y=1"
            #expect(try curl("--http2-prior-knowledge", url) == "ok|2")
            #expect(try curl("--http2-prior-knowledge", "--head", url).hasPrefix("HTTP/2 200 \r\n"))
            #expect(try curl(url) == "ok|1.1")
            let request = try #require(backend.requests.first)
            #expect(request.startLine == "GET /x?y=1 HTTP/1.1" && request["host"] == "127.0.0.1:\(node.port)")
            #expect(request["x-forwarded-for"] == "127.0.0.1" && request["x-forwarded-proto"] == "http")
            #expect(request["x-forwarded-host"] == "127.0.0.1:\(node.port)")
        }
    }

    @Test("the preface may arrive byte by byte, and a near match is rejected")
    func preface() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "unix:\(directory.path)/web", pool: main}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            for byte in RawHTTP2Peer.preface {
                try client.send([byte])
                try TestSocket.waitUntilRead(client.stream.descriptor)
            }
            try client.send(Frame(type: Frame.Kind.settings).bytes)
            let head = try client.stream.read(9)
            #expect(head[3] == Frame.Kind.settings && head[4] == 0)
            let other = try node.client()
            #expect(try other.exchange("PRI * HTTP/2.0\r\n\r\nGET / HTTP/1.1\r\n\r\n").status == 400)
            // The preface is valid only at the start of a connection.
            let late = try node.client()
            #expect(try late.get().status == 200)
            try late.send(RawHTTP2Peer.preface)
            #expect(try late.response().status == 400)
        }
        try await serve(.responding(), listener: "http2: false") { node in
            let client = try node.client()
            try client.send(RawHTTP2Peer.preface)
            #expect(try client.response().status == 400)
        }
    }

    @Test("requests with bodies arrive whole, with their length or in chunks, with trailers and joined cookies")
    func bodies() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.ok("\(request.body.count)"))
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let known = try client.begin(RawHTTP2Peer.request("POST", "/1", ("content-length", "5")), isLast: false)
            try client.sendData("ab", on: known)
            try client.sendData("cde", on: known, isLast: true)
            #expect(try client.response(on: known).text == "5")
            let cookies = [("cookie", "a=1"), ("cookie", "b=2"), ("te", "trailers")]
            var fields = RawHTTP2Peer.request("POST", "/2")
            for (name, value) in cookies { fields.add(name: name, value: value) }
            let unknown = try client.begin(fields, isLast: false)
            try client.sendData("abc", on: unknown)
            try client.begin(["x-sum": "1"], stream: unknown)
            #expect(try client.response(on: unknown).text == "3")
            let empty = try client.begin(RawHTTP2Peer.request("POST", "/3"), isLast: false)
            try client.sendData("", on: empty, isLast: true)
            #expect(try client.response(on: empty).text == "0")
            let requests = backend.requests
            #expect(requests.map { String(decoding: $0.body, as: UTF8.self) } == ["abcde", "abc", ""])
            #expect(requests[0]["content-length"] == "5" && !requests[0].isChunked)
            #expect(requests[1].isChunked && requests[1].trailers.map(\.name) == ["x-sum"])
            #expect(requests[1].values("cookie") == ["a=1; b=2"] && requests[1]["te"] == nil)
        }
    }

    @Test("responses of every form become frames")
    func responses() async throws {
        let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        let responses = [
            "/length": RawResponse.ok("abc", "Connection: x-hop\r\nX-Hop: 1\r\nX-End: 2"),
            "/chunked": chunked + "2\r\nab\r\n1\r\nc\r\n0\r\nX-Sum: 9\r\n\r\n",
            "/close": "HTTP/1.1 200 OK\r\n\r\nabc", "/none": "HTTP/1.1 204 No Content\r\n\r\n",
            "/same": "HTTP/1.1 304 Not Modified\r\nETag: \"1\"\r\nContent-Length: 3\r\n\r\n",
            "/early": "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + RawResponse.ok("abc"),
        ]
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(responses[request.target] ?? "")
                if request.target == "/close" { return }
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            func get(_ path: String) throws -> ReceivedHTTP2Message {
                try client.exchange(RawHTTP2Peer.request("GET", path))
            }
            for path in ["/length", "/chunked", "/close", "/early"] {
                let response = try get(path)
                #expect(response.status == 200 && response.text == "abc" && response.reset == nil, "\(path)")
                #expect(
                    response["connection"] == nil && response["transfer-encoding"] == nil && response["x-hop"] == nil
                )
            }
            #expect(try get("/length")["x-end"] == "2")
            #expect(try get("/chunked").trailers?.first(name: "x-sum") == "9")
            #expect(try get("/early").interim.map { $0.first(name: "link") } == ["</a>"])
            for path in ["/none", "/same"] { #expect(try get(path).isHeadersOnly, "\(path)") }
            #expect(try get("/same")["content-length"] == "3")
            let head = try client.exchange(RawHTTP2Peer.request("HEAD", "/length"))
            #expect(head.isHeadersOnly && head["content-length"] == "3" && head.body.isEmpty)
        }
    }

    @Test("a client that expects 100 Continue gets it")
    func expectation() async throws {
        let backend = try Backend { connection in
            while var request = try connection.head() {
                try connection.send("HTTP/1.1 100 Continue\r\n\r\n")
                try connection.stream.readBody(of: &request)
                try connection.send(RawResponse.ok(request.text))
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(RawHTTP2Peer.request("PUT", "/", ("expect", "100-continue")), isLast: false)
            try client.read { !$0.partial(on: stream).interim.isEmpty }
            try client.sendData("abc", on: stream, isLast: true)
            #expect(try client.response(on: stream).text == "abc")
        }
    }

    @Test("streams are served concurrently on separate backend connections")
    func concurrency() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/slow" { try latch.wait() }
                try connection.send(RawResponse.ok(request.target))
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let slow = try client.begin(RawHTTP2Peer.request("GET", "/slow"))
            let streams = try (0..<50).map { try client.begin(RawHTTP2Peer.request("GET", "/\($0)")) }
            for (index, stream) in streams.enumerated() { #expect(try client.response(on: stream).text == "/\(index)") }
            #expect(client.partial(on: slow).headers == nil)
            latch.open()
            #expect(try client.response(on: slow).text == "/slow")
        }
    }

    @Test("h2load gets a response to every request", arguments: [1, 25])
    func load(streams: Int) async throws {
        let body = String(repeating: "x", count: 3_000)
        try await serve(.responding(RawResponse.ok(body)), .responding(RawResponse.ok(body))) { node in
            let words = ["h2load", "-n", "2000", "-c", "4", "-m", "\(streams)", "http://127.0.0.1:\(node.port)/"]
            let text = try ExternalProgram(command: words).waitForExit().text
            #expect(text.contains("2000 succeeded, 0 failed, 0 errored, 0 timeout"), "\(text)")
        }
    }
}
