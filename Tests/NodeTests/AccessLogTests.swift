import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Access log", .sockets)
struct AccessLogTests {
    /// The documented fields of a line.
    private struct Line: Decodable {
        var time: String
        var listener: String
        var client: String
        var method: String?
        var host: String?
        var target: String?
        var `protocol`: String?
        var tls_version: String?
        var user_agent: String?
        var referer: String?
        var request_id: String?
        var failed_attempts: String?
        var status: Int
        var route: Int?
        var pool: String?
        var backend: String?
        var error: String?
        var reason: String?
        var retries: Int
        var bytes_in: Int
        var bytes_out: Int
        var sent_ms: Double?
        var answered_ms: Double?
        var total_ms: Double
    }

    /// Runs `body`, shuts the node down and returns its access log lines.
    private func lines(
        _ backend: Backend,
        listener: String = "",
        routes: String = "pool: main",
        threads: Int = 1,
        format: String = "json",
        _ body: (RunningNode) async throws -> Void
    ) async throws -> [Line] {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            node: {name: test-node, threads: \(threads)}
            listeners:
              web:
                address: "127.0.0.1:0"
                \(routes)
                \(listener.isEmpty ? "protocol: http" : listener)
            pools:
              main: {backends: [{address: "\(backend.address)", name: first}]}
            log: {access: {to: "\(directory.path)/access.log", format: '\(format)'}}
            """
        return try await serve(yaml: "\n" + yaml, stopping: [backend]) { node in
            try await body(node)
            await node.beginShutdown()
            try node.untilEnded()
            let text = try directory.text(of: "access.log")
            #expect(text.hasSuffix("\n"))
            return try text.split(separator: "\n").map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
        }
    }

    @Test("a line describes its exchange")
    func line() async throws {
        let whole = RawResponse.ok("hello", "Date: now")
        let lines = try await lines(.responding(whole)) { node in
            let client = try node.client()
            let response = try client.exchange(Request.with("POST", "/a?b=\"c\"\\", body: "12345678"))
            #expect(response.status == 200)
            client.close()
        }
        let line = try #require(lines.first)
        #expect(lines.count == 1)
        #expect(line.listener == "web" && line.client == "127.0.0.1" && line.method == "POST")
        #expect(line.host == "a.example" && line.target == "/a?b=\"c\"\\" && line.protocol == "HTTP/1.1")
        #expect(line.status == 200 && line.pool == "main" && line.backend == "first")
        #expect(line.error == nil && line.reason == nil && line.retries == 0)
        #expect(line.bytes_in == 8)
        #expect(line.bytes_out == whole.utf8.count)
        #expect(line.time.count == 24 && line.time.hasSuffix("Z") && line.time.contains("T"))
        let (sent, responded) = (try #require(line.sent_ms), try #require(line.answered_ms))
        #expect(0 <= sent && sent <= responded && responded <= line.total_ms)
    }

    @Test("a line has the user agent, referer and request ID")
    func client() async throws {
        let lines = try await lines(.responding()) { node in
            let client = try node.client()
            let agent = "User-Agent: curl/8 \"\u{E9}\\\""
            _ = try client.get("/named", agent, "Referer: https://b.example/x", "X-Request-ID: 17")
            _ = try client.get("/")
            client.close()
        }
        #expect(lines.map(\.user_agent) == ["curl/8 \"\u{C3}\u{A9}\\\"", nil])
        #expect(lines.map(\.referer) == ["https://b.example/x", nil])
        #expect(lines.map(\.request_id) == ["17", nil])
        #expect(lines.map(\.tls_version) == [nil, nil])
    }

    @Test("a line has the assigned request ID and the TLS version")
    func nameAndTLS() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding()
        let routes = "routes: [{request_headers: {set: {X-Request-ID: \"${request_id}\"}}, pool: main}]"
        let tls = "tls: {certificates: [\(issued.yaml)]}"
        let lines = try await lines(backend, listener: tls, routes: routes) { node in
            let client = try OpenSSLClient(node.port, ["-tls1_2"])
            #expect(try client.get().status == 200)
            #expect(try OpenSSLClient(node.port, ["-tls1_3"]).get().status == 200)
        }
        #expect(lines.map(\.tls_version) == ["TLSv1.2", "TLSv1.3"])
        #expect(lines.map(\.request_id) == backend.requests.map { $0["x-request-id"] })
        #expect(lines.first?.request_id?.count == 32)
    }

    @Test(
        "a response has the same status and size over HTTP/1.1 and HTTP/2",
        arguments: [("0\r\nX: 1\r\n\r\n", "abc", 200), ("01;a\r\nd\n0\r\n\r\n", "abcd", 200), ("z\r\n", "502", 502)]
    )
    func versions(end: String, body: String, status: Int) async throws {
        let response = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n" + end
        let lines = try await lines(.responding(response)) { node in
            for version in ["--http1.1", "--http2-prior-knowledge"] {
                let curl = ["curl", "--silent", "--max-time", "20", version, "http://127.0.0.1:\(node.port)/"]
                let text = try ExternalProgram(command: curl).waitForExit().text
                #expect(text.hasPrefix(body))
            }
        }
        #expect(lines.map(\.status) == [status, status] && lines.first?.bytes_out == lines.last?.bytes_out)
    }

    @Test("the size of the body leaves out all heads", arguments: ["--http1.1", "--http2-prior-knowledge"])
    func bodySize(version: String) async throws {
        let lines = try await lines(
            .responding("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + RawResponse.ok("hello")),
            routes: "routes: [{match: {path: /fixed}, respond: {status: 200, body: abc}}, {pool: main}]",
            format: #"{"time":"","listener":"","client":"","status":${status},"retries":0,"bytes_in":0,"#
                + #""bytes_out":${body_bytes_out},"total_ms":0}"#
        ) { node in
            for (option, path) in [("--get", ""), ("--get", "fixed"), ("--head", "fixed")] {
                let url = "http://127.0.0.1:\(node.port)/\(path)"
                _ = try ExternalProgram(command: ["curl", "--silent", "--max-time", "20", version, option, url])
                    .waitForExit()
            }
        }
        #expect(lines.map(\.status) == [200, 200, 200] && lines.map(\.bytes_out) == [5, 3, 0])
    }

    @Test("a tunnel's line counts all transferred bytes")
    func tunnel() async throws {
        let lines = try await lines(try Backend.echoing()) { node in
            for texts in [[], ["hello", "again"]] {
                let client = try node.client()
                let socket = try client.webSocket()
                for text in texts { #expect(try socket.exchange(text) == .text(text)) }
                client.close()
            }
        }.sorted { $0.bytes_in < $1.bytes_in }
        #expect(lines.map(\.status) == [101, 101])
        #expect(lines.allSatisfy { $0.backend == "first" && $0.reason == nil })
        // A WebSocket frame has a two-byte header, plus a four-byte mask from clients.
        #expect(lines.map(\.bytes_in) == [0, 22])
        #expect(lines.last.map { $0.bytes_out - 14 } == lines.first?.bytes_out)
    }

    private func untilLogged(_ target: String, in directory: PrivateDirectory) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        // The file may be briefly missing after rotation.
        while (try? directory.text(of: "access.log").contains("\"\(target)\"")) != true {
            guard ContinuousClock.now < deadline else { throw WireError.hang("waiting for a line about \(target)") }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("a reload reopens a rotated log, even if the configuration is invalid")
    func rotation() async throws {
        let backend = try Backend.responding()
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """

            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["\(backend.address)"]}}
            log: {access: "\(directory.path)/access.log"}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let log = "\(directory.path)/access.log"
            for (index, next) in [yaml, nil].enumerated() {
                #expect(try node.get("/\(index)").status == 200)
                try await self.untilLogged("/\(index)", in: directory)
                try #require(rename(log, "\(log).\(index)") == 0)
                try await node.reload(next)
            }
            #expect(try node.get("/last").status == 200)
            try await self.untilLogged("/last", in: directory)
            #expect(try directory.text(of: "access.log.0").contains("\"/0\""))
            #expect(try !directory.text(of: "access.log.1").contains("\"/last\""))
        }
    }

    @Test("graceful shutdown loses no lines from many connections on several loops")
    func noneIsLost() async throws {
        let backend = try Backend.responding()
        let lines = try await lines(backend, threads: 2) { node in
            for connection in 0..<10 {
                let client = try node.client()
                for number in 0..<50 { #expect(try client.get("/\(connection)/\(number)").status == 200) }
                client.close()
            }
        }
        #expect(lines.count == 500)
        let expected = Set((0..<10).flatMap { connection in (0..<50).map { "/\(connection)/\($0)" } })
        #expect(Set(lines.compactMap(\.target)) == expected)
    }

    @Test("local responses are logged with their error and reason")
    func localResponses() async throws {
        let backend = try Backend { connection in _ = try connection.request() }
        let routes = "routes: [{match: {path: /known}, pool: main}]"
        let lines = try await lines(backend, listener: "limits: {body_size: 3B}", routes: routes) { node in
            for request in [
                Request.get("/unknown"), Request.with("POST", "/known", body: "1234"),
                Request.with("POST", "/known", body: "1"),
            ] {
                let client = try node.client()
                _ = try client.exchange(request)
                client.close()
            }
        }
        #expect(lines.map(\.status) == [404, 413, 502])
        #expect(lines.map(\.error) == ["destination_not_found", "http_request_error", "connection_terminated"])
        #expect(lines.map(\.reason) == ["no_route", "body_too_large", "connection_terminated"])
        #expect(lines.map(\.backend) == [nil, nil, "first"])
    }

    @Test("malformed requests have a line too")
    func malformedRequest() async throws {
        let lines = try await lines(try Backend.responding()) { node in
            let client = try node.client()
            #expect(try client.exchange("GET / HTTP/1.1\r\n\r\n").status == 400)
            client.close()
        }
        #expect(lines.map(\.status) == [400])
        #expect(lines.map(\.reason) == ["malformed_request"])
        #expect(lines.map(\.client) == ["127.0.0.1"])
    }

    @Test("aborted exchanges are logged with the reason")
    func brokenExchanges() async throws {
        let backend = try Backend { connection in
            guard let request = try connection.head() else { return }
            if request.target == "/cut" { try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc") }
            if request.target == "/gone" { connection.waitForEnd() }
        }
        let lines = try await lines(backend) { node in
            let cut = try node.client()
            try cut.send(Request.get("/cut"))
            try unlessClosed { try cut.stream.readToEnd() }
            let gone = try node.client()
            try gone.send("POST /gone HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc")
            try backend.record.wait("the request") { $0.requests.count == 2 }
            gone.reset()
            try backend.record.wait("the upstream connection's end") { $0.ended.count == 2 }
        }
        #expect(lines.map(\.reason) == ["response_incomplete", "client_gone"])
        #expect(lines.map(\.status) == [200, 0])
        #expect(lines.last?.bytes_in == 3)
    }

    @Test("a line has the number of the matched route")
    func routeNumber() async throws {
        let routes = "routes: [{match: {path: /a}, pool: main}, {match: {path: /b}, respond: {status: 403}}]"
        let lines = try await lines(.responding(), routes: routes) { node in
            let client = try node.client()
            for path in ["/a", "/b", "/c"] { _ = try client.get(path) }
            client.close()
        }
        #expect(lines.map(\.route) == [1, 2, nil])
    }

    @Test("a retried request logs its number of attempts")
    func retries() async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil {
                if connection.index == 0, connection.record.now.requests.count == 2 { return }
                try connection.send(RawResponse.ok())
            }
        }
        let lines = try await lines(backend) { node in
            let client = try node.client()
            for _ in 0..<2 { #expect(try client.get().status == 200) }
            client.close()
        }
        #expect(lines.map(\.retries) == [0, 1])
        #expect(lines.map(\.failed_attempts) == [nil, "first: connection terminated"])
    }

    @Test(
        "TCP and UDP lines have the route's number",
        arguments: ["tcp", "udp"],
        [("json", #""route":2,"#), ("route=${route}", "route=2")]
    )
    func layer4Route(transport: String, log: (format: String, expected: String)) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let (tcp, udp) = (try Backend.lineEcho("one"), try DatagramBackend.echoing("one"))
        defer { udp.stop() }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                protocol: \(transport)
                routes: [{match: {client: 10.0.0.0/8}, pool: main}, {pool: main}]
                \(transport == "udp" ? "sessions: {responses: 1}" : "")
            pools: {main: {backends: ["\(transport == "udp" ? udp.address : tcp.address)"]}}
            log: {access: {to: "\(directory.path)/access.log", format: "\(log.format)"}}
            """
        try await serve(yaml: yaml, stopping: [tcp]) { node in
            try await node.untilReady()
            if transport == "udp" {
                _ = try DatagramSocket(to: node.endpoint("web")).exchange("a")
            } else {
                _ = try node.client().line()
            }
            await node.beginShutdown()
            try node.untilEnded()
            #expect(try directory.text(of: "access.log").contains(log.expected))
        }
    }

    @Test("a route can turn the log off, also if it is chosen by the body")
    func quietRoute() async throws {
        let routes =
            "routes: [{match: {path: /quiet}, pool: main, access_log: off}, "
            + "{match: {body: {regex: x}}, respond: {status: 200}, access_log: off}, {pool: main}]"
        let lines = try await lines(Backend.responding(), routes: routes) { node in
            let client = try node.client()
            _ = try client.get("/quiet")
            _ = try client.exchange(Request.with("POST", body: "x"))
            _ = try client.get("/loud")
        }
        #expect(lines.map(\.target) == ["/loud"])
    }
}
