import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Overload protection", .sockets)
struct OverloadTests {
    /// Runs a node with few connection slots.
    ///
    /// It uses a Unix socket, because another test's stray client could take a slot on a port.
    private static func serveFew(
        _ backend: Backend,
        listener: String = "",
        node: String = "",
        _ body: (RunningNode) async throws -> Void
    ) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            node: {name: test-node, threads: 1, state_directory: /nonexistent\(node)}
            admin: {address: "127.0.0.1:0"}
            listeners:
              web: {address: "unix:\(directory.path)/web.sock", pool: main\(listener)}
            pools: {main: {backends: ["\(backend.address)"]}}
            """
        try await serve(yaml: "\n" + yaml, stopping: [backend], body)
    }

    @Test("connections over a listener's limit wait in the backlog")
    func listener() async throws {
        let backend = try Backend.responding()
        try await Self.serveFew(backend, listener: ", max_connections: 2") { (node: RunningNode) async throws in
            let clients = try (0..<2).map { _ in try node.client() }
            for client in clients { #expect(try client.get("/in").status == 200) }
            let waiting = try node.client()
            try waiting.send(Request.get("/waits"))
            // Give the event loop several chances to accept.
            for client in clients { #expect(try client.get("/in").status == 200) }
            #expect(try await node.metric("apus_listener_connections{listener=\"web\"}") == 2)
            #expect(!backend.requests.contains { $0.target == "/waits" })
            clients[0].close()
            #expect(try waiting.response().status == 200)
            // The next client needs another free slot.
            let next = try node.client()
            try next.send(Request.get("/next"))
            waiting.close()
            #expect(try next.response().status == 200)
        }
    }

    @Test("a reload that raises the limit admits waiting clients")
    func reload() async throws {
        let (backend, directory) = (try Backend.responding(), try PrivateDirectory())
        defer {
            backend.stop()
            directory.remove()
        }
        func yaml(_ limit: String) -> String {
            """
            listeners:
              web: {address: "unix:\(directory.path)/web.sock", pool: main\(limit)}
            pools: {main: {backends: ["\(backend.address)"]}}
            """
        }
        try await serve(yaml: yaml(", max_connections: 1")) { (node: RunningNode) async throws in
            let client = try node.client()
            #expect(try client.get().status == 200)
            let waiting = try node.client()
            try waiting.send(Request.get())
            try await node.reload(yaml(""))
            #expect(try waiting.response().status == 200)
            #expect(try client.get().status == 200)
        }
    }

    @Test("clients over the node's limit get 503 with Retry-After")
    func node() async throws {
        let backend = try Backend.responding()
        try await Self.serveFew(backend, node: ", max_connections: 2") { (node: RunningNode) async throws in
            let clients = try (0..<2).map { _ in try node.client() }
            for client in clients { #expect(try client.get().status == 200) }
            let turnedAway = try node.client()
            let response = try turnedAway.exchange(Request.with("POST", body: "order"))
            LocalResponseStatusTests.expect(response, 503, "connection_limit_reached", closes: true)
            #expect(response["retry-after"] == "1")
            #expect(try turnedAway.hasEnded())
            // An HTTP/2 client gets SETTINGS and GOAWAY, with no stream processed.
            let modern = try node.client()
            try modern.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            let frames = try modern.stream.readToEnd()
            #expect(frames.count == 26 && frames[3] == 4 && frames[12] == 7 && frames[18..<22].allSatisfy { $0 == 0 })
            #expect(try await node.metric("apus_listener_errors_total{listener=\"web\",reason=\"overloaded\"}") == 2)
            for client in clients { #expect(try client.get().status == 200) }
            clients[0].close()
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 1)
            #expect(try node.get().status == 200)
        }
    }

    @Test("TCP listeners have limits too, and clients over the node's limit are disconnected")
    func streams() async throws {
        let (backend, directory) = (try Backend { $0.waitForEnd() }, try PrivateDirectory())
        defer { directory.remove() }
        let yaml = """

