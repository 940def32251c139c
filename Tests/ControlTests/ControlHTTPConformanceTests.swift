import ApusConfiguration
import Base
import Glibc
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("HTTP conformance of the control server", .sockets, .timeLimit(.minutes(3)))
struct ControlHTTPConformanceTests {
    /// Records the commands that the node receives.
    private final class Commands: Sendable {
        private let received = Mutex<[BackendOverrideCommand]>([])

        var all: [BackendOverrideCommand] { received.withLock { $0 } }

        var admin: AdminServer {
            ServerHarness.admin(
                ServerHarness.loopback,
                Fixtures.sources(override: { command in
                    self.received.withLock { $0.append(command) }
                    return .done
                })
            )
        }
    }

    private static let path = "/v1/pools/api/backends/one"
    private static let live =
        #"{"checks":{"process":{"detail":"the process is responsive","ok":true}},"live":true}"# + "\n"

    private func sendRequest(_ request: String) async throws -> String {
        try await ServerHarness.with(ServerHarness.admin()) { try await ServerHarness.exchange(request, with: $0) }
    }

    /// Splits consecutive responses by `Content-Length` and returns their bodies.
    private func bodies(_ text: String) throws -> [String] {
        var bodies: [String] = []
        var rest = Substring(text)
        while let end = rest.firstRange(of: "\r\n\r\n") {
            let head = rest[..<end.lowerBound]
            let length = try #require(head.firstMatch(of: /Content-Length: ([0-9]+)/).flatMap { Int($0.1) })
            rest = rest[end.upperBound...]
            bodies.append(String(rest.prefix(length)))
            rest = rest.dropFirst(length)
        }
        #expect(rest.isEmpty)
        return bodies
    }

    @Test("a response has exactly the expected headers")
    func fields() async throws {
        let response = try await sendRequest("GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        let head = response.split(separator: "\r\n").dropLast()
        #expect(head.first == "HTTP/1.1 200 OK")
        let names = head.dropFirst().map { $0.prefix { $0 != ":" } }
        #expect(names == ["Content-Type", "Cache-Control", "Content-Length", "Date"])
        #expect(response.contains(/Date: [MTWFS][a-z]{2}, [0-9]{2} [A-Z][a-z]{2} [0-9]{4} [0-9:]{8} GMT/))
    }

    @Test("pipelined requests get responses in order, and none after the closing request")
    func pipelining() async throws {
        let responses = try await sendRequest(
            "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
                + "PUT \(Self.path) HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
                + "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\nGET /v1/pool HTTP/1.1\r\nHost: x\r\n\r\n"
                + "GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
        )
        let bodies = try bodies(responses)
        #expect(bodies.count == 5)
        #expect(bodies.first == Self.live && bodies.last == Self.live)
        #expect(bodies[1] == #"{"error":{"message":"the body must have exactly one of 'weight' and 'drain'"}}"# + "\n")
        #expect(bodies[2].contains("\napus_x 1\n"))
        #expect(bodies[3] == #"{"error":{"message":"no such path: /v1/pool"}}"# + "\n")
    }

    @Test("HEAD responses have no body", arguments: ["/livez", "/nowhere", "/v1/node"])
    func head(path: String) async throws {
        let responses = try await sendRequest(
            "HEAD \(path) HTTP/1.1\r\nHost: x\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
        )
        let second = try #require(responses.firstRange(of: "\r\n\r\n")).upperBound
        #expect(responses[second...].hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(responses.hasSuffix(Self.live))
    }

    @Test(
        "keep-alive follows the HTTP version and the Connection header",
        arguments: [
            ("HTTP/1.1", "", true), ("HTTP/1.1", "Connection: close\r\n", false),
            ("HTTP/1.1", "Connection: TE, Close\r\n", false), ("HTTP/1.0", "", false),
            ("HTTP/1.0", "Connection: keep-alive\r\n", true),
        ]
    )
    func keepAlive(version: String, field: String, staysOpen: Bool) async throws {
        let request = "GET /livez \(version)\r\nHost: x\r\n\(field)\r\n"
        try await ServerHarness.with(ServerHarness.admin()) { endpoint in
            try await ServerHarness.blocking {
                let socket = try BlockingSocket(to: endpoint, timeout: .seconds(20))
                let first = try ServerHarness.sendRequest(socket, request)
                #expect(first.hasPrefix("HTTP/1.1 200 OK\r\n"))
                let second = try ServerHarness.sendRequest(socket, staysOpen ? request : "")
                #expect(second.isEmpty != staysOpen)
            }
        }
    }

    @Test("a half-closed client still gets its response")
    func halfClosed() async throws {
        try await ServerHarness.withSocketPath { path in
            let responses = try await ServerHarness.with(ServerHarness.admin(.unix(path))) { _ in
                try await ServerHarness.blocking {
                    let descriptor = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0)
                    defer { close(descriptor) }
                    let address = try #require(SocketAddressBytes(unixPath: path))
                    try #require(address.connect(descriptor) == 0)
                    let requests = Array(String(repeating: "GET /v1/status HTTP/1.1\r\nHost: x\r\n\r\n", count: 3).utf8)
                    #expect(send(descriptor, requests, requests.count, 0) == requests.count)
                    shutdown(descriptor, CInt(SHUT_WR))
                    var responses: [UInt8] = []
                    var chunk = [UInt8](repeating: 0, count: 4_096)
                    var timeout = timeval(tv_sec: 90, tv_usec: 0)
                    setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
                    while true {
                        let count = recv(descriptor, &chunk, chunk.count, 0)
                        let code = count < 0 ? errno : 0
                        try #require(code != EAGAIN, "the connection was not closed")
                        if count > 0 { responses += chunk[..<count] } else if code != EINTR { break }
                    }
                    return String(decoding: responses, as: UTF8.self)
                }
            }
            #expect(try bodies(responses).count == 3)
        }
    }

