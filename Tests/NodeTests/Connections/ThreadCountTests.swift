import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct ThreadCountTests {
    private func yaml(threads: Int, _ pool: String) -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", pool: main}}
        node: {name: test-node, threads: \(threads), state_directory: /nonexistent}
        pools: {main: {\(pool)}}
        """
    }

    @Test func the_same_traffic_has_the_same_outcome_with_1_and_32_threads() async throws {
        var outcomes: [[Int]] = []
        for threads in [1, 32] {
            let backends = try [RawResponse.status("500 Broken"), RawResponse.ok(), RawResponse.ok()].map {
                try Backend.responding($0)
            }
            defer { for backend in backends { backend.stop() } }
            let pool = "passive_health: off, retries: {on: [500]}, backends: \(backends.map(\.address))"
            outcomes.append(
                try await serve(yaml: yaml(threads: threads, pool)) { node in
                    let clients = try (0..<32).map { _ in try node.client() }
                    return try (Array(repeating: clients[0], count: 40) + clients + clients + clients).map {
                        try $0.exchange(Request.get()).status
                    }
                }
            )
            // A request can arrive just before the connection of the previous one is idle, and then opens another.
            #expect(backends.reduce(0) { $0 + $1.record.now.connections } <= 30)
        }
        #expect(outcomes[0] == outcomes[1] && Set(outcomes[1]) == [200])
    }

    @Test func connections_move_between_busy_threads_without_mixing_responses() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.status("\(request.target.dropFirst()) OK"))
            }
        }
        defer { backend.stop() }
        try await serve(
            yaml:
                yaml(
                    threads: 8,
                    "queue: {timeout: 60s}, backends: [{address: '\(backend.address)', max_connections: 3}]"
                )
        ) { node in
            let clients = try (0..<16).map { _ in try node.client() }
            for _ in 0..<50 {
                for (index, client) in clients.enumerated() { try client.send(Request.get("/\(210 + index)")) }
                #expect(try clients.map { try $0.response().status } == Array(210..<226))
            }
            try backend.record.wait { $0.connections - $0.ended.count <= 3 }
            #expect(backend.record.now.connections < 80)
        }
    }

    @Test func requests_and_health_checks_use_the_source_addresses() async throws {
        let sources = Monitor([String: Set<UInt32>]())
        let backend = try Backend { connection in
            var (peer, size) = (sockaddr(), socklen_t(MemoryLayout<sockaddr>.size))
            getpeername(connection.stream.descriptor, &peer, &size)
            let host = unsafeBitCast(peer, to: sockaddr_in.self).sin_addr.s_addr.bigEndian & 0xFF
            guard let request = try connection.request() else { return }
            sources.update { _ = $0[request.target, default: []].insert(host) }
            try connection.send(RawResponse.ok())
        }
        defer { backend.stop() }
        let pool =
            "source_addresses: [127.0.0.7, 127.0.0.8], keepalive: 0, health_check: {path: /up, interval: 1h, timeout: 60s}, backends: ['\(backend.address)']"
        try await serve(yaml: yaml(threads: 1, pool)) { node in
            try await node.untilReady()
            for _ in 0..<4 { #expect(try node.get().status == 200) }
            #expect(sources.now["/"] == [7, 8] && sources.now["/up"]?.isSubset(of: [7, 8]) == true)
        }
    }

    @Test func threads_share_an_http2_connection_at_the_limit() async throws {
        let backend = try Backend.http2 { peer, _ in
            while let stream = try peer.nextRequest() { try peer.begin([":status": "204"], stream: stream) }
        }
        let pool = "protocol: h2, backends: [{address: '\(backend.address)', max_connections: 1}]"
        try await serve(yaml: yaml(threads: 8, pool), stopping: [backend]) { node in
            let clients = try (0..<16).map { _ in try node.client() }
            for client in clients + clients { #expect(try client.exchange(Request.get()).status == 204) }
            #expect(backend.record.now.connections == 1)
        }
    }
}
