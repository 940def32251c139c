import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestTraits
import Testing

@testable import Harness

/// Triggers 502, 503 and 504 through their real causes.
@Suite("Backends that fail", .sockets)
struct UpstreamFailureTests {
    private typealias Local = LocalResponseStatusTests

    @Test("a backend that closes before responding results in 502", arguments: ["POST", "HEAD"])
    func closedBeforeResponse(method: String) async throws {
        let backend = try Backend { connection in _ = try connection.request() }
        try await serve(backend) { node in
            let client = try node.client()
            let response = try client.exchange("\(method) / HTTP/1.1\r\nHost: a\r\n\r\n")
            Local.expect(response, 502, "connection_terminated", hasBody: method != "HEAD")
        }
    }

    @Test("a backend that closes within the head results in 502")
    func closedWithinHead() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Le")
        }
        try await serve(backend) { node in
            let response = try node.get()
            #expect(response.status == 502)
            #expect(response["proxy-status"]?.hasPrefix("test-node; error=") == true)
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("a refused connection results in 502", arguments: ["GET", "HEAD"])
    func refused(method: String) async throws {
        let fd = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        defer { close(fd) }
        try await serve(yaml: yaml(port: TestSocket.port(of: fd))) { node in
            let client = try node.client()
            let response = try client.exchange("\(method) / HTTP/1.1\r\nHost: a\r\n\r\n")
            Local.expect(response, 502, "connection_refused", hasBody: method == "GET")
        }
    }

    @Test("a connect timeout results in 504")
    func connectTimeout() async throws {
        // A full backlog: the kernel drops further attempts, as a firewall would.
        let fd = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        #expect(listen(fd, 0) == 0)
        let endpoint = Endpoint.ip("127.0.0.1", port: TestSocket.port(of: fd))
        var fillers: [CInt] = [fd]
        defer { for filler in fillers { close(filler) } }
        for _ in 0..<4 {
            let address = try TestSocket.address(endpoint)
            let filler = try TestSocket.make(for: address)
            fillers.append(filler)
            _ = fcntl(filler, F_SETFL, O_NONBLOCK)
            _ = address.withSockAddr { connect(filler, $0, socklen_t($1)) }
        }
        let port = TestSocket.port(of: fd)
        try await serve(yaml: yaml(port: port, pool: "timeouts: {connect: 100ms}")) { node in
            Local.expect(try node.get(), 504, "connection_timeout")
            Local.expect(
                try node.exchange("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n"),
                504,
                "connection_timeout",
                hasBody: false
            )
        }
    }

    @Test("a response timeout results in 504 and closes the backend connection")
    func responseTimeout() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        try await serve(backend, pool: "timeouts: {response: 100ms}") { node in
            let client = try node.client()
            Local.expect(try client.get(), 504, "http_response_timeout")
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            Local.expect(try client.exchange(Request.with("POST", body: "x")), 504, "http_response_timeout")
            #expect(backend.requests.count == 2)
        }
    }

    @Test("a stalled response head results in 504")
    func stalledHead() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nX-Half:")
            connection.waitForEnd()
        }
        try await serve(backend, pool: "timeouts: {response: 100ms}") { node in
            Local.expect(try node.get(), 504, "http_response_timeout")
        }
    }

    @Test("a body that stops in the middle ends the connection without looking complete")
    func stalledBody() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc")
            connection.waitForEnd()
        }
        try await serve(backend, pool: "timeouts: {idle: 100ms}") { node in
            let client = try node.client()
            try client.send(Request.get())
            #expect(try unlessClosed { try client.response() } == nil)
        }
    }

    @Test("requests get 503 without a healthy backend", arguments: ["GET", "HEAD"])
    func noHealthyBackend(method: String) async throws {
        let backend = try Backend.responding(RawResponse.status("500 Internal Server Error"))
        let check = "health_check: {path: /health, interval: 20ms, timeout: 9s, unhealthy_threshold: 1}"
        try await serve(backend, pool: check) { node in
            try backend.record.wait("two checks") { $0.requests.count >= 2 }
            let response = try node.exchange("\(method) /traffic HTTP/1.1\r\nHost: a\r\n\r\n")
            Local.expect(response, 503, "destination_unavailable", hasBody: method == "GET")
            #expect(!backend.requests.contains { $0.target == "/traffic" })
        }
    }

    @Test("a request over the limit gets 503 if queueing is disabled")
    func queueFull() async throws {
        try await overTheLimit(queue: "{limit: 0}")
    }

    @Test("a queue timeout results in 503")
    func queueTimeout() async throws {
        try await overTheLimit(queue: "{limit: 5, timeout: 100ms}")
    }

    private func overTheLimit(queue: String) async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        defer { backend.stop() }
        let yaml = yaml(port: backend.port, pool: "queue: \(queue)", backend: ", max_connections: 1")
        try await serve(yaml: yaml) { node in
            let held = try node.client()
            try held.send(Request.get("/held"))
            try backend.record.wait("the first request") { $0.requests.count == 1 }
            let other = try node.client()
            Local.expect(try other.get("/2"), 503, "connection_limit_reached")
            Local.expect(
                try other.exchange("HEAD /3 HTTP/1.1\r\nHost: a\r\n\r\n"),
                503,
                "connection_limit_reached",
                hasBody: false
            )
            latch.open()
            #expect(try held.response().status == 200)
            #expect(try other.get("/4").status == 200)
            #expect(backend.requests.map(\.target) == ["/held", "/4"])
        }
    }

    private func yaml(port: Int, pool: String = "keepalive: 1", backend: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        pools:
          main:
            backends: [{address: "127.0.0.1:\(port)"\(backend)}]
            \(pool)
        """
    }
}
