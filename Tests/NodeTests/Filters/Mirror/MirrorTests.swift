import TestTraits
import Testing

@testable import Harness

@Suite("Mirrors over the wire", .sockets)
struct MirrorTests {
    private func serveMirror<Result>(
        _ mirror: String = "{pool: shadow}",
        to shadow: Backend,
        main: Backend? = nil,
        pool: String = "",
        _ body: (RunningNode, _ main: Backend) async throws -> Result
    ) async throws -> Result {
        let main = try main ?? Backend.responding(RawResponse.ok("main"))
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{mirror: \(mirror), pool: main}]}
            pools:
              main: {backends: ["\(main.address)"]}
              shadow: {backends: ["\(shadow.address)"], passive_health: off\(pool)}
            admin: {address: "127.0.0.1:0"}
            """
        return try await serve(yaml: yaml, stopping: [main, shadow]) { try await body($0, main) }
    }

    private func untilRequests(_ count: Int, at backend: Backend) throws {
        try backend.record.wait("\(count) copies") { $0.requests.count >= count }
    }

    @Test("the mirror gets the same request and body over pooled connections")
    func copies() async throws {
        let shadow = try Backend.responding(RawResponse.status("500 No", "shadow"))
        try await serveMirror(to: shadow) { node, main in
            let client = try node.client()
            let chunked = "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\nX-T: 1\r\n\r\n"
            let requests = [
                Request.get("/a?b", "X: y"), Request.with("POST", "/c", body: "body"),
                "PUT /d HTTP/1.1\r\nHost: a.example\r\n\(chunked)", "HEAD /e HTTP/1.1\r\nHost: a.example\r\n\r\n",
                Request.get("/f"),
            ]
            for (index, request) in requests.enumerated() {
                #expect(try client.exchange(request).status == 200)
                try untilRequests(index + 1, at: shadow)
            }
            for (copy, request) in zip(shadow.requests, main.requests) {
                #expect(copy.startLine == request.startLine && copy.body == request.body)
                #expect(copy.headers.map(\.name) == request.headers.map(\.name))
                #expect(copy.headers.map(\.value) == request.headers.map(\.value))
                #expect(copy.trailers.map(\.value) == request.trailers.map(\.value))
            }
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"500\"}", is: 5)
            #expect(try await node.metric("apus_mirrored_requests_total{pool=\"shadow\"}") == 5)
            #expect(shadow.record.now.connections <= 2)
        }
    }

    @Test("a mirror connection with connection-based authentication is not reused")
    func connectionLogin() async throws {
        let shadow = try Backend.responding()
        try await serveMirror(to: shadow) { node, _ in
            let client = try node.client()
            for count in 1...2 {
                #expect(try client.get("/", "Authorization: Negotiate YII=").status == 200)
                try shadow.record.wait("the end of a copy's connection") { $0.ended.count == count }
            }
            #expect(shadow.record.now.connections == 2)
        }
    }

    @Test("a hanging mirror delays no client, and in-flight copies are limited")
    func hangs() async throws {
        let shadow = try Backend { $0.waitForEnd() }
        try await serveMirror(to: shadow) { node, _ in
            let client = try node.client()
            for _ in 0..<150 { #expect(try client.get().text == "main") }
            try await node.until("apus_mirrored_requests_total{pool=\"shadow\"}", is: 128)
            #expect(try await node.metric("apus_mirrored_requests_dropped_total{pool=\"shadow\"}") == 22)
        }
    }

    @Test("a failing or slow mirror does not affect clients, and its slots are released")
    func fails() async throws {
        let breaking = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc")
        }
        let silent = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        let gone = try Backend.refusing()
        // The last case sends more requests than there are slots.
        for (shadow, count) in [(breaking, 5), (silent, 5), (gone, 150)] {
            try await serveMirror(to: shadow, pool: ", timeouts: {response: 50ms}") { node, _ in
                let client = try node.client()
                let name = "pool=\"shadow\",backend=\"\(shadow.address)\""
                for number in 1...count {
                    #expect(try client.get().text == "main")
                    try await node.until("apus_backend_failures_total{\(name)}", is: number)
                }
                try await node.until("apus_backend_in_flight{\(name)}", is: 0)
            }
        }
    }

    @Test("an oversized body is not mirrored in any framing, and reaches the main pool intact")
    func tooLong() async throws {
        let main = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.ok("\(request.body.count)"))
            }
        }
        let shadow = try Backend.responding()
        try await serveMirror("{pool: shadow, body_size: 4B}", to: shadow, main: main) { node, _ in
            let client = try node.client()
            #expect(try client.exchange(Request.with("POST", body: "12345")).text == "5")
            let chunked = "Transfer-Encoding: chunked\r\n\r\n5\r\n12345\r\n0\r\n\r\n"
            #expect(try client.exchange("POST / HTTP/1.1\r\nHost: a\r\n\(chunked)").text == "5")
            #expect(try client.exchange(Request.with("POST", body: "1234")).text == "4")
            try untilRequests(1, at: shadow)
            #expect(shadow.requests.map(\.text) == ["1234"])
            try await node.until("apus_mirrored_requests_dropped_total{pool=\"shadow\"}", is: 2)
        }
    }

    @Test("a percentage of requests is mirrored")
    func share() async throws {
        let shadow = try Backend.responding()
        try await serveMirror("{pool: shadow, percent: 20}", to: shadow) { node, _ in
            let client = try node.client()
            for _ in 0..<500 { #expect(try client.get().status == 200) }
            let sent = try await node.metric("apus_mirrored_requests_total{pool=\"shadow\"}")
            // Within six standard deviations of 100.
            #expect((46...154).contains(sent))
        }
    }

    @Test("a stale pooled connection loses no mirrored request")
    func stale() async throws {
        let shadow = try Backend { connection in
            _ = try connection.request()
            try connection.send(RawResponse.ok())
            if connection.index == 0 { _ = try connection.head() }
        }
        try await serveMirror(to: shadow) { node, _ in
            let client = try node.client()
            #expect(try client.get("/1").status == 200)
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"200\"}", is: 1)
            #expect(try client.get("/2").status == 200)
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"200\"}", is: 2)
            #expect(shadow.record.now.targets == ["/1", "/2", "/2"])
        }
    }

    @Test("a response that arrives byte by byte is parsed")
    func bytewise() async throws {
        let shadow = try Backend { connection in
            while try connection.request() != nil {
                let chunks = String(repeating: "10;e=1\r\n0123456789abcdef\r\n", count: 40)
                let response = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n\(chunks)0\r\nX: 1\r\n\r\n"
                for byte in response.utf8 { try connection.send([byte]) }
            }
        }
        try await serveMirror(to: shadow) { node, _ in
            let client = try node.client()
            for _ in 0..<3 { #expect(try client.get().status == 200) }
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"200\"}", is: 3)
            let name = "pool=\"shadow\",backend=\"\(shadow.address)\""
            #expect(try await node.metric("apus_backend_failures_total{\(name)}") == 0)
        }
    }

    @Test("a non-idempotent copy is sent once, and a timeout is a failure even on a pooled connection")
    func once() async throws {
        let shadow = try Backend { connection in
            _ = try connection.request()
            try connection.send(RawResponse.ok())
            _ = try connection.request()
            if connection.index > 0 { connection.waitForEnd() }
        }
        try await serveMirror(to: shadow, pool: ", timeouts: {response: 5s}") { node, _ in
            let client = try node.client()
            let name = "pool=\"shadow\",backend=\"\(shadow.address)\""
            #expect(try client.exchange(Request.with("POST", "/1", body: "x")).status == 200)
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"200\"}", is: 1)
            #expect(try client.exchange(Request.with("POST", "/2", body: "x")).status == 200)
            try await node.until("apus_mirrored_requests_dropped_total{pool=\"shadow\"}", is: 1)
            try await node.until("apus_backend_in_flight{\(name)}", is: 0)
            #expect(try client.get("/3").status == 200)
            try await node.until("apus_requests_total{pool=\"shadow\",code=\"200\"}", is: 2)
            #expect(try client.get("/4").status == 200)
            try await node.until("apus_backend_failures_total{\(name)}", is: 1)
            try await node.until("apus_backend_in_flight{\(name)}", is: 0)
            #expect(shadow.record.now.targets == ["/1", "/2", "/3", "/4"])
        }
    }
}