    @Test("a chunked body is reassembled")
    func chunks() async throws {
        let commands = Commands()
        let response = try await ServerHarness.with(commands.admin) {
            try await ServerHarness.exchange(
                "PUT \(Self.path) HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n"
                    + "Connection: close\r\n\r\n9;x=1\r\n{\"weight\"\r\n5\r\n : 3}\r\n0\r\nX-Trailer: 1\r\n\r\n",
                with: $0
            )
        }
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(commands.all == [BackendOverrideCommand(pool: "api", backend: "one", change: .weight(3))])
    }

    @Test("a chunked body over the size limit is rejected")
    func largeChunks() async throws {
        let commands = Commands()
        let chunk = "8000\r\n\(String(repeating: " ", count: 32_768))\r\n"
        let response = try await ServerHarness.with(commands.admin) {
            try await ServerHarness.exchange(
                "PUT \(Self.path) HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"
                    + chunk + chunk + "b\r\n{\"weight\":3\r\n1\r\n}\r\n0\r\n\r\n",
                with: $0
            )
        }
        #expect(response.hasPrefix("HTTP/1.1 413 "))
        #expect(response.contains("\r\nConnection: close\r\n"))
        #expect(response.hasSuffix(#"{"error":{"message":"the request body exceeds 65536 bytes"}}"# + "\n"))
        #expect(commands.all.isEmpty)
    }

    @Test("Expect: 100-continue gets 100, or 413 for an oversized body")
    func expectation() async throws {
        let commands = Commands()
        let head = "PUT \(Self.path) HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nExpect: 100-continue\r\n"
        try await ServerHarness.with(commands.admin) { endpoint in
            try await ServerHarness.blocking {
                let socket = try BlockingSocket(to: endpoint, timeout: .seconds(20))
                let interim = try ServerHarness.sendRequest(socket, "\(head)Content-Length: 14\r\n\r\n")
                #expect(interim == "HTTP/1.1 100 Continue\r\n\r\n")
                let response = try ServerHarness.sendRequest(socket, #"{"drain":true}"#)
                #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
                let rejection = try ServerHarness.sendRequest(socket, "\(head)Content-Length: 65537\r\n\r\n")
                #expect(rejection.hasPrefix("HTTP/1.1 413 "))
            }
        }
        #expect(commands.all == [BackendOverrideCommand(pool: "api", backend: "one", change: .drain(true))])
    }

    @Test(
        "backend names may contain reserved characters",
        arguments: ["[2001:db8::1]:80", "unix:/run/a b.sock", "50%", "a/../b", "a?b#c", "näme"]
    )
    func encodedNames(name: String) async throws {
        let commands = Commands()
        let command = BackendOverrideCommand(pool: "api", backend: name, change: .weight(nil))
        try await ServerHarness.with(commands.admin) { endpoint in
            _ = try await ServerHarness.blocking { try AdminClient(of: endpoint).send(command) }
        }
        #expect(commands.all == [command])
    }

    @Test(
        "routing tolerates queries, extra slashes and absolute-form targets",
        arguments: ["/livez?verbose", "/livez/", "//livez", "http://x/livez", "http://x:1/livez?a=/b"]
    )
    func paths(target: String) async throws {
        let response = try await sendRequest("GET \(target) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
    }

    @Test(
        "malformed HTTP gets 400 after the preceding responses",
        arguments: [
            "hello\r\n\r\n", "\u{16}\u{3}\u{1}\u{2}", "GET /livez\r\n\r\n", "GET /livez HTTP/1.1\r\nHost x\r\n\r\n",
            "GET /livez HTTP/1.1\r\nContent-Length: x\r\n\r\n", "GET /livez HTTP/9.9\r\n\r\n",
            "PUT /v1/node HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nz\r\n",
        ]
    )
    func noHTTP(text: String) async throws {
        let rejection = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
        #expect(try await sendRequest(text) == rejection)
        let responses = try await sendRequest("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n" + text)
        #expect(responses.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(responses.hasSuffix(Self.live + rejection))
    }

    @Test("an in-flight response completes during shutdown")
    func responsesWhileEnding() async throws {
        let begun = AsyncStream<Void>.makeStream()
        let ended = AsyncStream<Void>.makeStream()
        var sources = Fixtures.sources()
        sources.status = {
            begun.continuation.finish()
            for await _ in ended.stream {}
            return Fixtures.status
        }
        let server = ServerHarness.admin(ServerHarness.loopback, sources)
        async let run: Void = server.run()
        let endpoint = try await server.boundAddress
        async let status = ServerHarness.blocking { try AdminClient(of: endpoint).status() }
        for await _ in begun.stream {}
        await server.stop()
        ended.continuation.finish()
        #expect(try await status == Fixtures.status)
        try await run
    }
}
