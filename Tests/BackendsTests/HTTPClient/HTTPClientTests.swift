import Base
import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import HTTPClient
@testable import Logs
@testable import TLS

@Suite(.sockets, .timeLimit(.minutes(3))) struct HTTPClientTests {
    private let client: HTTPClient

    init() throws {
        self.client = try HTTPClient(eventLoop: MultiThreadedEventLoopGroup.singleton.next())
    }

    private func address(_ backend: ScriptedBackend, _ target: String = "/a?b") throws -> HTTPURL {
        try #require(HTTPURL("http://\(backend.endpoint.text)\(target)"))
    }

    @Test func a_response_has_its_status_headers_and_body() async throws {
        let response =
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 404 No\r\nX-One: 1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"
        let backend = try await ScriptedBackend(.sendAndHang(response))
        let got = try await self.client.send(.init(self.address(backend), headers: [("X-Asked", "yes")]))
        #expect(got.status == 404 && got["x-one"] == "1" && got.body == Array("abc".utf8))
        let request = "GET /a?b HTTP/1.1\r\nHost: \(backend.endpoint.text)\r\nUser-Agent: apus\r\nX-Asked: yes\r\n\r\n"
        #expect(backend.received == request)
    }

    @Test func a_request_can_override_the_user_agent() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        _ = try await self.client.send(.init(self.address(backend), headers: [("user-agent", "mine")]))
        #expect(backend.received.contains("user-agent: mine\r\n") && !backend.received.contains("apus"))
    }

    @Test func a_body_may_end_with_the_connection() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.0 200 OK\r\n\r\nall of it"))
        #expect(try await self.client.send(.init(self.address(backend))).body == Array("all of it".utf8))
    }

    @Test func connections_are_reused_and_replaced_when_closed() async throws {
        let response = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
        let backend = try await ScriptedBackend(.respond(response), then: .sendAndHang(response))
        for _ in 0..<4 {
            #expect(try await self.client.send(.init(self.address(backend))).body == Array("ok".utf8))
            // The first connection closes after its response.
            #expect(await backend.untilConnectionsEnded(1))
        }
        #expect(backend.accepted == 2)
    }

    @Test func a_burst_of_requests_keeps_all_its_connections() async throws {
        let backend = try await ScriptedBackend(.sendAndHang("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"))
        let eventLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let (client, address) = (try HTTPClient(eventLoop: eventLoop.next()), try self.address(backend))
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<64 {
                group.addTask { for _ in 0..<20 { _ = try await client.send(.init(address)) } }
            }
            try await group.waitForAll()
        }
        #expect(backend.accepted <= 64)
        try await eventLoop.shutdownGracefully()
    }

    @Test func a_request_that_cannot_be_repeated_asks_the_server_to_close() async throws {
        let backend = try await ScriptedBackend(.sendAndHang("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"))
        #expect(try await self.client.send(.init(method: "POST", self.address(backend))).status == 200)
        #expect(backend.received.hasSuffix("Connection: close\r\n\r\n"))
        // This server does not, so the client has to.
        #expect(await backend.untilConnectionsEnded(1))
    }

    @Test func failures_have_readable_messages() async throws {
        let cases: [(ScriptedBackend.Behaviour, String)] = [
            (.hang, "response timeout"), (.close, "invalid response"),
            (.respond("220 smtp\r\n\r\n"), "invalid response"),
            (.sendAndHang("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n0123456789"), "response too large"),
        ]
        for (behaviour, text) in cases {
            let backend = try await ScriptedBackend(behaviour)
            let timeout: Duration = text == "response timeout" ? .milliseconds(100) : .seconds(30)
            let request = HTTPClient.Request(try self.address(backend), timeout: timeout, maxSize: 9)
            await #expect(throws: HTTPClient.Failure(text: text)) { try await self.client.send(request) }
            #expect(await backend.untilConnectionsEnded(1))
        }
    }

    @Test func cancellation_aborts_a_hung_request() async throws {
        let head = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart"
        let backend = try await ScriptedBackend(.sendAndHang(head))
        let (chunks, continuation) = AsyncStream.makeStream(of: [UInt8].self)
        let request = HTTPClient.Request(try self.address(backend), timeout: .seconds(100)) { continuation.yield($0) }
        let task = Task { [client] in try await client.send(request) }
        for await _ in chunks { break }
        task.cancel()
        await #expect(throws: HTTPClient.Failure.canceled) { try await task.value }
        #expect(await backend.untilConnectionsEnded(1))
    }

    @Test func a_refused_connection_is_reported() async throws {
        let port = try RefusingPort()
        defer { withExtendedLifetime(port) {} }
        let nobody = try #require(HTTPURL("http://127.0.0.1:\(port.number)/"))
        await #expect(throws: HTTPClient.Failure(text: "connection refused")) {
            try await self.client.send(.init(nobody))
        }
    }

    @Test func an_endless_response_is_streamed_over_a_unix_socket() async throws {
        let path = "/tmp/apus-fetch-\(UInt64.random(in: 0 ... .max))"
        defer { unlink(path) }
        let missing = HTTPClient.Request(HTTPURL("/a?b", at: .unix(path)))
        await #expect(throws: HTTPClient.Failure(text: "No such file or directory")) {
            try await self.client.send(missing)
        }
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        let backend = try await ScriptedBackend(.sendAndHang(head + "4\r\none\n\r\n"), socket: path)
        let (chunks, continuation) = AsyncStream.makeStream(of: [UInt8].self)
        let request = HTTPClient.Request(HTTPURL("/a?b", at: backend.endpoint)) { continuation.yield($0) }
        let client = self.client
        Task { try await client.send(request) }
        var next = chunks.makeAsyncIterator()
        #expect(await next.next() == Array("one\n".utf8))
        #expect(backend.received == "GET /a?b HTTP/1.1\r\nHost: localhost\r\nUser-Agent: apus\r\n\r\n")
    }

    @Test func a_hung_disk_delays_requests_briefly_and_blocks_one_thread() async throws {
        let (looks, disk) = (NIOLockedValueBox(0), ConditionLock(value: 0))
        let log = NodeLog(.file, standardError: .file("/dev/null"), journal: "")
        let client = HTTPClient(
            try BackendTLS(.defaults),
            eventLoop: MultiThreadedEventLoopGroup.singleton.next(),
            logger: Logger(label: "apus") { log.makeLogHandler(label: $0) }
        ) {
            looks.withLockedValue { $0 += 1 }
            disk.lock(whenValue: 1)
            disk.unlock()
            return .none
        }
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        for _ in 0..<3 { #expect(try await client.send(.init(self.address(backend))).status == 200) }
        #expect(looks.withLockedValue { $0 } == 1)
        disk.lock()
        disk.unlock(withValue: 1)
        let messages = log.recentMessages.retainedMessages
        #expect(messages.map { $0.text.contains("stopped waiting for TLS files to reload") } == [true])
    }

    @Test func a_non_retryable_request_uses_a_new_connection() async throws {
        let backend = try await ScriptedBackend(.sendAndHang("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"))
        let address = try self.address(backend)
        let requests: [(HTTPClient.Request, Int)] = [
            (.init(address), 1), (.init(method: "POST", address, isRetryable: true), 1),
            (.init(method: "POST", address), 2),
        ]
        for (request, accepted) in requests {
            #expect(try await self.client.send(request).status == 200)
            #expect(backend.accepted == accepted)
        }
    }

    @Test func redirects_are_followed_for_safe_methods() async throws {
        let last = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\nhere"))
        let moved = "HTTP/1.1 302 Found\r\nContent-Length: 0\r\nLocation: http://\(last.endpoint.text)/b\r\n\r\n"
        let first = try await ScriptedBackend(.respond(moved))
        let fields = [("Authorization", "secret"), ("X-Token", "secret"), ("Accept", "text/plain")]
        let response = try await self.client.send(.init(self.address(first), headers: fields))
        #expect(response.status == 200 && response.body == Array("here".utf8))
        #expect(first.received.contains("Authorization: secret") && first.received.contains("X-Token: secret"))
        #expect(last.received.hasPrefix("GET /b ") && last.received.contains("Accept: text/plain"))
        #expect(!last.received.contains("secret"), "credentials stay with whom they are for")
        #expect(try await self.client.send(.init(method: "POST", self.address(first))).status == 302)
        let circle = try await ScriptedBackend(.respond("HTTP/1.1 301 Moved\r\nLocation: /a\r\n\r\n"))
        await #expect(throws: HTTPClient.Failure(text: "more than 5 redirects")) {
            try await self.client.send(.init(self.address(circle)))
        }
        #expect(circle.accepted == 6)
    }

    @Test(arguments: [
        ("/c", "http://a.example/c"), ("c?d", "http://a.example/x/c?d"), ("?d#e", "http://a.example/x/y?d"),
        ("//b.example/c", "http://b.example/c"), ("https://b.example", "https://b.example/"),
    ])
    func references_are_resolved(reference: String, whole: String) throws {
        let address = try #require(HTTPURL("http://a.example/x/y?z"))
        #expect(address.resolving(reference) == HTTPURL(whole))
        #expect(address.resolving("mailto:a") == nil)
    }

    @Test func https_to_a_plaintext_server_fails() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        let address = try #require(HTTPURL("https://\(backend.endpoint.text)/"))
        let failure = await #expect(throws: HTTPClient.Failure.self) {
            try await self.client.send(.init(address, timeout: .seconds(5)))
        }
        #expect(failure?.text.isEmpty == false)
    }

    @Test func urls_are_read_strictly() {
        let secure = HTTPURL("HTTPS://CA.example/dir?a=b")
        #expect(secure?.origin == .init(isSecure: true, host: "ca.example", port: 443))
        #expect(secure?.target == "/dir?a=b" && secure?.hostHeader == "ca.example")
        #expect(HTTPURL("http://[::1]:8000")?.hostHeader == "[::1]:8000")
        #expect(HTTPURL("http://a.example?x")?.target == "/?x")
        for text in [
            "ftp://a/", "https://", "https:///x", "https://a b/", "https://u@a/", "https://a:0/", "https://a:x/", "/a",
            "http://a/#b",
        ] {
            #expect(HTTPURL(text) == nil, "\(text)")
        }
    }
}
