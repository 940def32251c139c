import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Warnings about failures", .sockets)
struct FailureWarningTests {
    private func waitForWarning(of node: RunningNode, with words: String...) throws {
        try node.warnings.wait("a warning with \(words)") { lines in
            lines.contains { line in words.allSatisfy { line.contains($0) } }
        }
    }

    @Test("a 502 is logged with its backend and cause")
    func badGateway() async throws {
        let backend = try Backend.responding("nonsense\r\n\r\n")
        try await serve(backend) { node in
            #expect(try node.get().status == 502)
            try self.waitForWarning(of: node, with: "backend failed", "\(backend.address)", "invalid response", "cause")
        }
    }

    @Test("a node that starts without the cluster's state says so")
    func joinTimeout() async throws {
        let seed = try Backend { _ in }
        defer { seed.stop() }
        let cluster = "cluster: {address: '127.0.0.1:0', insecure: true, join: ['\(seed.address)'], join_timeout: 0s}"
        try await serve(try Backend.responding(), rest: cluster) { node in
            try self.waitForWarning(of: node, with: "no member sent the cluster's state", "join_timeout", "TCP")
        }
    }

    @Test("a backend that goes down and the resulting 503 are warnings")
    func down() async throws {
        let backend = try Backend.responding("HTTP/1.1 500 Error\r\nContent-Length: 0\r\n\r\n")
        try await serve(backend, pool: "health_check: {path: /, interval: 200ms}") { node in
            try self.waitForWarning(of: node, with: "backend is down", "\(backend.address)")
            try await node.untilReady()
            #expect(try node.get().status == 503)
            try self.waitForWarning(of: node, with: "cannot serve clients", "no_backend", "apus pools")
        }
    }

    @Test("a TCP backend that refuses a connection is logged")
    func tcpRefused() async throws {
        let backend = try Backend.refusing()
        try await serve(backend, listener: "protocol: tcp") { node in
            // The reset can arrive before the client's connect call returns.
            _ = try? node.client().line()
            try self.waitForWarning(of: node, with: "backend failed", backend.address, "connection refused")
        }
    }

    @Test("a TCP backend that resets an established connection is logged")
    func tcpReset() async throws {
        let backend = try Backend { connection in
            try connection.send("hello\r\n")
            _ = try connection.stream.readLine()
            connection.reset()
        }
        try await serve(backend, listener: "protocol: tcp") { node in
            let client = try node.client()
            #expect(try client.line() == "hello")
            try client.send("a\r\n")
            #expect(try client.isReset())
            try self.waitForWarning(of: node, with: "backend failed", backend.address, "connection terminated")
        }
    }

    @Test("a listener at max_connections is logged", arguments: ["http", "tcp"])
    func connectionLimit(transport: String) async throws {
        try await serve(try Backend.responding(), listener: "protocol: \(transport)\nmax_connections: 1") { node in
            #expect(try node.get().status == 200)
            try self.waitForWarning(of: node, with: "connection limit reached", "web", "max_connections")
        }
    }

    @Test("a UDP backend that refuses a datagram is logged")
    func udpRefused() async throws {
        let socket = try DatagramSocket.refusing()
        defer { withExtendedLifetime(socket) {} }
        let yaml = """
            listeners: {dns: {address: "127.0.0.1:0", protocol: udp, pool: main}}
            pools: {main: {backends: ["127.0.0.1:\(socket.port)"]}}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            try node.datagramClient().send("a")
            try self.waitForWarning(of: node, with: "backend failed", "connection refused")
            try self.waitForWarning(of: node, with: "cannot serve clients", "no_backend")
        }
    }

    @Test("a UDP backend that omits an expected response is logged")
    func udpWithoutResponse() async throws {
        let backend = try DatagramBackend("silent") { _ in [] }
        try await serveDatagrams(backend, listener: "sessions: {responses: 1}, timeouts: {idle: 1s}") { node in
            try node.datagramClient().send("a")
            try self.waitForWarning(of: node, with: "backend failed", "silent", "response timeout", "timeouts.idle")
        }
    }

    @Test(
        "a full UDP listener or pool is logged",
        arguments: [
            ("sessions: {limit: 1}", "", 1, "session limit reached; evicting"),
            ("sessions: {limit: 1}", "", 2, "session limit reached; dropping"),
            ("", "max_connections: 1", 1, "all backends are full"),
        ]
    )
    func udpFull(listener: String, pool: String, exchanges: Int, warning: String) async throws {
        try await serveDatagrams(try DatagramBackend.echoing("one"), listener: listener, pool: pool) { node in
            let (first, second) = (try node.datagramClient(), try node.datagramClient())
            for _ in 0..<exchanges { _ = try first.exchange("a") }
            try second.send("b")
            try self.waitForWarning(of: node, with: warning, "dns", "remedy")
        }
    }

    @Test("a skipped link and a missing directory are logged although the pool serves the request")
    func staticFiles() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let root = "\(directory.path)/site"
        try #require(mkdir(root, 0o700) == 0 && symlink(directory.path, "\(root)/link") == 0)
        try await serve(routes: ["{files: \(root), pool: app}"], pools: ["app": .responding()]) { node in
            #expect(try node.get("/link").status == 200)
            try self.waitForWarning(of: node, with: "static file", root, "symbolic link not followed")
            try #require(unlink("\(root)/link") == 0 && rmdir(root) == 0)
            #expect(try node.get("/link").status == 200)
            try self.waitForWarning(of: node, with: "static file", root, "does not exist")
        }
    }

    @Test("the status shows a rejected reload until a reload succeeds")
    func rejectedReload() async throws {
        let backend = try Backend.responding()
        let yaml = streamYAML(["'\(backend.address)'"])
        try await serve(yaml: yaml, stopping: [backend]) { node in
            for file in [nil, yaml] {
                try await node.reload(file)
                let status = try await node.admin("/v1/status").text
                #expect(status.contains("the last reload was rejected") == (file == nil))
                try await node.untilReady()
            }
        }
    }

    @Test(
        "a timeout names its setting in both logs",
        arguments: [
            ("response", ""), ("request", ""), ("attempt", ""),
            ("idle", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nx"),
        ]
    )
    func timeout(key: String, response: String) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend { connection in
            _ = try connection.request()
            if !response.isEmpty { try connection.send(response) }
            connection.waitForEnd()
        }
        let (route, log) = ("{pool: main, timeouts: {\(key): 200ms}}", "log: {access: \(directory.path)/log}")
        try await serve(routes: [route], pools: ["main": backend], rest: log) { node in
            _ = try? node.get()
            try self.waitForWarning(of: node, with: "exceeded timeouts.\(key)")
        }
        #expect(try directory.text(of: "log").contains(#""cause":"exceeded timeouts.\#(key)""#))
    }
}
