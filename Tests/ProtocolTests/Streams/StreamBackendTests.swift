import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("TCP load balancing", .sockets)
struct StreamBackendTests {
    private func quoted(_ backends: Backend...) -> [String] { backends.map { "\"\($0.address)\"" } }

    @Test("a backend that refuses or closes before any data is replaced by another", arguments: [true, false])
    func retry(refuses: Bool) async throws {
        let good = try Backend.lineEcho("good")
        let closed = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        defer { close(closed) }
        let ending = try Backend { _ in }
        let bad = refuses ? "127.0.0.1:\(TestSocket.port(of: closed))" : ending.address
        let yaml = streamYAML(["\"\(bad)\""] + quoted(good), pool: "passive_health: off")
        try await serve(yaml: yaml, stopping: [good, ending]) { node async throws in
            for _ in 0..<6 { #expect(try node.client().line() == "good") }
            #expect(try await node.metric("apus_backend_retries_total{pool=\"main\",backend=\"\(bad)\"}") >= 3)
        }
    }

    @Test("there is no retry once the backend has received data")
    func noRetry() async throws {
        let backends = try (0..<2).map { _ in
            try Backend { connection in
                _ = try connection.stream.read(1)
                connection.reset()
            }
        }
        try await serve(yaml: streamYAML(backends.map { "\"\($0.address)\"" }), stopping: backends) { node in
            let client = try node.client()
            try client.send("x")
            #expect(try client.isReset())
            #expect(backends.map { $0.record.now.byteCount }.sorted() == [0, 1])
        }
    }

    @Test("without a backend the client is reset")
    func noBackend() async throws {
        let closed = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        defer { close(closed) }
        try await serve(yaml: streamYAML(["\"127.0.0.1:\(TestSocket.port(of: closed))\""])) { node async throws in
            #expect(try node.client().isReset())
            #expect(try await node.metric(#"apus_errors_total{pool="main",reason="connection_refused"}"#) == 1)
        }
    }

    @Test("a connection over the limit is queued until the queue timeout")
    func queue() async throws {
        let backend = try Backend.lineEcho("a")
        let list = ["{address: \"\(backend.address)\", max_connections: 1}"]
        try await serve(yaml: streamYAML(list, pool: "queue: {timeout: 20s}"), stopping: [backend]) { node in
            let first = try node.client()
            #expect(try first.line() == "a")
            let second = try node.client()
            try second.send("early\r\n")
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            let third = try node.client()
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 2)
            third.reset()
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            first.close()
            #expect(try second.line() == "a")
            #expect(try second.line() == "a: early")
            #expect(backend.record.now.connections == 2)
        }
        let other = try Backend.lineEcho("b")
        let short = ["{address: \"\(other.address)\", max_connections: 1}"]
        try await serve(yaml: streamYAML(short, pool: "queue: {timeout: 100ms}"), stopping: [other]) { node in
            let first = try node.client()
            #expect(try first.line() == "b")
            #expect(try node.client().isReset())
            #expect(try await node.metric(#"apus_errors_total{pool="main",reason="queue_timeout"}"#) == 1)
            #expect(try first.exchangeLine("x") == "b: x")
        }
    }

    @Test("the backend with the fewest connections gets the next, for their whole life")
    func leastConnections() async throws {
        let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
        let yaml = streamYAML(backends.map { "\"\($0.address)\"" }, pool: "algorithm: least_connections")
        try await serve(yaml: yaml, stopping: backends) { node in
            var clients: [String: [Client]] = [:]
            for _ in 0..<8 {
                let client = try node.client()
                clients[try client.line() ?? "", default: []].append(client)
            }
            #expect(clients["a"]?.count == 4 && clients["b"]?.count == 4)
            for client in clients["a"] ?? [] { client.close() }
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(backends[0].address)\"}", is: 0)
            let next = try (0..<4).map { _ in try node.client() }
            for client in next { #expect(try client.line() == "a") }
        }
    }

    @Test("TCP hashing uses the client address regardless of hash_key", arguments: ["ip_hash", "maglev"])
    func byAddress(algorithm: String) async throws {
        let backends = try ["a", "b", "c"].map { try Backend.lineEcho($0) }
        let key = algorithm == "maglev" ? ", hash_key: {header: x-user}" : ""
        let yaml = streamYAML(backends.map { "\"\($0.address)\"" }, pool: "algorithm: \(algorithm)\(key)")
        try await serve(yaml: yaml, stopping: backends) { node in
            var used: Set<String> = []
            for host in 2...17 {
                let names = try (0..<3).map { _ in
                    try Client(node.endpoint, from: .ip("127.0.0.\(host)", port: 0)).line() ?? ""
                }
                #expect(Set(names).count == 1)
                used.formUnion(names)
            }
            #expect(used.count > 1)
        }
    }

    @Test("when checks find a backend down its connections are kept or closed", arguments: ["keep", "close"])
    func down(onDown: String) async throws {
        let isUp = Monitor(true)
        let backend = try Backend.lineEcho("a")
        let health = try Backend { connection in
            while try connection.request() != nil {
                try connection.send(RawResponse.status(isUp.now ? "200 Yes" : "503 No"))
            }
        }
        // Like many databases, the backend reports its health over HTTP on another port.
        let times = "interval: 20ms, timeout: 9s, unhealthy_threshold: 1"
        let check = "health_check: {port: \(health.port), path: /primary, \(times)}"
        let yaml = streamYAML(quoted(backend), pool: "\(check), on_down: \(onDown)")
        try await serve(yaml: yaml, stopping: [backend, health]) { node in
            try await node.untilReady()
            let client = try node.client()
            #expect(try client.line() == "a")
            isUp.update { $0 = false }
            if onDown == "close" {
                #expect(try client.isReset())
                try backend.record.wait("the backend's end") { $0.ended == [0] }
            } else {
                try await node.until("apus_backend_up{pool=\"main\",backend=\"\(backend.address)\"}", is: 0)
                #expect(try client.exchangeLine("still here") == "a: still here")
            }
            #expect(try node.client().isReset())
        }
    }

    @Test("a check may send a text and expect another")
    func textCheck() async throws {
        let backend = try Backend { connection in
            while let line = try connection.stream.readLine() {
                try connection.send(line == "PING" ? "+PONG\r\n" : "-ERR\r\n")
            }
        }
        let check = #"health_check: {type: tcp, send: "PING\r\n", expect: "+PONG", interval: 20ms}"#
        try await serve(yaml: streamYAML(quoted(backend), pool: check), stopping: [backend]) { node in
            try await node.untilReady()
            #expect(try node.client().exchangeLine("x") == "-ERR")
        }
    }
}
