import Glibc
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import EventLoops
@testable import Health
@testable import Proxy

/// Which backend an attempt gets after a reload, and what each kind of caller waits for.
@Suite(.sockets) struct AdmissionTests {
    private static let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"

    @discardableResult
    private func send(_ text: String, to harness: ProxyHarness) throws -> FakeConnection {
        let client = try harness.client()
        client.send(text)
        harness.settle()
        return client
    }

    private func ports(_ harness: ProxyHarness) -> [Int] { harness.connector.pendingConnects.map(\.port) }

    @Test(arguments: ["refused", "tcp", "status", "timeout", "hedge"], [1, 2])
    func a_retry_after_a_reload_avoids_tried_and_drained_backends(trigger: String, drained: Int) throws {
        let keys = ", retries: {on: [503, connect_failure], per_try_timeout: 1s, hedge: \(trigger == "hedge")}"
        let harness = try trigger == "tcp" ? ProxyHarness(listener: ", protocol: tcp") : ProxyHarness(keys)
        defer { harness.end() }
        harness.drain([1, 2])
        try send(Self.get, to: harness)
        harness.drain([])
        try harness.reload(", timeouts: {connect: 4s}")
        harness.drain([drained])
        switch trigger {
        case "refused", "tcp": harness.refuse()
        case "status": try harness.accept()?.send("HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n")
        default: try harness.accept()
        }
        harness.advanceTime(.milliseconds(1_100))
        #expect(ports(harness) == [drained == 1 ? 3 : 2])
    }

    @Test func the_attempt_from_before_a_reload_can_win_against_its_hedge() throws {
        let keys = ", retries: {per_try_timeout: 1s, hedge: true}, max_connections: 2"
        let harness = try ProxyHarness(keys)
        defer { harness.end() }
        let client = try send(Self.get, to: harness)
        let first = try #require(try harness.accept())
        try harness.reload(keys + ", keepalive: 7")
        harness.advanceTime(.milliseconds(1_100))
        let hedge = try #require(try harness.accept())
        first.send(Self.ok)
        harness.settle()
        #expect(client.text.hasPrefix("HTTP/1.1 200 ") && hedge.isClosed)
        #expect(harness.inFlight == [0, 0, 0] && harness.pool.shared.requestSlots?.count == 0)
    }

    @Test(arguments: [(0, 1), (600, 3)])
    func a_buffered_upload_keeps_its_sticky_backend_until_the_drain_deadline(seconds: Int, port: Int) throws {
        let keys = ", sticky: {cookie: {name: s}}, request_buffering: true"
        let harness = try ProxyHarness(keys)
        defer { harness.end() }
        harness.drain([1, 2])
        let first = try send(Self.get, to: harness)
        try harness.accept()?.send(Self.ok)
        harness.settle()
        let cookie = try #require(first.text.split { $0 == " " || $0 == ";" }.first { $0.hasPrefix("s=") })
        let client = try send(
            "POST / HTTP/1.1\r\nHost: a\r\nCookie: \(cookie)\r\nContent-Length: 2\r\n\r\nx",
            to: harness
        )
        try harness.reload(keys + ", keepalive: 7")
        harness.drain([0, 1], age: .seconds(seconds))
        client.send("y")
        harness.settle()
        #expect(ports(harness) == [port])
    }

    @Test(arguments: ["consistent_hash", "maglev", "ip_hash"])
    func buffered_uploads_are_spread_after_a_reload_turns_hashing_on(algorithm: String) throws {
        let harness = try ProxyHarness(", request_buffering: true")
        defer { harness.end() }
        let upload = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nx"
        let clients = try (0..<12).map { _ in try send(upload, to: harness) }
        try harness.reload(", request_buffering: true, algorithm: \(algorithm)")
        for client in clients { client.send("y") }
        harness.settle()
        #expect(Set(ports(harness)) == [1, 2, 3])
    }

