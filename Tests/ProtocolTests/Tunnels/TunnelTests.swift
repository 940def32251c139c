import TestTraits
import Testing

@testable import Harness

/// Upgraded connections, whose bytes are forwarded without HTTP parsing.
@Suite("Tunnels", .sockets)
struct TunnelTests {
    /// Returns a backend that accepts any upgrade and then runs `script`.
    private func changing(_ script: @escaping @Sendable (BackendConnection) throws -> Void) throws -> Backend {
        try Backend { connection in
            guard let request = try connection.request() else { return }
            let fields = "Connection: upgrade\r\nUpgrade: \(request["upgrade"] ?? "nothing")"
            try connection.send("HTTP/1.1 101 Switching Protocols\r\n\(fields)\r\n\r\n")
            try script(connection)
        }
    }

    @Test("a half-closed client receives all backend data, whenever it closed", arguments: [false, true])
    func clientFinishes(isEarly: Bool) async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            _ = try connection.request()
            if isEarly { try latch.wait() }
            try connection.send("HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
            let all = try connection.stream.readToEnd()
            try connection.send(all + Array(repeating: 120, count: 1 << 20))
        }
        try await serve(backend) { node in
            let client = try node.client()
            let words = "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n"
            if isEarly {
                try client.send(WebSocket.request() + words)
                try backend.record.wait("the request") { $0.requests.count == 1 }
                client.finish()
                latch.open()
                #expect(try client.response().status == 101)
            } else {
                #expect(try client.exchange(WebSocket.request()).status == 101)
                try client.send(words)
                client.finish()
            }
            let rest = try client.stream.readToEnd()
            #expect(rest.starts(with: Array(words.utf8)))
            #expect(rest.count == words.utf8.count + 1 << 20)
            #expect(backend.requests.count == 1)
        }
    }

    @Test("a half-closed backend receives all client data")
    func backendFinishes() async throws {
        let last = Monitor<[UInt8]?>(nil)
        let backend = try changing { connection in
            try connection.send("that is all")
            connection.finish()
            let rest = try connection.stream.readToEnd()
            last.update { $0 = rest }
        }
        try await serve(backend, rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            let client = try node.client()
            #expect(try client.exchange(WebSocket.request()).status == 101)
            #expect(try client.stream.readToEnd() == Array("that is all".utf8))
            let words = [UInt8](repeating: 121, count: 1 << 20)
            try client.send(words)
            client.finish()
            try last.wait("the client's last words") { $0 != nil }
            #expect(last.now == words)
            try await node.until(#"apus_listener_tunnels{listener="web"}"#, is: 0)
            #expect(try await node.metric(#"apus_errors_total{pool="main",reason="client_gone"}"#) == 0)
        }
    }

    @Test("a backend abort closes the client connection after delivering its data")
    func backendBreaks() async throws {
        let latch = ThreadLatch()
        let backend = try changing { connection in
            try connection.send("half a mess")
            try latch.wait()
            connection.reset()
        }
        try await serve(backend) { node in
            let client = try node.client()
            #expect(try client.exchange(WebSocket.request()).status == 101)
            #expect(try client.stream.read(11) == Array("half a mess".utf8))
            latch.open()
            #expect(try client.hasEnded())
        }
    }

    @Test("an idle tunnel closes at the tunnel timeout")
    func idle() async throws {
        let backend = try changing { $0.waitForEnd() }
        try await serve(backend, pool: "timeouts: {tunnel: 200ms}", rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            let client = try node.client()
            #expect(try client.exchange(WebSocket.request()).status == 101)
            #expect(try client.hasEnded())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            try await node.until(#"apus_errors_total{pool="main",reason="tunnel_idle"}"#, is: 1)
        }
    }

    @Test("other timeouts do not apply to a tunnel")
    func otherTimeouts() async throws {
        let short = "timeouts: {idle: 100ms, response: 5s}"
        try await serve(.echoing(), listener: "timeouts: {idle: 100ms, body: 100ms}", pool: short) { node in
            let socket = try node.client().webSocket()
            // The close of another idle connection shows that the timeout has passed.
            let other = try node.client()
            #expect(try other.get().status == 426)
            #expect(try other.hasEnded())
            #expect(try socket.exchange("still there") == .text("still there"))
        }
    }

    // MARK: Upgrade validation

    struct UpgradeCase: CustomTestStringConvertible {
        var request: String
        var listener = ""
        /// The Upgrade header that the backend should receive.
        var upgrade: String?
        var testDescription: String { "\(request.split(separator: "\r\n").joined(separator: " | ")) with \(listener)" }
    }

    private static let upgrade = "Connection: Upgrade\r\nUpgrade: "
    static let upgradeCases = [
        UpgradeCase(request: Request.get("/", upgrade + "WebSocket"), upgrade: "WebSocket"),
        UpgradeCase(request: Request.get("/", upgrade + "h2c, websocket"), upgrade: "websocket"),
        UpgradeCase(request: Request.get("/", upgrade + "h2c")),
        UpgradeCase(request: Request.get("/", upgrade + "chat")),
        UpgradeCase(request: Request.get("/", upgrade + "chat/2"), listener: "upgrades: [chat/2]", upgrade: "chat/2"),
        UpgradeCase(request: Request.get("/", upgrade + "websocket"), listener: "upgrades: [chat/2]"),
        UpgradeCase(request: Request.get("/", upgrade + "websocket"), listener: "upgrades: off"),
        UpgradeCase(request: Request.get("/chat", upgrade + "chat"), upgrade: "chat"),
        UpgradeCase(request: Request.get("/chat", upgrade + "websocket")),
        UpgradeCase(request: Request.get("/", "Upgrade: websocket")),
        UpgradeCase(request: "GET / HTTP/1.0\r\n\(upgrade)websocket\r\n\r\n"),
        UpgradeCase(request: "POST / HTTP/1.1\r\nHost: a\r\n\(upgrade)websocket\r\nContent-Length: 0\r\n\r\n"),
        UpgradeCase(request: "GET / HTTP/1.1\r\nHost: a\r\n\(upgrade)websocket\r\nContent-Length: 1\r\n\r\n1"),
        UpgradeCase(
            request: "GET / HTTP/1.1\r\nHost: a\r\n\(upgrade)websocket\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
        ),
    ]

    @Test("Upgrade is forwarded only for allowed protocols and upgradable requests", arguments: upgradeCases)
    func upgradeForwarding(row: UpgradeCase) async throws {
        let backend = try Backend.responding()
        let routes = ["{match: {path: /chat}, upgrades: chat, pool: main}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend], listener: row.listener) { node in
            #expect(try node.exchange(row.request).status == 200)
            let request = try #require(backend.requests.first)
            #expect(request["upgrade"] == row.upgrade)
            #expect(request["connection"] == row.upgrade.map { _ in "Upgrade" })
        }
    }

    @Test(
        "a backend that upgrades to a different protocol causes 502",
        arguments: [
            "Connection: upgrade\r\nUpgrade: chat", "Upgrade: websocket", "Connection: upgrade",
            "Connection: upgrade\r\nUpgrade: websocket, chat",
        ]
    )
    func wrongResponse(fields: String) async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 101 Switching Protocols\r\n\(fields)\r\n\r\nX-Secret: 1")
            connection.waitForEnd()
        }
        try await serve(backend) { node async throws in
            let client = try node.client()
            #expect(try client.exchange(WebSocket.request()).mismatches(asLocal: 502, "http_protocol_error") == [])
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }
}