            node: {name: test-node, threads: 1, state_directory: /nonexistent, max_connections: 2}
            listeners:
              web: {address: "unix:\(directory.path)/web.sock", protocol: tcp, pool: main}
              few: {address: "unix:\(directory.path)/few.sock", protocol: tcp, pool: main, max_connections: 1}
            pools: {main: {backends: ["\(backend.address)"]}}
            """
        try await serve(yaml: yaml, stopping: [backend]) { (node: RunningNode) async throws in
            let first = try Client(node.endpoint("few"))
            try backend.record.wait("the first connection") { $0.connections == 1 }
            // This client waits while another listener takes the node's last slot.
            let waiting = try Client(node.endpoint("few"))
            let other = try node.client()
            try backend.record.wait("the second connection") { $0.connections == 2 }
            #expect(try node.client().hasEnded())
            other.close()
            try backend.record.wait("the second connection's end") { $0.ended == [1] }
            first.close()
            try backend.record.wait("the one that waited") { $0.connections == 3 }
            waiting.close()
        }
    }

    @Test("only a few clients are served under memory pressure")
    func memory() async throws {
        let backend = try Backend.responding()
        // The node shares the test's process, which this takes past the limit.
        let ballast = [UInt8](repeating: 1, count: 16 << 20)
        defer { withExtendedLifetime(ballast) {} }
        try await Self.serveFew(backend, node: ", max_memory: 16MiB") { (node: RunningNode) async throws in
            let client = try node.client()
            #expect(try client.get().status == 200)
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try node.get().status != 503 {
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for a client to be turned away") }
                try await Task.sleep(for: .milliseconds(10))
            }
            #expect(try client.get().status == 200)
        }
    }

    @Test("a request over the concurrency limit gets 503", arguments: ["listener", "node"])
    func requests(limited: String) async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        let isListener = limited == "listener"
        let key = ", max_requests: 1"
        try await Self.serveFew(backend, listener: isListener ? key : "", node: isListener ? "" : key) {
            (node: RunningNode) async throws in
            let held = try node.client()
            try held.send(Request.get("/held"))
            try backend.record.wait("the first request") { $0.requests.count == 1 }
            let other = try node.client()
            let response = try other.get()
            LocalResponseStatusTests.expect(response, 503, "connection_limit_reached")
            #expect(response["retry-after"] == "1")
            latch.open()
            #expect(try held.response().status == 200)
            #expect(try other.get().status == 200)
        }
    }

    // MARK: Slow clients

    @Test("a client that sends its body below min_rate gets 408")
    func slowSender() async throws {
        let backend = try Backend.responding()
        let listener = "limits: {min_rate: 100KiB}\ntimeouts: {body: 200ms}"
        try await serve(backend, listener: listener) { (node: RunningNode) async throws in
            let client = try node.client()
            try client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n")
            let hasResponded = Monitor(false)
            startThread {
                // Send often enough to avoid the body timeout.
                while !hasResponded.now, (try? client.send("x")) != nil { usleep(20_000) }
            }
            defer { hasResponded.update { $0 = true } }
            #expect(try client.response().status == 408)
        }
    }

    @Test("a client that reads below min_rate is disconnected")
    func slowReader() async throws {
        let total = 64 << 20
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(total)\r\n\r\n")
            try connection.send([UInt8](repeating: 120, count: total))
            connection.waitForEnd()
        }
        let listener = "limits: {min_rate: 1GiB}\ntimeouts: {idle: 200ms}"
        try await serve(backend, listener: listener) { (node: RunningNode) async throws in
            let client = try Client(node.endpoint, receiveBuffer: 1 << 16)
            try client.send(Request.get())
            #expect(try client.stream.readHead()?.status == 200)
            var count = 0
            // Make progress between checks, but far below the minimum rate.
            while count < total, try unlessClosed({ try client.stream.read(1 << 16) }) != nil {
                count += 1 << 16
                usleep(10_000)
            }
            #expect(count < total)
        }
    }

    @Test("min_rate also applies to complete responses that are still buffered")
    func slowEnd() async throws {
        let body = String(repeating: "x", count: 60_000)
        let listener = "limits: {min_rate: 1GiB}\n    timeouts: {idle: 200ms}"
        let backend = try Backend.responding()
        let routes = ["{match: {path: /own}, respond: {body: \(body)}}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let client = try Client(node.endpoint, receiveBuffer: 1 << 12)
            // More than the socket buffers hold.
            try client.send(String(repeating: Request.get("/own"), count: 50))
            var count = 0
            while count < 50 * body.count, try unlessClosed({ try client.stream.read(1 << 11) }) != nil {
                count += 1 << 11
                usleep(10_000)
            }
            #expect(count < 50 * body.count)
        }
    }
}
