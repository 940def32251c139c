import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Shutdown with UDP sessions", .sockets)
struct DatagramEndTests {
    @Test("pending responses arrive, and then the host's other instance serves the clients")
    func handover() async throws {
        let backend = try DatagramBackend("one") { $0 == "slow" ? [] : ["one:\($0)"] }
        let once = "sessions: {responses: 1}"
        try await serveDatagrams(backend, listener: once) { node in
            let address = "127.0.0.1:\(node.datagramPort)"
            let clients = try (0..<20).map { _ in try node.datagramClient() }
            try clients[0].send("slow")
            try backend.requests.wait("the query") { !$0.isEmpty }
            let sibling = try await RunningNode.start(
                configuration("\n" + datagramConfiguration([backend], address: address, listener: once))
            )
            try await sibling.untilReady()
            await node.beginShutdown()
            for client in clients.dropFirst() { #expect(try client.exchange("a") == "one:a") }
            try backend.send("late", toPort: try #require(backend.requests.now.first?.port))
            #expect(try clients[0].receive() == "late")
            try node.untilEnded()
            for client in clients { #expect(try client.exchange("b") == "one:b") }
            await sibling.beginShutdown()
            try sibling.untilEnded()
        }
    }

    @Test("an active session continues until it is idle")
    func conversation() async throws {
        let backend = try DatagramBackend.echoing("one")
        let rest = "drain: {notice: 0s, deadline: 15s}\n"
        try await serveDatagrams(backend, listener: "timeouts: {idle: 2s}", rest: rest) { node in
            let client = try node.datagramClient()
            _ = try client.exchange("a")
            await node.beginShutdown()
            for _ in 0..<100 { #expect(try client.exchange("b") == "one:b") }
            #expect(Set(backend.requests.now.map(\.port)).count == 1)
            try node.untilEnded()
            #expect(try unlessClosed { try client.exchange("c") } == nil)
        }
    }

    /// The documented fields of a line.
    private struct Line: Decodable, Equatable {
        var listener: String
        var client: String
        var `protocol`: String
        var pool: String
        var backend: String?
        var reason: String
        var retries: Int
        var datagrams_in: Int
        var bytes_in: Int
        var datagrams_out: Int
        var bytes_out: Int
    }

    @Test("the access log has a line for each session")
    func accessLog() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try DatagramBackend("one") { [$0, $0 + "!"] }
        let rest = "log: {access: \"\(directory.path)/access.log\"}\n"
        let lines = try await serveDatagrams(backend, listener: "sessions: {responses: 2}", rest: rest) { node in
            let client = try node.datagramClient()
            _ = try client.exchange("abc")
            _ = try client.receive()
            await node.beginShutdown()
            try node.untilEnded()
            return try directory.text(of: "access.log").split(separator: "\n")
                .map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
        }
        let expected = Line(
            listener: "dns",
            client: "127.0.0.1",
            protocol: "udp",
            pool: "main",
            backend: "one",
            reason: "answered",
            retries: 0,
            datagrams_in: 1,
            bytes_in: 3,
            datagrams_out: 2,
            bytes_out: 7
        )
        #expect(lines == [expected])
    }
}
