import Glibc
import Health
import NIOCore
import TestTraits
import Testing

@testable import Backends
@testable import Balancing
@testable import EventLoops
@testable import Proxy

/// Weights, queue order and idle connections, tested with a manual clock.
@Suite(.sockets) struct DegradedBackendTests {
    private func request(_ harness: ProxyHarness, _ path: String = "/", _ headers: String = "") throws -> FakeConnection
    {
        let client = try harness.client()
        client.send("GET \(path) HTTP/1.1\r\nHost: a\r\n\(headers)\r\n")
        harness.settle()
        return client
    }

    /// Sends one request, to which the backend on a port responds with a status; nil makes the client give up.
    @discardableResult
    private func exchange(
        _ harness: ProxyHarness,
        _ headers: String = "",
        milliseconds: Int = 50,
        status: (Int) -> Int?
    ) throws -> (
        port: Int, response: String
    ) {
        let client = try request(harness, "/", headers)
        let port = try #require(harness.connector.pendingConnects.first?.port)
        let backend = try #require(try harness.accept())
        harness.advanceTime(.milliseconds(milliseconds), step: .milliseconds(50))
        if let status = status(port) {
            backend.send("HTTP/1.1 \(status) X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        }
        harness.settle()
        client.close()
        harness.settle()
        return (port, client.takeText())
    }

    /// Returns how many of 30 requests go to the first backend, after 30 others.
    private func share(_ harness: ProxyHarness, status: (Int) -> Int?) throws -> Int {
        try (0..<60).map { _ in try exchange(harness, status: status).port }.suffix(30).count { $0 == 1 }
    }

    @Test(arguments: [500, nil]) func a_failing_or_hanging_backend_is_avoided_until_it_recovers(status: Int?) throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        #expect(try share(harness) { $0 == 1 ? status : 200 } <= 3)
        try harness.reload(", keepalive: 7")
        #expect(harness.pool.snapshot.selectionTable.isTiered)
        harness.advanceTime(.seconds(60), step: .milliseconds(100))
        #expect(try share(harness) { _ in 200 } == 10)
    }

    @Test(arguments: [("", [500, 500, 500]), ("", [404, 200, 200]), (", passive_health: off", [500, 200, 200])])
    func the_rotation_stays_exact(keys: String, statuses: [Int]) throws {
        let harness = try ProxyHarness(keys)
        defer { harness.end() }
        #expect(try share(harness) { statuses[$0 - 1] } == 10)
    }

    @Test(arguments: [
        (500, "", 400, false), (500, "", 2_000, true), (503, ", passive_health: {window: 1ms}", 2_000, true),
        (503, ", passive_health: {window: 1ms, base_ejection: 2m}", 2_000, false),
    ])
    func a_failing_backend_returns_only_when_the_others_are_a_second_slower(
        status: Int,
        keys: String,
        time: Int,
        returns: Bool
    ) throws {
        let harness = try ProxyHarness(keys)
        defer { harness.end() }
        _ = try share(harness) { _ in 200 }
        #expect(try share(harness) { $0 == 1 ? status : 200 } <= 3)
        let ports = try (0..<24).map { _ in try exchange(harness, milliseconds: time) { $0 == 1 ? status : 200 }.port }
        #expect((ports.suffix(9).count { $0 == 1 } >= 2) == returns, "\(ports)")
    }

    /// Sends a request that the first backend never responds to, and returns the port of its first attempt.
    private func hedgedExchange(_ harness: ProxyHarness, path: String, status: Int) throws -> Int {
        _ = try request(harness, path)
        let port = try #require(harness.connector.pendingConnects.first?.port)
        var backend = try #require(try harness.accept())
        harness.advanceTime(.milliseconds(port == 1 ? 150 : 50), step: .milliseconds(50))
        if port == 1 { backend = try #require(try harness.accept()) }
        backend.send("HTTP/1.1 \(port == 1 ? status : 200) X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        harness.settle()
        return port
    }

    private static let hedging = ", retries: {per_try_timeout: 100ms, hedge: true, budget: 100%}"

    @Test(
        arguments: [", passive_health: {max_ejected_percent: 0}", ", algorithm: maglev, hash_key: path"],
        [200, 404]
    )
    func a_backend_is_avoided_if_hedges_serve_its_requests(keys: String, status: Int) throws {
        let harness = try ProxyHarness(Self.hedging + keys)
        defer { harness.end() }
        let ports = try (0..<60).map { try hedgedExchange(harness, path: "/\($0)", status: status) }
        #expect((ports.suffix(30).count { $0 == 1 } <= 3) == (status == 200), "\(ports)")
    }

    @Test func a_sick_backends_error_wins_no_hedged_race() throws {
        let harness = try ProxyHarness(Self.hedging)
        defer { harness.end() }
        harness.drain([1])
        _ = try share(harness) { $0 == 1 ? 500 : 200 }
        // The sick backend's turns are evenly spaced, so the request after one goes to the healthy backend.
        _ = try (0..<60).first { _ in try exchange(harness) { $0 == 1 ? 500 : 200 }.port == 1 }
        let client = try request(harness)
        let healthy = try #require(try harness.accept(port: 3))
        harness.advanceTime(.milliseconds(150))
        let sick = try #require(try harness.accept(port: 1))
        for (backend, status) in [(sick, 500), (healthy, 200)] {
            backend.send("HTTP/1.1 \(status) X\r\nContent-Length: 0\r\n\r\n")
            harness.settle()
        }
        #expect(client.takeText().hasPrefix("HTTP/1.1 200"))
    }

    @Test func an_ejected_backend_gets_the_last_retry_but_no_hedge() throws {
        let harness = try ProxyHarness(Self.hedging + ", passive_health: {base_ejection: 1m, max_ejected_percent: 70}")
        defer { harness.end() }
        for backend in harness.supervisor().backendList.backends.prefix(2) {
            harness.supervisor().failureThresholdReached(backend: backend, lastFailure: .status(502))
        }
        harness.settle()
        _ = try request(harness)
        _ = try #require(try harness.accept(port: 3))
        harness.advanceTime(.milliseconds(200))
        #expect(harness.connector.pendingConnects.isEmpty)
        _ = try request(harness)
        harness.refuse()
        #expect(try #require(harness.connector.pendingConnects.first?.port) < 3)
    }

    @Test func a_brief_fault_moves_no_sessions_to_busy_backends() throws {
        let harness = try ProxyHarness(", sticky: {cookie: {name: s}}, passive_health: {window: 1ms}")
        defer { harness.end() }
        let first = try exchange(harness) { _ in 200 }
        let cookie = try #require(first.response.split { $0 == " " || $0 == ";" }.first { $0.hasPrefix("s=") })
        for _ in 0..<3 {
            _ = try request(harness)
            _ = try #require(try harness.accept())
        }
        let ports = try (0..<18).map { _ in
            try exchange(harness, "Cookie: \(cookie)\r\n", milliseconds: 400) { $0 == first.port ? 503 : 200 }.port
        }
        #expect(ports.count { $0 == first.port } == 15)
    }

    @Test(arguments: [("a", 0), ("ab", 1)])
    func a_backend_may_close_a_stalled_upload(body: String, failures: Int) throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        harness.advanceTime(.milliseconds(10))
        try harness.client().send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n\(body)")
        harness.settle()
        let backend = try #require(try harness.accept())
        harness.advanceTime(.seconds(1))
        backend.close()
        harness.settle()
        #expect(harness.pool.backends.reduce(0) { $0 + $1.shared.failureStreak.count } == failures)
    }

    @Test func a_sticky_session_cannot_lower_the_weight_of_its_backend() throws {
        let harness = try ProxyHarness(", sticky: {cookie: {name: s}}")
        defer { harness.end() }
        let first = try exchange(harness) { _ in 200 }
        let cookie = try #require(first.response.split { $0 == " " || $0 == ";" }.first { $0.hasPrefix("s=") })
        for _ in 0..<30 {
            try exchange(harness) { _ in 200 }
            #expect(try exchange(harness, "Cookie: \(cookie)\r\n") { _ in 500 }.port == first.port)
        }
        #expect(!harness.pool.snapshot.selectionTable.isTiered)
    }

    @Test(arguments: [
        ("adaptive", 20, 1, "/new"), ("adaptive", 2, 1, "/old"), ("adaptive", 20, 6, "/old"),
        ("arrival", 20, 1, "/old"),
    ])
    func the_newest_request_goes_first_only_after_proof(order: String, leaving: Int, seconds: Int, next: String) throws
    {
        let harness = try ProxyHarness(
            ", algorithm: ip_hash, max_connections: 1, queue: {order: \(order), timeout: 20s}"
        )
        defer { harness.end() }
        _ = try request(harness)
        let backend = try #require(try harness.accept())
        _ = try request(harness, "/old")
        let impatient = try (0..<leaving).map { _ in try request(harness) }
        harness.advanceTime(.milliseconds(400))
        _ = try request(harness, "/new")
        for client in impatient { client.finish() }
        harness.advanceTime(.seconds(seconds))
        _ = backend.takeText()
        backend.send("HTTP/1.1 204 No Content\r\n\r\n")
        harness.settle()
        #expect(backend.takeText().hasPrefix("GET \(next) "))
    }

    @Test(arguments: [
        ("timeout=5", 4_000), ("max=100, Timeout = 2", 1_000), ("timeout=1.5", 500), ("timeout=x", 9_000),
        ("timeout=4000000000", 9_000),
    ])
    func an_idle_connection_closes_before_the_announced_timeout(header: String, milliseconds: Int) throws {
        let harness = try ProxyHarness(", timeouts: {keepalive: 9s}")
        defer { harness.end() }
        _ = try request(harness)
        let backend = try #require(try harness.accept())
        backend.send("HTTP/1.1 204 No Content\r\nKeep-Alive: \(header)\r\n\r\n")
        harness.advanceTime(.milliseconds(milliseconds - 50))
        #expect(!backend.isClosed)
        harness.advanceTime(.milliseconds(100))
        #expect(backend.isClosed && harness.worker.idleBudget.idleCount == 0)
    }

    @Test func idle_connections_are_bounded_and_close_in_a_shortage() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        harness.worker.idleBudget = IdleBudget(sharing: NonBlockingSemaphore(limit: 2), loops: 1)
        let backends = try (0..<3).map { _ in
            _ = try request(harness)
            return try #require(try harness.accept())
        }
        for backend in backends { backend.send("HTTP/1.1 204 No Content\r\n\r\n") }
        harness.settle()
        #expect(backends.count { $0.isClosed } == 1)
        let error = IOError(errnoCode: EMFILE, reason: "socket")
        harness.worker.relieveShortage(after: error, at: harness.pool.backends[0], now: harness.worker.now)
        harness.settle()
        #expect(backends.count { $0.isClosed } == 3)
    }
}
