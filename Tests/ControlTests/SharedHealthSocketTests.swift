import ApusConfiguration
import Base
import Glibc
import Logging
import NIOCore
import NIOEmbedded
import NIOPosix
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("A health socket that the instances of a host share", .sockets)
struct SharedHealthSocketTests {
    /// A listening socket of 127.0.0.1 that is closed at the end.
    private final class Listener: Sendable {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)

        init() throws {
            let loopback = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
            try #require(loopback.withSockAddr { bind(self.descriptor, $0, socklen_t($1)) } == 0)
            try #require(listen(self.descriptor, 128) == 0)
        }

        deinit { close(self.descriptor) }

        func server(_ sources: AdminHandlers, isInformed: @escaping @Sendable () async throws -> Void = {})
            -> HealthServer
        {
            HealthServer(
                endpoint: .ip("0.0.0.0", port: 0),
                inherited: [self.descriptor],
                waitForSiblings: isInformed,
                sources: sources,
                group: MultiThreadedEventLoopGroup.singleton,
                logger: Logger(label: "test")
            )
        }
    }

    private func get(_ path: String, _ endpoint: Endpoint) async throws -> String {
        let request = "GET \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
        return try await ServerHarness.exchange(request, with: endpoint)
    }

    @Test(
        "the host is ready while any instance is",
        arguments: [
            (true, true, 200), (true, false, 200), (false, true, 200), (false, false, 503),
        ]
    )
    func verdict(own: Bool, sibling: Bool, status: Int) async throws {
        let listener = try Listener()
        let sources = Fixtures.sources(
            readiness: own ? Fixtures.ready : Fixtures.unready,
            siblings: ["lb-2": .init(ok: sibling, detail: sibling ? "ready" : "draining")]
        )
        for path in ["/readyz", "/health"] {
            let response = try await ServerHarness.with(listener.server(sources)) { try await get(path, $0) }
            #expect(response.hasPrefix("HTTP/1.1 \(status) "))
            #expect(response.contains(#""instance":"lb-1""#))
            #expect(response.contains(#""instance_ready":\#(own)"#))
            #expect(response.contains(#""ready":\#(own || sibling)"#))
            #expect(
                response.contains(
                    #""siblings":{"lb-2":{"detail":"\#(sibling ? "ready" : "draining")","ok":\#(sibling)}}"#
                )
            )
            #expect(response.contains(#""listeners":{"detail":"1 of 1 open","ok":true}"#))
        }
    }

    @Test("the admin address reports only its instance's readiness")
    func adminResponsesForItself() async throws {
        let sources = Fixtures.sources(
            readiness: Fixtures.unready,
            siblings: ["lb-2": .init(ok: true, detail: "ready")]
        )
        let admin = ServerHarness.admin(ServerHarness.loopback, sources)
        let response = try await ServerHarness.with(admin) { try await get("/readyz", $0) }
        #expect(response.hasPrefix("HTTP/1.1 503 "))
        #expect(!response.contains("siblings"))
    }

    @Test("the host readiness report round-trips through JSON")
    func shape() throws {
        let report = HostReadinessReport(
            instance: "lb-1",
            instanceReadiness: Fixtures.unready,
            siblingReadiness: ["lb-2": .init(ok: true, detail: "ready")]
        )
        let bytes = try JSONDocumentCodec.encode(report)
        #expect(try JSONDocumentCodec.decode(HostReadinessReport.self, from: bytes) == report)
    }

    @Test("an instance does not accept until it knows its siblings' state")
    func waitsUntilInformed() async throws {
        let listener = try Listener()
        let isInformed = Flag()
        let new = listener.server(
            Fixtures.sources(readiness: Fixtures.unready),
            isInformed: { await isInformed.wait() }
        )
        let old = listener.server(Fixtures.sources())
        try await ServerHarness.with(new) { endpoint in
            try await ServerHarness.with(old) { same in
                #expect(endpoint == same)
                for _ in 0..<20 {
                    let response = try await get("/readyz", endpoint)
                    #expect(response.hasPrefix("HTTP/1.1 200 "))
                }
            }
            // The old instance has stopped, so the request waits for the new one.
            async let response = get("/readyz", endpoint)
            isInformed.set()
            let text = try await response
            #expect(text.hasPrefix("HTTP/1.1 503 "))
        }
    }

    @Test("an instance still waiting for its siblings stops immediately")
    func endsUninformed() async throws {
        let listener = try Listener()
        let never = listener.server(Fixtures.sources(), isInformed: { try await Task.sleep(for: .seconds(3_600)) })
        try await ServerHarness.with(never) { _ in }
    }

    @Test("several instances share one socket, and each request gets one response")
    func severalServers() async throws {
        let listener = try Listener()
        try await ServerHarness.with(listener.server(Fixtures.sources())) { endpoint in
            try await ServerHarness.with(listener.server(Fixtures.sources())) { _ in
                try await withThrowingTaskGroup(of: String.self) { group in
                    for _ in 0..<100 { group.addTask { try await get("/livez", endpoint) } }
                    for try await response in group { #expect(response.hasPrefix("HTTP/1.1 200 ")) }
                }
            }
        }
    }

    @Test("a PROXY header is skipped once, even if it arrives byte by byte")
    func fragmentedProxyHeader() throws {
        let channel = EmbeddedChannel(handler: ProxyProtocolHeaderSkipper())
        let header = "PROXY UNKNOWN\r\n"
        for byte in (header + header).utf8 { try channel.writeInbound(ByteBuffer(bytes: [byte])) }
        var passed = ""
        while let bytes = try channel.readInbound(as: ByteBuffer.self) { passed += String(buffer: bytes) }
        #expect(passed == header)
    }

    /// A one-shot signal that can be awaited.
    private final class Flag: Sendable {
        private let stream = AsyncStream<Void>.makeStream()

        func set() { stream.continuation.finish() }

        func wait() async { for await _ in stream.stream {} }
    }

    @Test("a probe's connection is not offered for reuse")
    func noKeepAlive() async throws {
        let listener = try Listener()
        let response = try await ServerHarness.with(listener.server(Fixtures.sources(readiness: Fixtures.ready))) {
            try await ServerHarness.exchange("GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n", with: $0)
        }
        #expect(response.lowercased().contains("\r\nconnection: close\r\n"))
    }
}
