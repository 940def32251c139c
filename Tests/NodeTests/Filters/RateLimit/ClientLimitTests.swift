import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Per-client concurrency limits", .sockets)
struct ClientLimitTests {
    private static let admin = "admin: {address: \"127.0.0.1:0\"}"
    private static func refused(_ reason: String) -> String {
        #"apus_listener_errors_total{listener="web",reason="\#(reason)"}"#
    }

    /// A backend that holds responses to `/slow` until released.
    private static func slow(until isOver: Monitor<Bool>) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/slow" { try isOver.wait("the end of slow requests") { $0 } }
                try connection.send(RawResponse.ok())
            }
        }
    }

    /// Whether the client receives the backend's greeting.
    ///
    /// A reset may arrive before the client's connect returns.
    private static func isAdmitted(_ client: @autoclosure () throws -> Client) throws -> Bool {
        do {
            return try client().line() != nil
        } catch WireError.reset, WireError.system(_, ECONNRESET) {
            return false
        }
    }

    /// Whether the node admits exactly one more connection from the client.
    private static func hasOneSlot(_ node: RunningNode) throws -> Bool {
        let last: Client
        do {
            last = try node.client()
        } catch WireError.system(_, ECONNRESET) {
            return false
        }
        defer { last.close() }
        return try isAdmitted(last) && !isAdmitted(node.client())
    }

    @Test("concurrent requests over the limit get 429", arguments: [false, true])
    func requests(isRoutes: Bool) async throws {
        let isOver = Monitor(false)
        let backend = try Self.slow(until: isOver)
        let limit = "client_limit: {connections: 2}"
        let route = isRoutes ? "{\(limit), pool: main}" : "{pool: main}"
        let listener = isRoutes ? "" : limit
        try await serve(routes: [route], pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let clients = try (0..<4).map { _ in try node.client() }
            // Connections without a request do not count.
            for client in clients { #expect(try client.get().status == 200) }
            for client in clients[..<2] { try client.send(Request.get("/slow")) }
            try backend.record.wait("two slow requests") { $0.targets.count { $0 == "/slow" } == 2 }
            let response = try clients[2].get()
            LocalResponseStatusTests.expect(response, 429, "http_request_denied")
            #expect(response["retry-after"] == "1")
            #expect(try Client(node.endpoint, from: .ip("127.0.0.9", port: 0)).get().status == 200)
            isOver.update { $0 = true }
            for client in clients[..<2] { #expect(try client.response().status == 200) }
            #expect(try clients[2].get().status == 200)
        }
    }

    @Test("connections over the limit are reset, exempt clients are unlimited, and a reload keeps the count")
    func connections() async throws {
        let backend = try Backend.lineEcho("a")
        func yaml(_ limit: Int) -> String {
            let listener = "client_limit: {connections: \(limit), except: 127.0.0.8}"
            return streamYAML(["\"\(backend.address)\""], listener: listener)
        }
        try await serve(yaml: yaml(2), stopping: [backend]) { (node: RunningNode) async throws in
            let clients = try (0..<2).map { _ in try node.client() }
            for client in clients { #expect(try Self.isAdmitted(client)) }
            #expect(try !Self.isAdmitted(node.client()))
            #expect(try await node.metric(Self.refused("client_limit")) == 1)
            for _ in 0..<3 { #expect(try Self.isAdmitted(Client(node.endpoint, from: .ip("127.0.0.8", port: 0)))) }
            try await node.reload(yaml(3))
            let third = try node.client()
            #expect(try Self.isAdmitted(third))
            #expect(try !Self.isAdmitted(node.client()))
            clients[0].close()
            clients[1].close()
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 1)
            #expect(try Self.isAdmitted(node.client()))
            #expect(backend.record.now.connections == 7)
            third.close()
        }
    }

    @Test("clients behind a load balancer are limited by their PROXY address, and the balancer is not")
    func behindLoadBalancer() async throws {
        let backend = try Backend.lineEcho("a")
        let limits =
            "accept_proxy: 127.0.0.1, client_limit: {connections: 1}, rate_limit: {connections: 2, per: 1h, key: client_ip}"
        let yaml = streamYAML(["\"\(backend.address)\""], listener: limits)
        try await serve(yaml: yaml, stopping: [backend]) { (node: RunningNode) async throws in
            var clients: [Client] = []
            func isAdmitted(_ header: String) throws -> Bool {
                let client = try node.client()
                clients.append(client)
                try client.send("PROXY \(header)\r\n")
                return try Self.isAdmitted(client)
            }
            func from(_ host: Int) -> String { "TCP4 203.0.113.\(host) 198.51.100.2 4711 80" }
            #expect(try isAdmitted(from(1)) && isAdmitted(from(2)))
            #expect(try !isAdmitted(from(1)) && !isAdmitted(from(1)))
            for _ in 0..<3 { #expect(try isAdmitted("UNKNOWN")) }
            #expect(try await node.metric(Self.refused("client_limit")) == 1)
            #expect(try await node.metric(Self.refused("rate_limited")) == 1)
        }
    }

    @Test("datagrams of UDP sessions over the limits are dropped")
    func sessions() async throws {
        let backend = try DatagramBackend.echoing("one")
        let limits = "client_limit: {sessions: 2}, rate_limit: {sessions: 4, per: 1h}"
        func lost(_ reason: String) -> String {
            #"apus_udp_datagrams_lost_total{listener="dns",reason="\#(reason)"}"#
        }
        try await serveDatagrams(backend, listener: limits) { node in
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            for client in clients { #expect(try client.exchange("a") == "one:a") }
            try node.datagramClient().send("b")
            try await node.until(lost("client_limit"), is: 1)
            let other = try DatagramSocket(to: node.endpoint("dns"), from: .ip("127.0.0.9", port: 0))
            #expect(try other.exchange("c") == "one:c")
            // The shared hourly session limit is now used up.
            try DatagramSocket(to: node.endpoint("dns"), from: .ip("127.0.0.8", port: 0)).send("d")
            try await node.until(lost("rate_limited"), is: 1)
            for client in clients { #expect(try client.exchange("a") == "one:a") }
            #expect(!backend.requests.now.contains { $0.text == "b" || $0.text == "d" })
        }
    }

    @Test("the nodes of a cluster count a client's connections together")
    func cluster() async throws {
        let backend = try Backend.lineEcho("a")
        let pools = "pools: {main: {backends: [\"\(backend.address)\"]}}"
        let listener = "protocol: tcp, client_limit: {connections: 4}"
        try await withCluster(pools: pools, listener: listener, stopping: [backend]) { cluster in
            let (one, two) = (try await cluster.start("one"), try await cluster.start("two"))
            for node in [one, two] { try await node.untilAlive("one", "two") }
            let clients = try (0..<3).map { _ in try one.client() }
            for client in clients { #expect(try Self.isAdmitted(client)) }
            // One slot is left, which the second node learns through gossip.
            while try !Self.hasOneSlot(two) {}
            for client in clients { client.close() }
            try await one.until("apus_listener_connections{listener=\"web\"}", is: 0)
            #expect(try Self.isAdmitted(one.client()))
        }
    }
}
