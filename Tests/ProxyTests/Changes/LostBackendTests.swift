import ApusConfiguration
import Health
import NIOConcurrencyHelpers
import Statistics
import TestSupport
import Testing

@testable import Proxy

@Suite("Backends whose host name leads nowhere")
struct LostBackendTests {
    /// A backend with a host name that leads to a server, or nowhere.
    private func app(_ server: NamedServer, isKnown: Bool = true) -> Pool.Backend {
        var backend = Sample.backend("app", .host("app.test", port: server.port))
        backend.resolved = isKnown ? [.ip("127.0.0.1", port: server.port)] : []
        return backend
    }

    @Test("reports, answers and whoever looks for backends hear the same", arguments: ["", ", panic_threshold: 50"])
    func lost(keys: String) async throws {
        let server = try await NamedServer("one")
        let told = NIOLockedValueBox<[String?]>([])
        try await ChangingServer.run(
            [self.app(server)],
            keys: keys,
            failedToConnect: { _, backend in told.withLockedValue { $0.append(backend) } }
        ) { node in
            let client = try await node.client()
            #expect(try await client.get() == "one")
            await node.change([self.app(server, isKnown: false)])
            #expect(try await client.answer().hasPrefix("HTTP/1.1 503 "))
            // What was kept for its address goes with it.
            try await server.untilEnded(1)
            let report = try await node.report("app")
            #expect(report?.state == .down)
            #expect(report?.down?.reason == "its host name has no address")
            #expect(node.server.arePoolsUp == [false])
            // Again in each second that the request waits.
            #expect(Set(told.withLockedValue { $0 }) == [nil])
            await node.change([self.app(server)])
            #expect(try await client.get() == "one")
            #expect(try await node.report("app")?.state == .up)
            #expect(try await node.report("app")?.down == nil)
        }
    }

    @Test("the others do its work")
    func others() async throws {
        let (server, other) = (try await NamedServer("one"), try await NamedServer("other"))
        try await ChangingServer.run([self.app(server, isKnown: false), other.backend()]) { node in
            let client = try await node.client()
            for _ in 0..<3 { #expect(try await client.get() == "other") }
        }
    }
}
