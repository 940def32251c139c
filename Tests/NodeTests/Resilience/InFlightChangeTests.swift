import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Reloads, drains and stalls during in-flight requests", .sockets)
struct InFlightChangeTests {
    /// A configuration with one pool, whose extra keys are given one per line.
    private func yaml(_ backends: [String], _ pool: String..., rest: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        admin: {address: "127.0.0.1:0"}
        pools:
          main:
            passive_health: off
            backends: [\(backends.joined(separator: ", "))]
        \(pool.map { "    \($0)" }.joined(separator: "\n"))
        \(rest)
        """
    }

    /// A backend limited to one connection, which responds when the latch opens.
    private func busyBackend(_ latch: ThreadLatch) throws -> (backend: Backend, entry: String) {
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok("busy"))
            }
        }
        return (backend, "{name: busy, address: \"\(backend.address)\", max_connections: 1}")
    }

    @Test("a request queued for a retry can complete after its pool shrinks")
    func smallerPool() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let latch = ThreadLatch()
        let (busy, entry) = try busyBackend(latch)
        let refusing = try Backend.refusing()
        let (queue, log) = ("queue: {timeout: 500ms}", "log: {access: \"\(directory.path)/log\"}")
        let both = yaml([entry, "{name: refusing, address: \"\(refusing.address)\"}"], queue, rest: log)
        try await serve(yaml: both, stopping: [busy, refusing]) { (node: RunningNode) async throws in
            let (first, second) = (try node.client(), try node.client())
            try first.send(Request.get())
            try busy.record.wait("the first request") { $0.requests.count == 1 }
            try second.send(Request.get())
            try await node.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            try await node.reload(yaml([entry], queue, rest: log))
            #expect(try second.response().status == 503)
            latch.open()
            #expect(try first.response().text == "busy")
        }
    }

    @Test("a request whose backend fails after a reload is retried at another backend of the new pool")
    func failureBehindReload() async throws {
        let (held, broken) = (ThreadLatch(), ThreadLatch())
        let (busy, entry) = try busyBackend(held)
        let breaking = try Backend { if try $0.request() != nil { try broken.wait() } }
        let backends = [entry, "{name: breaking, address: \"\(breaking.address)\"}"]
        let before = yaml(backends, "algorithm: least_connections")
        try await serve(yaml: before, stopping: [busy, breaking]) { (node: RunningNode) async throws in
            // One request goes to each backend.
            let clients = (try node.client(), try node.client())
            for client in [clients.0, clients.1] { try client.send(Request.get()) }
            try busy.record.wait("a request") { $0.requests.count == 1 }
            try breaking.record.wait("the other request") { $0.requests.count == 1 }
            try await node.reload(yaml(backends, "algorithm: round_robin"))
            broken.open()
            try await node.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            held.open()
            #expect(Set([try clients.0.response().text, try clients.1.response().text]) == ["busy"])
            #expect(breaking.requests.count == 1)
        }
    }

    @Test("a drain does not cancel the connect timeout")
    func drainWhileConnecting() async throws {
        // This backend never completes the TLS handshake.
        let silent = try Backend { $0.waitForEnd() }
        let entry = "{name: silent, address: \"\(silent.address)\"}"
        let yaml = yaml([entry], "protocol: h2", "tls: {verify: false}", "timeouts: {connect: 500ms}")
        try await serve(yaml: yaml, stopping: [silent]) { (node: RunningNode) async throws in
            let client = try node.client()
            try client.send(Request.get())
            try silent.record.wait("the connection") { $0.connections == 1 }
            #expect(try await node.put("/v1/pools/main/backends/silent", #"{"drain": true}"#).status == 200)
            #expect(try client.response().status == 504)
        }
    }

    @Test("a stalled response times out even while another backend is being connected")
    func stallWhileConnecting() async throws {
        let latch = ThreadLatch()
        let stalling = try Backend { connection in
            _ = try connection.request()
            try latch.wait()
            try connection.send("HTTP/1.1 200 O")
            connection.waitForEnd()
        }
        // With one unaccepted connection in the backlog, further connects hang.
        let full = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        guard listen(full, 0) == 0 else { throw WireError.system("listen", errno) }
        let port = TestSocket.port(of: full)
        let guest = try TestSocket.connect(.ip("127.0.0.1", port: port))
        defer { for descriptor in [guest, full] { close(descriptor) } }
        let backends = [
            "{name: stalling, address: \"\(stalling.address)\"}",
            // As a backup it is always tried second.
            "{name: full, address: \"127.0.0.1:\(port)\", backup: true}",
        ]
        let yaml = yaml(
            backends,
            "timeouts: {connect: 3s, response: 1s}",
            "retries: {per_try_timeout: 50ms, hedge: true}"
        )
        try await serve(yaml: yaml, stopping: [stalling]) { (node: RunningNode) async throws in
            let client = try node.client()
            try client.send(Request.get())
            try await node.until("apus_backend_retries_total{pool=\"main\",backend=\"stalling\"}", is: 1)
            latch.open()
            #expect(try client.response().status == 504)
        }
    }
}
