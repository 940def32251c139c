import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Routing by the body over the wire", .sockets)
struct RequestBodyBasedRoutingTests {
    private static let byJSON = "{match: {body: {json_pointer: /user/plan, equals: gold, limit: 1KiB}}, pool: gold}"

    /// Two pools that respond with their name and the request body.
    private func serveTwo<Result>(
        _ routes: [String] = [Self.byJSON, "{pool: main}"],
        listener: String = "",
        _ body: (RunningNode, _ gold: Backend, _ main: Backend) async throws -> Result
    ) async throws -> Result {
        func echoing(_ name: String) throws -> Backend {
            try Backend { connection in
                while let request = try connection.request() {
                    try connection.send(RawResponse.ok(name + request.text))
                }
            }
        }
        let (gold, main) = (try echoing("gold:"), try echoing("main:"))
        return try await serve(routes: routes, pools: ["gold": gold, "main": main], listener: listener) {
            try await body($0, gold, main)
        }
    }

    private func post(_ body: String, _ headers: String = "") -> String {
        "POST / HTTP/1.1\r\nHost: a\r\n\(headers)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    private func chunked(_ slices: [String]) -> String {
        let chunks = slices.map { "\(String($0.utf8.count, radix: 16));e=1\r\n\($0)\r\n" }.joined()
        return "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n\(chunks)0\r\nX-T: 1\r\n\r\n"
    }

