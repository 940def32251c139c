import TestTraits
import Testing

@testable import Harness

/// The effect of drains, health changes and reloads on tunnels.
@Suite("Tunnel lifecycle", .sockets)
struct TunnelLifecycleTests {
    /// A WebSocket backend with controllable health.
    private final class HealthCheckedBackend: Sendable {
        let isWell = Monitor(true)
        let backend: Backend

        init() throws {
            let isWell = self.isWell
            backend = try Backend { connection in
                while let request = try connection.request() {
                    if request.target == "/health" {
                        try connection.send(isWell.now ? RawResponse.ok() : RawResponse.status("500 Ill"))
                    } else {
                        try connection.send(WebSocket.response(to: request))
                        return try connection.echo()
                    }
                }
            }
        }
    }

    private func yaml(_ backends: [HealthCheckedBackend], keepalive: Int = 32) -> String {
        let list = backends.enumerated().map { "{name: b\($0), address: \"\($1.backend.address)\"}" }
        return """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            admin: {address: "127.0.0.1:0"}
            pools:
              main:
                backends: [\(list.joined(separator: ", "))]
                health_check: {path: /health, interval: 30ms, timeout: 5s}
                keepalive: \(keepalive)
            """
    }

    @Test("a backend that is drained keeps its tunnels, and they count as in flight")
    func drainedBackend() async throws {
        let backend = try HealthCheckedBackend()
        try await serve(yaml: yaml([backend]), stopping: [backend.backend]) { node in
            try await node.untilReady()
            let client = try node.client()
            let socket = try client.webSocket("/ws")
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            #expect(try node.get().status == 503)
            #expect(try socket.exchange("still there") == .text("still there"))
            #expect(try await node.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":1}"#))
            #expect(try await node.metric(#"apus_listener_tunnels{listener="web"}"#) == 1)
            #expect(try await node.metric(#"apus_requests_total{pool="main",code="101"}"#) == 1)
            client.close()
            try await node.until(#"apus_backend_in_flight{pool="main",backend="b0"}"#, is: 0)
            #expect(try await node.metric(#"apus_listener_tunnels{listener="web"}"#) == 0)
        }
    }

    @Test("drain_tunnels sends Close 1001 at the deadline, also if a reload enables it")
    func drainDeadline() async throws {
        let backend = try HealthCheckedBackend()
        try await serve(yaml: yaml([backend]), stopping: [backend.backend]) { node in
            try await node.untilReady()
            let client = try node.client()
            let socket = try client.webSocket("/ws")
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            try await node.reload(yaml([backend]) + "\n    drain_deadline: 0s\n    drain_tunnels: true")
            #expect(try socket.next().payload == [0x03, 0xE9])
            #expect(try client.hasEnded())
            try await node.until(#"apus_backend_in_flight{pool="main",backend="b0"}"#, is: 0)
        }
    }

    @Test("drain_tunnels closes the tunnels that a backend had before it was renamed")
    func renamedBackend() async throws {
        let backend = try HealthCheckedBackend()
        let yaml = yaml([backend]) + "\n    drain_deadline: 300ms\n    drain_tunnels: true"
        try await serve(yaml: yaml, stopping: [backend.backend]) { node in
            try await node.untilReady()
            let socket = try node.client().webSocket("/ws")
            try await node.reload(yaml.replacing("name: b0", with: "name: first"))
            #expect(try await node.put("/v1/pools/main/backends/first", #"{"drain": true}"#).status == 200)
            #expect(try socket.next().payload == [0x03, 0xE9])
        }
    }

    @Test("drain_tunnels sends Close 1001 to the backend too", arguments: [0, 125, 126, 65_536])
    func closeFrameForBackend(length: Int) async throws {
        let last = Monitor<[UInt8]?>(nil)
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request))
            let socket = WebSocket(stream: connection.stream, isClient: false)
            try socket.send(socket.next())
            let frame = try? socket.next()
            last.update { $0 = frame?.kind == .close ? frame?.payload : [] }
        }
        let admin = #"admin: {address: "127.0.0.1:0"}"#
        try await serve(backend, pool: "drain_deadline: 0s\ndrain_tunnels: true", rest: admin) { node in
            let socket = try node.client().webSocket("/ws")
            _ = try socket.exchange(String(repeating: "a", count: length))
            #expect(try await node.put("/v1/pools/main/backends/\(backend.address)", #"{"drain": true}"#).status == 200)
            try last.wait { $0 != nil }
            #expect(last.now == [0x03, 0xE9])
            #expect(try socket.next().payload == [0x03, 0xE9])
        }
    }

    @Test("a backend that goes down loses its tunnels, also those from before a reload, and no other does")
    func backendDown() async throws {
        let backends = [try HealthCheckedBackend(), try HealthCheckedBackend()]
        try await serve(yaml: yaml(backends), stopping: backends.map(\.backend)) { node in
            try await node.untilReady()
            // Round robin gives each backend one tunnel.
            let sockets = try (0..<2).map { _ in try node.client().webSocket("/ws") }
            try await node.reload(yaml(backends, keepalive: 7))
            for socket in sockets { #expect(try socket.exchange("still there") == .text("still there")) }
            backends[0].isWell.update { $0 = false }
            try backends[0].backend.record.wait("the tunnel's end", until: Self.hasLostTunnel)
            #expect(!Self.hasLostTunnel(backends[1].backend.record.now))
            #expect(sockets.filter { (try? $0.exchange("who is left")) == .text("who is left") }.count == 1)
        }
    }

    private static func hasLostTunnel(_ record: Backend.Record) -> Bool {
        record.requests.contains { $0.message.target == "/ws" && record.ended.contains($0.connection) }
    }
}
