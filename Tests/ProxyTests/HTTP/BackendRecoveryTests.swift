import NIOConcurrencyHelpers
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// Requests for which all backends are down or refuse connections, such as while the only one restarts.
@Suite("Requests that wait for a backend to recover", .sockets, DedicatedThreadsTrait.cpuBound)
struct BackendRecoveryTests {
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// A pool with one backend.
    private static func configuration(_ keys: String = "") throws -> Configuration {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["192.0.2.9:1"]\(keys)}}
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    /// Runs a script against that pool, and checks that nothing leaks.
    private func runScript(_ keys: String = "", _ script: (ProxyHarness) throws -> Void) throws {
        let harness = try ProxyHarness(Self.configuration(keys))
        try script(harness)
        harness.end()
        #expect(
            harness.inFlight == [0] && harness.worker.inFlightCount == 0
                && harness.worker.requestBufferUsage.bufferedBytes == 0
        )
        #expect(harness.pool.shared.outageTracker.waitingRequestCount == 0)
    }

    private func sendRequest(_ harness: ProxyHarness, _ method: String = "GET", body: String = "") throws
        -> FakeConnection
    {
        let client = try harness.client()
        let length = method == "GET" ? "" : "Content-Length: \(body.utf8.count)\r\n"
        client.send("\(method) / HTTP/1.1\r\nHost: a\r\n\(length)\r\n\(body)")
        harness.settle()
        return client
    }

    /// Refuses all connections for a time; returns how many there were.
    @discardableResult
    private func refuse(_ harness: ProxyHarness, for time: Duration) -> Int {
        var (count, passed) = (0, Duration.zero)
        while passed < time {
            while !harness.connector.pendingConnects.isEmpty {
                harness.refuse()
                count += 1
            }
            harness.advanceTime(.milliseconds(10))
            passed += .milliseconds(10)
        }
        return count
    }

    /// Accepts all connections and responds to all requests.
    private func serve(_ harness: ProxyHarness) throws -> [String] {
        var (requests, backends): ([String], [FakeConnection]) = ([], [])
        for _ in 0..<50 {
            while let backend = try harness.accept() { backends.append(backend) }
            for backend in backends where !backend.text.isEmpty {
                requests.append(backend.takeText())
                backend.send(Self.ok)
            }
            harness.advanceTime(.milliseconds(10))
        }
        return requests
    }

    @Test("all requests succeed once the only backend recovers, with few connection attempts until then")
    func restart() throws {
        try self.runScript { harness in
            let clients = try (0..<20).map { try self.sendRequest(harness, $0 % 2 == 0 ? "GET" : "POST", body: "") }
            let count = self.refuse(harness, for: .milliseconds(1_500))
            #expect(20...40 ~= count)
            #expect(
                clients.allSatisfy { $0.text.isEmpty } && harness.pool.shared.outageTracker.waitingRequestCount >= 19
            )
            _ = try self.serve(harness)
            #expect(clients.allSatisfy { $0.takeText().hasPrefix("HTTP/1.1 200 ") })
        }
    }

    @Test("no queued request is lost while the only backend restarts")
    func queue() throws {
        try self.runScript(", max_connections: 1") { harness in
            let clients = try (0..<4).map { _ in try self.sendRequest(harness) }
            self.refuse(harness, for: .milliseconds(500))
            #expect(clients.allSatisfy { $0.text.isEmpty })
            _ = try self.serve(harness)
            #expect(clients.allSatisfy { $0.takeText().hasPrefix("HTTP/1.1 200 ") })
        }
    }

    @Test("a waiting request's body arrives intact")
    func body() throws {
        try self.runScript { harness in
            let client = try self.sendRequest(harness, "POST", body: "0123456789")
            self.refuse(harness, for: .seconds(1))
            #expect(try self.serve(harness).map { $0.hasSuffix("\r\n\r\n0123456789") } == [true])
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test(
        "the request fails after 3 s or the configured wait",
        arguments: [("", 3), (", retries: {wait: 1s}", 1)]
    )
    func timeout(keys: String, seconds: Int) throws {
        try self.runScript(keys) { harness in
            let client = try self.sendRequest(harness)
            self.refuse(harness, for: .seconds(seconds) - .milliseconds(100))
            #expect(client.text.isEmpty)
            self.refuse(harness, for: .milliseconds(200))
            #expect(client.takeText().contains("error=connection_refused"))
        }
    }

    @Test(
        "the request fails immediately if waiting is disabled",
        arguments: [
            "retries: off", "retries: {attempts: 1}", "retries: {on: [503]}", "retries: {wait: 0s}",
            "queue: {limit: 0}",
        ]
    )
    func off(keys: String) throws {
        try self.runScript(", \(keys)") { harness in
            let client = try self.sendRequest(harness)
            harness.refuse()
            #expect(client.takeText().hasPrefix("HTTP/1.1 502 ") && harness.connector.pendingConnects.isEmpty)
        }
    }

    @Test("requests fail immediately after 10 s of outage, and wait again in the next outage")
    func longOutage() throws {
        try self.runScript { harness in
            _ = try self.sendRequest(harness)
            self.refuse(harness, for: .milliseconds(10_100))
            let late = try self.sendRequest(harness)
            harness.refuse()
            #expect(late.takeText().hasPrefix("HTTP/1.1 502 "))
            let served = try self.sendRequest(harness)
            _ = try self.serve(harness)
            #expect(served.takeText().hasPrefix("HTTP/1.1 200 "))
            for wire in harness.pool.backends[0].idleConnections { wire.close() }
            harness.settle()
            let next = try self.sendRequest(harness)
            harness.refuse()
            #expect(next.text.isEmpty)
            _ = try self.serve(harness)
            #expect(next.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test("a drained pool holds new requests for as long as its explicit wait")
    func pause() throws {
        try self.runScript(", retries: {wait: 30s}") { harness in
            harness.drain([0])
            harness.advanceTime(.seconds(20))
            let held = try self.sendRequest(harness)
            harness.advanceTime(.seconds(11))
            #expect(try self.sendRequest(harness).takeText().hasPrefix("HTTP/1.1 503 "))
            harness.drain([])
            _ = try self.serve(harness)
            #expect(held.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test("a paused request is not sent after its client has left")
    func departedClient() throws {
        try self.runScript(", retries: {wait: 30s}") { harness in
            harness.drain([0])
            let clients = try (0..<20).map { _ in try self.sendRequest(harness, "POST", body: "order") }
            for client in clients.dropLast() { client.finish() }
            harness.drain([])
            #expect(try self.serve(harness).count == 1)
            #expect(clients[19].takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test("a request that reached a backend is not resent to it", arguments: ["GET", "POST"])
    func sent(method: String) throws {
        try self.runScript { harness in
            let client = try self.sendRequest(harness, method)
            let backend = try #require(try harness.accept())
            #expect(backend.takeText().hasPrefix(method))
            backend.close()
            harness.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 502 ") && harness.connector.pendingConnects.isEmpty)
        }
    }

    @Test("a request waiting on an empty pool goes to the first backend added")
    func noneListed() throws {
        try self.runScript { harness in
            let supervisor = harness.server.state.withLockedValue { $0.supervisors[0] }
            let backends = supervisor.backends.map(\.configuration)
            supervisor.replaceBackends(with: []) { _ in nil }
            harness.settle()
            let client = try self.sendRequest(harness)
            harness.advanceTime(.seconds(2))
            #expect(client.text.isEmpty && harness.connector.pendingConnects.isEmpty)
            supervisor.replaceBackends(with: backends) { _ in nil }
            harness.settle()
            #expect(harness.connector.pendingConnects.count == 1)
            _ = try self.serve(harness)
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test("a waiting request moves to the reloaded pool")
    func reload() throws {
        try self.runScript { harness in
            let client = try self.sendRequest(harness)
            harness.refuse()
            try harness.reload(Self.configuration(", keepalive: 5"))
            _ = try self.serve(harness)
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test("a request stops waiting when its client disconnects", arguments: [false, true])
    func gone(isHalfClosed: Bool) throws {
        try self.runScript { harness in
            let client = try self.sendRequest(harness)
            harness.refuse()
            if isHalfClosed { client.finish() } else { client.close() }
            harness.settle()
            #expect(
                harness.pool.shared.outageTracker.waitingRequestCount == 0
                    && client.text.hasPrefix("HTTP/1.1 502 ") == isHalfClosed
            )
        }
    }

    @Test("a queued retry returns to the backend that refused it once that backend serves another request")
    func queuedRetryUsesRecoveredBackend() throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: [{address: "192.0.2.9:1", max_connections: 1}, {address: "192.0.2.9:2", max_connections: 1}]}}
            """
        let harness = try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { harness.end() }
        for _ in 0..<2 { _ = try self.sendRequest(harness) }
        try harness.accept(port: 1)
        harness.refuse()
        harness.advanceTime(.milliseconds(100))
        #expect(harness.pool.shared.queuedRequestCount == 1 && harness.connector.pendingConnects.isEmpty)
        _ = try self.sendRequest(harness)
        let recovered = try #require(try harness.accept(port: 2))
        recovered.send(Self.ok)
        harness.settle()
        #expect(harness.pool.shared.queuedRequestCount == 0 && harness.inFlight == [1, 1])
    }
}