    /// Returns the result for an HTTP request, a TCP stream, a UDP session, a hedge and a mirrored request.
    private func results(_ pool: PerLoopPoolState) -> [String] {
        [AdmissionCaller.request, .tcpStream, .udpSession, .extraAttempt, .mirror].map { caller in
            switch pool.admission.admit(caller, BackendPickContext(), now: 2) {
            case .lease: "lease"
            case .wait(let reason): "\(reason)"
            case .rejected: "no"
            }
        }
    }

    @Test func every_caller_follows_the_current_pool() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let replaced = harness.pool
        try harness.reload(", max_connections: 1")
        #expect(results(replaced) == ["lease", "lease", "lease", "lease", "lease"])
        harness.publish(down: [0, 1, 2])
        #expect(results(replaced) == ["recovery", "no", "no", "no", "no"])
        harness.publish(down: [])
        try send(Self.get, to: harness)
        #expect(results(replaced) == ["capacity", "capacity", "no", "no", "no"])
        harness.pool.shared.queuedDemand.mayGetPoolShare = true
        #expect(results(replaced) == ["quota", "quota", "quota", "quota", "quota"])
    }

    @Test func only_tcp_waits_for_the_first_check_in_a_lenient_pool() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        // Backends that a reload adds serve HTTP before their first check if there are no others.
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["192.0.2.9:4", "192.0.2.9:5"]}}
            """
        try harness.reload(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        let supervisor = harness.supervisor()
        for index in supervisor.backends.indices {
            supervisor.backends[index].healthState = BackendHealthConsensus(
                nodeName: "lb-1",
                timing: .init(interval: .seconds(86_400), timeout: .seconds(1)),
                state: .unchecked,
                isAddedAtRuntime: true,
                now: supervisor.now()
            )
        }
        supervisor.publishSnapshot()
        harness.settle()
        #expect(results(harness.pool) == ["lease", "firstCheck", "lease", "lease", "lease"])
        harness.publish(down: [0])
        #expect(results(harness.pool) == ["lease", "lease", "lease", "lease", "lease"])
    }

    @Test(arguments: [true, false]) func an_expired_gate_admits_nobody(isExpired: Bool) throws {
        let harness = try ProxyHarness(", single_active: true, health_check: {path: /}")
        defer { harness.end() }
        // Admission reads the real clock, so the last step was either at boot or cannot have aged.
        let (supervisor, now) = (harness.supervisor(), isExpired ? .zero : BootClock.now + .seconds(86_400))
        let members = ["lb-1", "lb-2"].map { ActiveReport.Member(name: $0, epoch: 0) }
        var (local, peer) = (ActiveStateMachine(host: "one"), ActiveStateMachine(host: "two"))
        local.setMembers(local: members[0], others: [members[1]], hosts: [:], now: now)
        peer.setMembers(local: members[1], others: [members[0]], hosts: [:], now: now)
        for _ in 0..<5 {
            var input = supervisor.activeInput
            input.onlyBackend = supervisor.activeGate?.target
            for request in local.step([input], now: now, unixMilliseconds: 1) {
                local.requestEnded(request, response: peer.respond(to: request.report, now: now), now: now)
            }
            supervisor.setActiveStatus(local.pools["main"])
            harness.settle()
        }
        #expect(supervisor.activeGate?.phase == .open)
        let expected = isExpired ? ["switchover", "switchover", "no", "no", "no"] : Array(repeating: "lease", count: 5)
        #expect(results(harness.pool) == expected)
    }

    @Test(arguments: [EMFILE, EADDRNOTAVAIL, ENETUNREACH], ["127.0.0.1", "[::1]"])
    func only_a_node_wide_shortage_closes_other_backends_connections(code: CInt, host: String) throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["\(host):1", "\(host):2"]}}
            """
        let harness = try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { harness.end() }
        try send(Self.get, to: harness)
        let idle = try #require(try harness.accept())
        idle.send("HTTP/1.1 204 No Content\r\n\r\n")
        try send(Self.get, to: harness)
        harness.refuse(errno: code)
        #expect(idle.isClosed == (code == EMFILE))
    }
}
