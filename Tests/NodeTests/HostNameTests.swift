import ApusConfiguration
import Base
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Backends whose host name has several addresses, the first of which is down.
@Suite("Backends named by host", .sockets)
struct HostNameTests {
    private let deadHost = unusedLoopbackAddress()
    private var hosts: HostsFile { HostsFile(text: "\(deadHost) app other\n127.0.0.1 localhost app\n") }

    /// Runs a node around `body` whose pool `main` has the backend by its host name.
    private func serveNamed(
        _ port: Int,
        listener: String = "",
        pool: String = "",
        stopping backends: [Backend] = [],
        _ body: (RunningNode) async throws -> Void
    ) async throws {
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main\(listener)}
            pools:
              main: {backends: [{address: "app:\(port)", addresses: one}]\(pool)}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, stopping: backends, hosts: hosts, body)
    }

    @Test(
        "a request tries the next address if the first refuses",
        arguments: ["", ", keepalive: 0", ", send_proxy: v1"]
    )
    func requests(pool: String) async throws {
        let backend = try Backend { connection in
            if pool.contains("send_proxy") { _ = try connection.stream.readLine() }
            while try connection.request() != nil { try connection.send(RawResponse.ok()) }
        }
        let dead = try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        try await serveNamed(backend.port, pool: pool, stopping: [backend]) { node async throws in
            for _ in 0..<3 { #expect(try node.get().status == 200) }
            let labels = "{pool=\"main\",backend=\"app:\(backend.port)\"}"
            #expect(try await node.metric("apus_backend_failures_total\(labels)") == 0)
            #expect(try await node.metric("apus_backend_connect_failures_total\(labels)") == 0)
        }
    }

    @Test("the next address is tried in time if the first never responds")
    func silence() async throws {
        let backend = try Backend.responding()
        let dead = try DeadAddress(silent: deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        try await serveNamed(backend.port, pool: ", timeouts: {connect: 1s}", stopping: [backend]) {
            node async throws in
            for _ in 0..<3 { #expect(try node.get().status == 200) }
        }
    }

    @Test("the client gets an error if no address accepts")
    func nobody() async throws {
        let backend = try Backend.refusing()
        let dead = try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        try await serveNamed(backend.port, stopping: [backend]) { node async throws in
            let response = try node.get()
            #expect(response.status == 502)
            #expect(response["proxy-status"] == "test-node; error=connection_refused")
        }
    }

    @Test("TLS connections try the next address")
    func secured() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let backend = try NginxTLSBackend(try testCA.issue("backend", "DNS:app"))
        defer { backend.stop() }
        let dead = try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        let tls = ", tls: {ca: \(testCA.certificate)}"
        try await serveNamed(backend.port, pool: tls) { node async throws in
            #expect(try node.get().status == 200)
        }
        let secured = "\(tls), protocol: h2"
        try await serveNamed(backend.port, listener: ", protocol: tcp", pool: tls) { node async throws in
            #expect(try node.get().status == 200)
        }
        let second = try NginxTLSBackend(try testCA.issue("second", "DNS:app"), listen: "http2")
        defer { second.stop() }
        let other = try DeadAddress(deadHost, port: second.port)
        defer { withExtendedLifetime(other) {} }
        try await serveNamed(second.port, pool: secured) { node async throws in
            #expect(try node.get().status == 200)
        }
    }

    @Test("all requests waiting for one HTTP/2 connection move to the next address")
    func streams() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() { try frames.begin([":status": "204"], stream: stream) }
        }
        let dead = try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        try await serveNamed(backend.port, pool: ", protocol: h2", stopping: [backend]) { node async throws in
            let clients = try (0..<5).map { _ in try node.client() }
            for client in clients { try client.send(Request.get()) }
            for client in clients { #expect(try client.response().status == 204) }
        }
    }

    @Test("TCP listeners try the next address", arguments: [false, true])
    func connections(isSilent: Bool) async throws {
        let backend = try Backend.lineEcho("good")
        let dead =
            isSilent
            ? try DeadAddress(silent: deadHost, port: backend.port)
            : try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        let pool = ", timeouts: {connect: 1s}"
        try await serveNamed(backend.port, listener: ", protocol: tcp", pool: pool, stopping: [backend]) {
            node async throws in
            for _ in 0..<3 { #expect(try node.client().line() == "good") }
        }
    }

    @Test("datagrams, including the first, go to the next address")
    func datagrams() async throws {
        let backend = try DatagramBackend.echoing("a")
        defer { backend.stop() }
        let dead = try DatagramSocket(at: .ip(deadHost, port: backend.port))
        try dead.connectToItself(at: deadHost)
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main: {backends: [{address: "app:\(backend.port)", addresses: one}]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, hosts: hosts) { node async throws in
            try await node.untilReady()
            for number in 0..<3 { #expect(try node.datagramClient().exchange("\(number)") == "a:\(number)") }
            let labels = "{pool=\"main\",backend=\"app:\(backend.port)\"}"
            #expect(try await node.metric("apus_backend_failures_total\(labels)") == 0)
        }
    }

    @Test("mirrored requests try the next address")
    func mirrors() async throws {
        let (main, shadow) = (try Backend.responding(), try Backend.responding())
        let dead = try DeadAddress(deadHost, port: shadow.port)
        defer { withExtendedLifetime(dead) {} }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{mirror: {pool: shadow}, pool: main}]}
            pools:
              main: {backends: ["\(main.address)"]}
              shadow: {backends: [{address: "app:\(shadow.port)", addresses: one}]}
            """
        try await serve(yaml: yaml, stopping: [main, shadow], hosts: hosts) { node async throws in
            #expect(try node.get("/copied").status == 200)
            try shadow.record.wait("the copy") { $0.targets == ["/copied"] }
        }
    }

    @Test("health checks of every type try the next address", arguments: ["http", "tcp", "tcp, expect: hello", "port"])
    func checks(type: String) async throws {
        let backend = try Backend { connection in
            if type.contains("expect") { try connection.send("hello") }
            while try connection.request() != nil { try connection.send(RawResponse.ok()) }
        }
        let dead = try DeadAddress(deadHost, port: backend.port)
        defer { withExtendedLifetime(dead) {} }
        let check = type == "port" ? "port: \(backend.port)" : "type: \(type)"
        // Nothing listens on the backend's port, so only the check port can mark it up.
        let port = type == "port" ? 1 : backend.port
        let pool = ", health_check: {\(check), interval: 50ms}"
        try await serveNamed(port, pool: pool, stopping: [backend]) { node async throws in
            try await node.until("apus_backend_up{pool=\"main\",backend=\"app:\(port)\"}", is: 1)
        }
    }

    @Test("UDP health checks try the next address")
    func datagramChecks() async throws {
        let backend = try DatagramBackend.echoing("a")
        defer { backend.stop() }
        let dead = try DatagramSocket(at: .ip(deadHost, port: backend.port))
        try dead.connectToItself(at: deadHost)
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main: {backends: [{address: "app:\(backend.port)", addresses: one}], health_check: {type: udp, send: x, expect: "a:x"}}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, hosts: hosts) { node async throws in
            try await node.until(backend: "app:\(backend.port)", isUp: true)
        }
    }
}
