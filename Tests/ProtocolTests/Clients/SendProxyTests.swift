import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("PROXY headers to backends", .sockets)
struct SendProxyTests {
    /// What a backend of a pool with `send_proxy` saw: for each connection its header, for each request the connection.
    private struct Seen: Sendable {
        var headers: [String] = []
        var connections: [Int] = []
    }

    /// A backend that first reads a PROXY v1 header.
    private func backend(_ seen: Monitor<Seen>) throws -> Backend {
        try Backend { connection in
            guard let line = try connection.stream.readLine() else { return }
            let index = seen.update { seen in
                seen.headers.append(line)
                return seen.headers.count - 1
            }
            while try connection.request() != nil {
                seen.update { $0.connections.append(index) }
                try connection.send(RawResponse.ok())
            }
        }
    }

    private func yaml(_ backend: Backend, _ pool: String, listener: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main\(listener)}
        pools:
          main: {backends: ["\(backend.address)"], \(pool)}
        """
    }

    @Test("a connection begins with its client's address, once")
    func line() async throws {
        let seen = Monitor(Seen())
        let backend = try backend(seen)
        try await serve(yaml: yaml(backend, "send_proxy: v1"), stopping: [backend]) { node in
            let client = try Client(node.endpoint, from: .ip("127.0.0.3", port: 0))
            let port = TestSocket.port(of: client.stream.descriptor)
            for _ in 0..<3 { #expect(try client.get().status == 200) }
            #expect(seen.now.headers == ["PROXY TCP4 127.0.0.3 127.0.0.1 \(port) \(node.port)"])
            #expect(seen.now.connections == [0, 0, 0])
        }
    }

    @Test("a keep-alive connection serves only its client and closes with it")
    func notShared() async throws {
        let seen = Monitor(Seen())
        let backend = try backend(seen)
        try await serve(yaml: yaml(backend, "send_proxy: v1"), stopping: [backend]) { node in
            let clients = try (2...4).map { try Client(node.endpoint, from: .ip("127.0.0.\($0)", port: 0)) }
            for _ in 0..<3 { for client in clients { #expect(try client.get().status == 200) } }
            #expect(seen.now.connections == [0, 1, 2, 0, 1, 2, 0, 1, 2])
            #expect(Set(seen.now.headers.map { $0.split(separator: " ")[2] }).count == 3)
            clients[1].close()
            try backend.record.wait("the end of the connection that was kept for a client") { $0.ended == [1] }
            #expect(try clients[0].get().status == 200 && clients[2].get().status == 200)
        }
    }

    @Test("a client's keep-alive connections in all pools close with it")
    func severalPools() async throws {
        let (one, two) = (Monitor(Seen()), Monitor(Seen()))
        let (first, second) = (try backend(one), try backend(two))
        let plain = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path: /1}, pool: one}, {match: {path: /2}, pool: two}, {pool: plain}]
            pools:
              one: {backends: ["\(first.address)"], send_proxy: v1}
              two: {backends: ["\(second.address)"], send_proxy: v1}
              plain: {backends: ["\(plain.address)"]}
            """
        try await serve(yaml: yaml, stopping: [first, second, plain]) { node in
            let client = try node.client()
            for path in ["/1", "/2", "/1", "/"] { #expect(try client.get(path).status == 200) }
            #expect(one.now.connections == [0, 0] && two.now.connections == [0])
            client.close()
            for backend in [first, second] {
                try backend.record.wait("the end of what was kept for a client") { $0.ended == [0] }
            }
        }
    }

