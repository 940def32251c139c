import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/2 to backends", .sockets)
struct HTTP2BackendTests {
    private static let pool = "protocol: h2"

    @Test("HTTP/2 between two nodes is transparent to the client")
    func throughANode() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                switch request.target {
                case "/chunked":
                    try connection.send(
                        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX-Sum: 1\r\n\r\n"
                    )
                case "/none": try connection.send("HTTP/1.1 204 No Content\r\n\r\n")
                default:
                    let sum = request.trailers.first?.value ?? ""
                    try connection.send(RawResponse.ok("\(request.method) \(request.text)\(sum)", "X-A: b"))
                }
            }
        }
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: inner, via: apus}
              inner: {address: "unix:\(directory.path)/inner", pool: main, via: apus}
            pools:
              inner: {protocol: h2, backends: ["unix:\(directory.path)/inner"]}
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            let response = try client.get("/x")
            #expect(response.status == 200 && response.text == "GET " && response["x-a"] == "b")
            #expect(response["content-length"] == "4" && response["connection"] == nil)
            #expect(try client.exchange(Request.with("POST", "/x", body: "abc")).text == "POST abc")
            let chunked =
                "POST /x HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX-Sum: 7\r\n\r\n"
            #expect(try client.exchange(chunked).text == "POST abc7")
            let head = try client.exchange("HEAD /x HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(head.status == 200 && head["content-length"] == "5")
            #expect(try client.get("/chunked").trailers.map(\.name) == ["x-sum"])
            #expect(try client.get("/none").status == 204)
            let request = try #require(backend.requests.first)
            #expect(request["host"] == "a.example" && request.values("via") == ["1.1 apus", "2.0 apus"])
            let large = String(repeating: "x", count: 3_000_000)
            #expect(try client.exchange(Request.with("PUT", "/x", body: large)).text.count == large.count + 4)
        }
    }

    @Test("never-indexed headers stay never-indexed in both directions")
    func secretFields() async throws {
        @Sendable func section(_ fields: TestHeaderList, _ name: String) -> Frame {
            let field = [0x10] + TestHeaderList.text(Array(name.utf8)) + TestHeaderList.text([0x61])
            return Frame(type: Frame.Kind.headers, flags: 5, stream: 1, payload: fields.block + field)
        }
        let seen = Monitor<[String]>([])
        let backend = try Backend.http2 { frames, _ in
            guard try frames.nextRequest() != nil else { return }
            seen.update { $0 = frames.neverIndexedNames }
            try frames.send(section([":status": "200"], "x-theirs"))
            try frames.readToEnd()
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            try client.send(section(RawHTTP2Peer.request(), "x-mine"))
            #expect(try client.response(on: 1).headers?.first(name: "x-theirs") == "a")
            #expect(seen.now == ["x-mine"] && client.neverIndexedNames == ["x-theirs"])
        }
    }

    @Test("requests share a connection up to the configured and the backend's stream limit")
    func sharing() async throws {
        let count = Monitor(0)
        let latch = ThreadLatch()
        // SETTINGS_MAX_CONCURRENT_STREAMS
        let backend = try Backend.http2(settings: [3: 3]) { frames, _ in
            var streams: [Int] = []
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream)[":path"] == "/first" {
                    try frames.begin([":status": "204"], stream: stream)
                    continue
                }
                streams.append(stream)
                count.update { $0 += 1 }
                guard streams.count == 3 else { continue }
                try latch.wait()
                for stream in streams { try frames.begin([":status": "204"], stream: stream) }
                streams = []
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            // The backend has announced its limit by then.
            #expect(try node.get("/first").status == 204)
            let clients = try (0..<6).map { _ in try node.client() }
            for client in clients { try client.send(Request.get("/held")) }
            try count.wait("all requests") { $0 == 6 }
            #expect(backend.record.now.connections == 2)
            latch.open()
            for client in clients { #expect(try client.response().status == 204) }
        }
    }

    @Test("a malformed response gets 502")
    func malformedResponses() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                switch frames.partial(on: stream)[":path"] {
                case "/status": try frames.begin(["x": "1"], stream: stream)
                case "/name": try frames.begin(TestHeaderList([(":status", "200"), ("Upper", "1")]), stream: stream)
                case "/value":
                    try frames.begin(TestHeaderList([(":status", "200"), ("x", "1\r\ny: 2")]), stream: stream)
                case "/length":
                    try frames.begin([":status": "200", "content-length": "3"], stream: stream, isLast: false)
                    try frames.sendData("abcd", on: stream, isLast: true)
                case "/reset": try frames.reset(stream, 2)
                default: try frames.begin([":status": "200"], stream: stream)
                }
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            for path in ["/status", "/name", "/value"] {
                let response = try node.get(path)
                #expect(
                    response.status == 502 && response["proxy-status"] == "test-node; error=http_protocol_error",
                    "\(path)"
                )
            }
            #expect(try node.exchange(Request.with("POST", "/reset", body: "")).status == 502)
            #expect(throws: WireError.truncated) { try node.get("/length") }
            #expect(try node.get("/other").status == 200)
        }
        try await serve(.responding(), pool: Self.pool) { node in
            // It speaks HTTP/1.1 only.
            let response = try node.get()
            #expect(response.status == 502)
        }
    }

    @Test("a client disconnect resets its stream but keeps the connection")
    func clientGone() async throws {
        let resets = Monitor<[Int]>([])
        let isSeen = Monitor(false)
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream)[":path"] == "/held" {
                    isSeen.update { $0 = true }
                    try frames.read { $0.partial(on: stream).reset != nil }
                    resets.update { $0.append(frames.partial(on: stream).reset ?? -1) }
                } else {
                    try frames.begin([":status": "204"], stream: stream)
                }
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            #expect(try node.get().status == 204)
            let client = try node.client()
            try client.send(Request.get("/held"))
            try isSeen.wait("the request") { $0 }
            client.reset()
            try resets.wait("the reset") { $0 == [8] }
            #expect(try node.get().status == 204)
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("h2 to nginx works with ALPN and prior knowledge, and fails if it is not negotiated")
    func nginx() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("b", "IP:127.0.0.1")
        let secure = try NginxTLSBackend(issued, listen: "http2")
        let old = try NginxTLSBackend(issued)
        defer { secure.stop(); old.stop() }
        func yaml(_ address: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {protocol: h2, tls: {ca: \(testCA.certificate)}, backends: ["\(address)"]}
            """
        }
        try await serve(yaml: yaml(secure.address)) { node in
            let responses = try (0..<5).map { _ in try node.get().text }
            // The first part is the connection's number.
            #expect(Set(responses).count == 1 && responses[0].hasSuffix("||"))
        }
        try await serve(yaml: yaml(old.address)) { node in
            let response = try node.get()
            #expect(response.status == 502 && response["proxy-status"]?.contains("error=tls_") == true)
        }
    }

    @Test("nothing is sent to a TLS server that negotiates no protocol")
    func noProtocol() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        // The server would wait for an HTTP/1 request.
        let server = try OpenSSLServer(testCA.issue("b", "IP:127.0.0.1"), in: testCA.directory, "-www")
        defer { server.stop() }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main:
                protocol: h2
                tls: {ca: \(testCA.certificate)}
                timeouts: {response: 2s}
                backends: ["\(server.address)"]
            """
        try await serve(yaml: yaml) { node in
            let response = try node.get()
            #expect(response.status == 502)
        }
    }

    @Test("a large request head is split into CONTINUATION frames")
    func largeRequest() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() { try frames.begin([":status": "204"], stream: stream) }
        }
        try await serve(backend, listener: "limits: {header_size: 64KiB}", pool: Self.pool) { node async throws in
            let cookie = String(repeating: "~", count: 50_000)
            #expect(try node.exchange("GET / HTTP/1.1\r\nHost: a\r\nCookie: \(cookie)\r\n\r\n").status == 204)
        }
    }

    @Test("health checks use HTTP/2 too")
    func checks() async throws {
        let status = Monitor("200")
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                let isCheck = frames.partial(on: stream)[":path"] == "/health"
                try frames.begin([":status": isCheck ? status.now : "204"], stream: stream)
            }
        }
        let check = "health_check: {path: /health, interval: 20ms, timeout: 5s, unhealthy_threshold: 1}"
        try await serve(backend, pool: "\(Self.pool)\n\(check)") { node in
            try await node.untilReady()
            #expect(try node.get().status == 204)
            status.update { $0 = "500" }
            while try node.get().status != 503 {}
            status.update { $0 = "200" }
            while try node.get().status != 204 {}
        }
    }

    @Test("mirrored requests use HTTP/2 if the mirror pool does")
    func mirror() async throws {
        let paths = Monitor<[String]>([])
        let copies = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                paths.update { $0.append(frames.partial(on: stream)[":path"] ?? "") }
                try frames.begin([":status": "204"], stream: stream)
            }
        }
        let main = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{mirror: {pool: copies}, pool: main}]}
            pools:
              main: {backends: ["\(main.address)"]}
              copies: {protocol: h2, backends: ["\(copies.address)"]}
            """
        try await serve(yaml: yaml, stopping: [main, copies]) { node in
            for path in ["/1", "/2"] {
                #expect(try node.get(path).status == 200)
                try paths.wait("the copy") { $0.last == path }
            }
            #expect(copies.record.now.connections == 1)
        }
    }

    @Test("each request that a client pipelines has a stream of its own")
    func pipelining() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                try frames.begin([":status": "200"], stream: stream, isLast: false)
                try frames.sendData("\(stream)", on: stream, isLast: true)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try node.client()
            try client.send(String(repeating: Request.with("POST", body: "a"), count: 3))
            for stream in ["1", "3", "5"] { #expect(try client.response().text == stream) }
        }
    }
}
