import ApusConfiguration
import Base
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Listeners that change address on the same port", .sockets)
struct MovedListenerTests {
    private func yaml(_ address: String, backend: Backend) -> String {
        """
        listeners:
          web: {address: "\(address)", pool: main}
        pools:
          main: {backends: ["\(backend.address)"]}
        """
    }

    @Test("a listener moves to all addresses and back, and its connections stay", arguments: ["0.0.0.0", "[::]"])
    func moves(wide: String) async throws {
        let backend = try Backend.responding()
        // The port must be free on all addresses.
        let reservation = try RefusingPort(host: "::")
        defer { withExtendedLifetime(reservation) {} }
        let port = reservation.number
        try await serve(yaml: yaml("127.0.0.1:\(port)", backend: backend), stopping: [backend]) { node in
            let first = try node.client()
            #expect(try first.get().status == 200)
            try await node.reload(yaml("\(wide):\(port)", backend: backend))
            let second = try Client(.ip("127.0.0.2", port: port))
            #expect(try second.get().status == 200)
            #expect(try Client(.ip("127.0.0.1", port: port)).get().status == 200)
            try await node.reload(yaml("127.0.0.1:\(port)", backend: backend))
            #expect(try node.get().status == 200)
            #expect(throws: WireError.self) { _ = try Client(.ip("127.0.0.2", port: port)) }
            for client in [first, second] { #expect(try client.get().status == 200) }
        }
    }
}