    @Test("the least recently used connection is evicted at the keepalive limit")
    func keepalive() async throws {
        let seen = Monitor(Seen())
        let backend = try backend(seen)
        try await serve(yaml: yaml(backend, "send_proxy: v1, keepalive: 1"), stopping: [backend]) { node in
            let clients = try (0..<2).map { _ in try node.client() }
            for client in clients + clients.reversed() { #expect(try client.get().status == 200) }
            #expect(seen.now.connections == [0, 1, 1, 2])
        }
    }

    @Test("version 2 sends the same addresses in binary")
    func binary() async throws {
        let backend = try Backend { connection in
            let header = try connection.stream.read(28)
            while try connection.request() != nil {
                try connection.send(RawResponse.ok(header.map(String.init).joined(separator: " ")))
            }
        }
        try await serve(yaml: yaml(backend, "send_proxy: v2"), stopping: [backend]) { node in
            let client = try node.client()
            let port = TestSocket.port(of: client.stream.descriptor)
            let expected: [Int] =
                [13, 10, 13, 10, 0, 13, 10, 0x51, 0x55, 0x49, 0x54, 10, 0x21, 0x11, 0, 12, 127, 0, 0, 1, 127, 0, 0, 1]
                + [port >> 8, port & 255, node.port >> 8, node.port & 255]
            #expect(try client.get().text == expected.map(String.init).joined(separator: " "))
        }
    }

    @Test("the real client is sent, from a PROXY header or a trusted proxy's HTTP header")
    func trueClient() async throws {
        let seen = Monitor(Seen())
        let backend = try backend(seen)
        let listener = ", accept_proxy: [127.0.0.2], trusted_proxies: [127.0.0.3]"
        try await serve(yaml: yaml(backend, "send_proxy: v1", listener: listener), stopping: [backend]) { node in
            let front = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            let line = "PROXY TCP4 203.0.113.9 198.51.100.2 4711 80"
            #expect(try front.exchange(line + "\r\n" + Request.get()).status == 200)
            let proxy = try Client(node.endpoint, from: .ip("127.0.0.3", port: 0))
            for address in ["192.0.2.7", "2001:db8::7", "192.0.2.7"] {
                #expect(try proxy.get("/", "X-Forwarded-For: \(address)").status == 200)
            }
            #expect(
                seen.now.headers == [
                    line, "PROXY TCP4 192.0.2.7 127.0.0.1 0 \(node.port)",
                    "PROXY TCP6 2001:db8::7 ::ffff:127.0.0.1 0 \(node.port)",
                ]
            )
            #expect(seen.now.connections == [0, 1, 2, 1])
        }
    }

    @Test("a retry sends the PROXY header too, before the request and its body")
    func retryAndBody() async throws {
        let seen = Monitor(Seen())
        let good = try backend(seen)
        let bad = try Backend { connection in
            _ = try connection.stream.readLine()
            _ = try connection.head()
            connection.reset()
        }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: ["\(bad.address)", "\(good.address)"], send_proxy: v1, passive_health: off}
            """
        try await serve(yaml: yaml, stopping: [good, bad]) { node in
            let client = try node.client()
            for _ in 0..<4 { #expect(try client.exchange(Request.with("PUT", body: "12345678")).status == 200) }
            #expect(good.requests.count == 4 && good.requests.allSatisfy { $0.text == "12345678" })
            #expect(!bad.requests.isEmpty)
            #expect(Set(seen.now.headers).count == 1)
        }
    }

    @Test("health checks identify themselves as local connections", arguments: ["v1", "v2"])
    func checks(version: String) async throws {
        let backend = try Backend { connection in
            if version == "v1" {
                guard let line = try connection.stream.readLine() else { return }
                let port = TestSocket.port(of: connection.stream.descriptor)
                let isCheck = line.hasPrefix("PROXY TCP4 127.0.0.1 127.0.0.1 ") && line.hasSuffix(" \(port)")
                while let request = try connection.request() {
                    try connection.send(
                        request.target == "/check" && !isCheck ? RawResponse.status("500 No") : RawResponse.ok()
                    )
                }
            } else {
                let header = try connection.stream.read(16)
                let isCheck = Array(header[12...]) == [0x20, 0, 0, 0]
                guard isCheck || Array(header[12...]) == [0x21, 0x11, 0, 12] else { return }
                if !isCheck { _ = try connection.stream.read(12) }
                while let request = try connection.request() {
                    try connection.send(
                        request.target == "/check" && !isCheck ? RawResponse.status("500 No") : RawResponse.ok()
                    )
                }
            }
        }
        let pool = "send_proxy: \(version), health_check: {path: /check, interval: 100ms}"
        let yaml = yaml(backend, pool) + "\nadmin: {address: \"127.0.0.1:0\"}"
        try await serve(yaml: yaml, stopping: [backend]) { node in
            try await node.until(backend: backend.address, isUp: true)
            #expect(try node.get("/x").status == 200)
        }
    }
}
