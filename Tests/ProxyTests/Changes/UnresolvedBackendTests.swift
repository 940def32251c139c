import ApusConfiguration
import Base
import Health
import NIOConcurrencyHelpers
import Statistics
import TestSupport
import TestTraits
import Testing

@testable import Proxy

@Suite("Backends whose host name does not resolve", .sockets)
struct UnresolvedBackendTests {
    /// Returns a backend whose host name resolves to `server`, or to nothing.
    private func app(_ server: NamedServer, isKnown: Bool = true) -> Pool.Backend {
        var backend = Sample.backend("app", .host("app.test", port: server.port))
        backend.resolvedAddresses = isKnown ? [.ip("127.0.0.1", port: server.port)] : []
        return backend
    }

    @Test("reports, responses and discovery all see the failure", arguments: ["", ", panic_threshold: 50"])
    func lost(keys: String) async throws {
        let server = try await NamedServer("one")
        let reported = NIOLockedValueBox<[String?]>([])
        try await DynamicPoolServer.run(
            [self.app(server)],
            keys: keys,
            failedToConnect: { _, backend in reported.withLockedValue { $0.append(backend) } }
        ) { node in
            let client = try await node.client()
            #expect(try await client.get() == "one")
            await node.change([self.app(server, isKnown: false)])
            #expect(try await client.response().hasPrefix("HTTP/1.1 503 "))
            // Idle connections to its old address are closed.
            try await server.waitForClosedConnections(1)
            let report = try await node.report("app")
            #expect(report?.state == .down)
            #expect(report?.downStatus?.reason == "its host name has no address")
            #expect(node.server.hasUpBackendByPool == [false])
            // The notification repeats every second while the request waits.
            #expect(Set(reported.withLockedValue { $0 }) == [nil])
            await node.change([self.app(server)])
            #expect(try await client.get() == "one")
            #expect(try await node.report("app")?.state == .up)
            #expect(try await node.report("app")?.downStatus == nil)
        }
    }

    @Test("other backends take over its traffic")
    func others() async throws {
        let (server, other) = (try await NamedServer("one"), try await NamedServer("other"))
        try await DynamicPoolServer.run([self.app(server, isKnown: false), other.backend()]) { node in
            let client = try await node.client()
            for _ in 0..<3 { #expect(try await client.get() == "other") }
        }
    }
}