    @Test("the body selects the pool and arrives intact in either framing, with keep-alive")
    func chooses() async throws {
        try await serveTwo { node, gold, _ in
            let client = try node.client()
            let json = #"{"user": {"name": "x", "plan": "gold"}}"#
            for _ in 0..<2 {
                #expect(try client.exchange(post(json)).text == "gold:" + json)
                #expect(try client.exchange(post(json.replacing("gold", with: "free"))).text.hasPrefix("main:"))
                #expect(
                    try client.exchange(chunked([String(json.prefix(9)), String(json.dropFirst(9))])).text == "gold:"
                        + json
                )
                #expect(try client.get().text == "main:")
            }
            #expect(gold.requests.map(\.isChunked) == [false, true, false, true])
            #expect(gold.requests[1].trailers.map(\.name) == ["X-T"])
            #expect(gold.record.now.connections == 1)
        }
    }

    @Test("a body over the limit matches nothing, and not a byte of it is lost", arguments: [true, false])
    func overTheLimit(isChunked: Bool) async throws {
        try await serveTwo { node, gold, main in
            let padding = String(repeating: " ", count: 200_000)
            let json = #"{"user": {"plan": "gold"}}"# + padding
            let client = try node.client()
            let slices = stride(from: 0, to: json.count, by: 1_500).map { start in
                String(json.dropFirst(start).prefix(1_500))
            }
            startThread { try? client.send(isChunked ? self.chunked(slices) : self.post(json)) }
            #expect(try client.response().text == "main:" + json)
            #expect(gold.requests.isEmpty && main.requests.count == 1)
            #expect(try client.exchange(post(#"{"user": {"plan": "gold"}}"#)).text.hasPrefix("gold:"))
        }
    }

    @Test("the result is the same however the request is split into two writes")
    func everySplit() async throws {
        try await serveTwo { node, gold, _ in
            let client = try node.client()
            let bytes = Array(chunked([#"{"user": {"#, #""plan": "gold"}}"#]).utf8)
            for split in 1..<bytes.count {
                try client.send(Array(bytes[..<split]))
                try TestSocket.waitUntilRead(client.stream.descriptor)
                try client.send(Array(bytes[split...]))
                #expect(try client.response().text == #"gold:{"user": {"plan": "gold"}}"#, "split at \(split)")
            }
            #expect(gold.requests.count == bytes.count - 1)
        }
    }

    @Test("requests pipelined after a body get responses in order")
    func pipelined() async throws {
        try await serveTwo { node, _, _ in
            let client = try node.client()
            let json = #"{"user": {"plan": "gold"}}"#
            try client.send(post(json) + Request.get() + chunked([json]) + post("{}") + Request.get())
            let texts = try (0..<5).map { _ in try client.response().text }
            #expect(texts == ["gold:" + json, "main:", "gold:" + json, "main:{}", "main:"])
        }
    }

    @Test("the node sends 100 Continue itself when it needs the body, and does not forward Expect")
    func expectation() async throws {
        try await serveTwo { node, gold, main in
            let client = try node.client()
            let json = #"{"user": {"plan": "gold"}}"#
            let headers = "Expect: 100-continue\r\n"
            let request = post(json, headers)
            try client.send(String(request.dropLast(json.count)))
            #expect(try client.response().startLine == "HTTP/1.1 100 Continue")
            try client.send(json)
            #expect(try client.response().text == "gold:" + json)
            #expect(gold.requests.first?["expect"] == nil)
            // For an oversized Content-Length, the backend decides whether to send 100 Continue.
            try client.send("POST / HTTP/1.1\r\nHost: a\r\n\(headers)Content-Length: 2000\r\n\r\n")
            try client.send(String(repeating: "x", count: 2_000))
            #expect(try client.response().text.count == 2_005)
            #expect(main.requests.first?["expect"] == "100-continue")
        }
    }

    @Test("a stalled or trickled body gets 408", arguments: [true, false])
    func stalls(drips: Bool) async throws {
        try await serveTwo(listener: "timeouts: {body: 300ms}") { node, gold, main in
            let client = try node.client()
            try client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1001\r\n\r\n{")
            if drips {
                // A deadline extended by each chunk would never fire. The body takes 20 s, so even a busy machine
                // checks the deadline before reading it all.
                startThread {
                    for _ in 0..<1_000 {
                        guard (try? client.send(" ")) != nil else { return }
                        usleep(20_000)
                    }
                }
            }
            let response = try client.response()
            #expect(response.status == 408 && response["connection"] == "close")
            #expect(gold.requests.isEmpty && main.requests.isEmpty)
        }
    }

    @Test("malformed chunks get 400, and neither they nor an aborted request reach a backend")
    func broken() async throws {
        try await serveTwo { node, gold, main in
            let head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
            #expect(try node.exchange(head + "2\r\n{}\r\nZ\r\n").status == 400)
            let leaving = try node.client()
            try leaving.send(head + "2\r\n{}\r\n")
            leaving.finish()
            #expect(try leaving.hasEnded())
            #expect(try node.get().text == "main:")
            #expect(gold.requests.isEmpty && main.requests.count == 1)
        }
    }

    @Test("an unrouted request gets 404 and keeps its connection, since its body was read")
    func withoutRoute() async throws {
        try await serveTwo([Self.byJSON]) { node, _, _ in
            let client = try node.client()
            #expect(try client.exchange(post("{}")).status == 404)
            #expect(try client.exchange(chunked(["{}"])).status == 404)
            #expect(try client.exchange(post(#"{"user": {"plan": "gold"}}"#)).status == 200)
        }
    }

    @Test("a buffered request is retried after a stale pooled connection")
    func staleConnection() async throws {
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(RawResponse.ok("\(connection.index):\(request.text)"))
            // Close on the next request without responding.
            _ = try connection.request()
        }
        let routes = ["{match: {body: {regex: hello}}, pool: main}"]
        try await serve(routes: routes, pools: ["main": backend]) { node in
            let client = try node.client()
            #expect(try client.exchange(Request.with("PUT", body: "hello 1")).text == "0:hello 1")
            #expect(try client.exchange(Request.with("PUT", body: "hello 2")).text == "1:hello 2")
        }
    }

    @Test("form and regex conditions and other actions work on the body too")
    func otherConditions() async throws {
        let routes = [
            "{match: {body: {form_field: \"tenant id\", equals: \"a&b\"}}, pool: gold}",
            "{match: {path: /r, body: {regex: \"<vip>(yes|1)</vip>\"}}, redirect: {scheme: https}}",
            "{match: {body: {json_pointer: /v, equals: 2}}, rewrite: {path: /two}, pool: gold}", "{pool: main}",
        ]
        try await serveTwo(routes) { node, gold, _ in
            let client = try node.client()
            let form = "Content-Type: application/x-www-form-urlencoded; charset=utf-8\r\n"
            #expect(try client.exchange(post("x=1&tenant+id=a%26b", form)).text == "gold:x=1&tenant+id=a%26b")
            #expect(try client.exchange(post("x=1&tenant+id=a%26b")).text.hasPrefix("main:"))
            #expect(
                try client.exchange(post("<a>\n<vip>1</vip></a>").replacing("POST /", with: "POST /r")).status == 308
            )
            #expect(try client.exchange(post(#"{"v": 2}"#)).text.hasPrefix("gold:"))
            #expect(try client.exchange(post(#"{"v": "2"}"#)).text.hasPrefix("main:"))
            #expect(gold.record.now.targets == ["/", "/two"])
        }
    }

    @Test("a request whose body is buffering during a reload uses the new routes")
    func reload() async throws {
        let backend = try Backend.responding(RawResponse.ok("old"))
        let other = try Backend.responding(RawResponse.ok("new"))
        func yaml(_ pool: Backend, _ match: String) -> String {
            """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: \(match), pool: main}]
            pools:
              main: {backends: ["\(pool.address)"]}
            """
        }
        try await serve(yaml: yaml(backend, "{body: {json_pointer: /a, equals: x}}"), stopping: [backend, other]) {
            node in
            let client = try node.client()
            let body = #"{"a": "x"}"#
            try client.send("POST /p HTTP/1.1\r\nHost: a\r\nContent-Length: \(body.count)\r\n\r\n{")
            try TestSocket.waitUntilRead(client.stream.descriptor)
            try await node.reload(yaml(other, "{path: /p}"))
            try client.send(String(body.dropFirst()))
            #expect(try client.response().text == "new")
        }
    }
}
