import ApusConfiguration
import FoundationEssentials
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// The effect of reloads, drains and shutdown on long-lived connections.
@Suite("TCP stream lifecycle", .sockets)
struct StreamLifecycleTests {
    private func quoted(_ backend: Backend) -> [String] { ["\"\(backend.address)\""] }

    @Test("connections survive reloads and count toward the new pool's limits")
    func reload() async throws {
        let backend = try Backend.lineEcho("a")
        let list = ["{address: \"\(backend.address)\", max_connections: 1}"]
        try await serve(yaml: streamYAML(list), stopping: [backend]) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            try await node.reload(streamYAML(list, pool: "queue: {timeout: 20s}, keepalive: 7"))
            #expect(try client.exchangeLine("x") == "a: x")
            #expect(try await node.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":1}"#))
            let second = try node.client()
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            client.close()
            #expect(try second.line() == "a")
        }
    }

    @Test("connections survive their listener's removal or change of protocol")
    func listeners() async throws {
        let backend = try Backend.lineEcho("a")
        let web = try Backend.responding()
        let http = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: ["\(web.address)"]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: streamYAML(quoted(backend)), stopping: [backend, web]) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            try await node.reload(http)
            #expect(try node.get().status == 200)
            #expect(try client.exchangeLine("x") == "a: x")
            let other = http.replacing("web:", with: "other:")
            try await node.reload(other)
            #expect(try Client(node.endpoint("other")).get().status == 200)
            #expect(try client.exchangeLine("y") == "a: y")
            try await node.reload(streamYAML(quoted(backend)))
            #expect(try node.client().line() == "a")
        }
    }

    @Test("a drained backend keeps its connections, until the pool's deadline where it has one")
    func drainedBackend() async throws {
        for deadline in [nil, "100ms"] {
            let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
            let list = backends.enumerated().map { "{name: b\($0), address: \"\($1.address)\"}" }
            let yaml = streamYAML(list, pool: deadline.map { "drain_deadline: \($0)" } ?? "")
            try await serve(yaml: yaml, stopping: backends) { node in
                var client = try node.client()
                while try client.line() != "a" { client = try node.client() }
                #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
                if deadline == nil {
                    for _ in 0..<4 { #expect(try node.client().line() == "b") }
                    #expect(try client.exchangeLine("x") == "a: x")
                } else {
                    #expect(try client.isReset())
                }
            }
        }
    }

    @Test("shutdown waits for open connections")
    func nodeWaits() async throws {
        let backend = try Backend.lineEcho("a")
        // A dedicated address, so that no other test takes the port of the closed listener.
        let host = unusedLoopbackAddress()
        let stream = streamYAML(quoted(backend)).replacing("127.0.0.1", with: host, maxReplacements: 1)
        let yaml = stream + "\ndrain: {notice: 0s, deadline: 1h}"
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            await node.beginShutdown()
            while (try? node.client().line()) != nil { await Task.yield() }
            #expect(try client.exchangeLine("x") == "a: x")
            client.close()
            try node.untilEnded()
        }
    }

    @Test("connections are closed at the node's drain deadline")
    func nodeDeadline() async throws {
        let backend = try Backend.lineEcho("a")
        let yaml = streamYAML(quoted(backend)) + "\ndrain: {notice: 0s, deadline: 300ms}"
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            await node.beginShutdown()
            #expect(try client.isReset())
            try node.untilEnded()
            try backend.record.wait("the backend's end") { $0.ended == [0] }
        }
    }

    @Test("connections and bytes are counted by listener, pool and backend")
    func metrics() async throws {
        let backend = try Backend.lineEcho("a")
        try await serve(yaml: streamYAML(quoted(backend)), stopping: [backend]) { node in
            let labels = "{listener=\"web\",pool=\"main\",backend=\"\(backend.address)\"}"
            let clients = try (0..<3).map { _ in try node.client() }
            for client in clients { #expect(try client.line() == "a") }
            #expect(try clients[0].exchangeLine("12345678") == "a: 12345678")
            clients[2].close()
            try await node.until("apus_stream_connections\(labels)", is: 2)
            #expect(try await node.metric("apus_stream_begun_total\(labels)") == 3)
            #expect(try await node.metric("apus_stream_received_bytes_total\(labels)") == 10)
            #expect(try await node.metric("apus_stream_sent_bytes_total\(labels)") == 3 * 3 + 13)
            #expect(try await node.metric(#"apus_listener_connections{listener="web"}"#) == 2)
            #expect(try await node.metric("apus_in_flight") == 2)
            #expect(try await node.admin("/v1/pools").text.contains(#""requests":3"#))
        }
    }

    /// The documented fields of a line of the access log.
    private struct Line: Decodable {
        var time: String
        var listener: String
        var client: String
        var `protocol`: String
        var server_name: String?
        var pool: String?
        var backend: String?
        var reason: String?
        var retries: Int
        var bytes_in: Int
        var bytes_out: Int
        var connected_ms: Double?
        var total_ms: Double
    }

    @Test("each connection has its line in the access log")
    func log() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.lineEcho("a")
        let log = "\nlog: {access: \"\(directory.path)/access.log\"}"
        let lines = try await serve(yaml: streamYAML(quoted(backend)) + log, stopping: [backend]) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            #expect(try client.exchangeLine("x") == "a: x")
            client.finish()
            #expect(try client.line() == nil)
            let other = try node.client()
            #expect(try other.line() == "a")
            other.reset()
            try backend.record.wait("both ends") { $0.ended.count == 2 }
            await node.beginShutdown()
            try node.untilEnded()
            let text = try directory.text(of: "access.log")
            return try text.split(separator: "\n").map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
        }
        #expect(lines.map(\.reason) == [nil, "client_gone"])
        #expect(lines.map(\.bytes_in) == [3, 0] && lines.map(\.bytes_out) == [9, 3])
        let line = try #require(lines.first)
        #expect(line.listener == "web" && line.client == "127.0.0.1" && line.protocol == "tcp" && line.pool == "main")
        #expect(line.backend == backend.address && line.retries == 0 && line.connected_ms != nil)
    }
}
