import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Listeners with accept_from", .sockets) struct AcceptFromTests {
    @Test("other peers are disconnected without a response and counted", arguments: ["http", "tcp"])
    func otherPeers(kind: String) async throws {
        let backend = try Backend.responding()
        let listener = "protocol: \(kind)\naccept_from: 127.0.0.2"
        try await serve(backend, listener: listener, rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            let (known, other) = (try Client(node.endpoint, from: .ip("127.0.0.2", port: 0)), try node.client())
            let (response, hasEnded) = (try known.get(), try other.hasEnded())
            #expect(response.status == 200 && hasEnded)
            #expect(backend.requests.count == 1)
            let metrics = try await node.admin("/metrics").text.split(separator: "\n")
            #expect(metrics.contains { $0.contains("not_accepted") && $0.hasSuffix(" 1") })
        }
    }
}
