import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Client identity of TCP streams", .sockets)
struct GossipTCPClientTests {
    /// A backend that reads a line first, and then greets with it.
    private func introduced() throws -> Backend {
        try Backend { connection in
            guard let line = try connection.stream.readLine() else { return }
            try connection.send("\(line)\r\n")
            while let line = try connection.stream.readLine() { try connection.send("\(line)\r\n") }
        }
    }

    @Test("a backend that speaks first gets the PROXY header beforehand")
    func announced() async throws {
        let backend = try introduced()
        try await serve(yaml: streamYAML(["\"\(backend.address)\""], pool: "send_proxy: v1"), stopping: [backend]) {
            node in
            let client = try Client(node.endpoint, from: .ip("127.0.0.3", port: 0))
            let port = TestSocket.port(of: client.stream.descriptor)
            #expect(try client.line() == "PROXY TCP4 127.0.0.3 127.0.0.1 \(port) \(node.port)")
            #expect(try client.exchangeLine("x") == "x")
        }
    }

    @Test("an accepted PROXY header's client and the following data are forwarded")
    func accepted() async throws {
        let backend = try introduced()
        let yaml = streamYAML(
            ["\"\(backend.address)\""],
            listener: "accept_proxy: [127.0.0.2]",
            pool: "send_proxy: v1"
        )
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let line = "PROXY TCP4 203.0.113.9 198.51.100.2 4711 5432"
            let front = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            try front.send("\(line)\r\nearly\r\n")
            #expect(try front.line() == line)
            #expect(try front.line() == "early")
            let other = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            try other.send("early\r\n")
            try unlessClosed { try other.stream.readToEnd() }
            let refused = #"apus_listener_errors_total{listener="web",reason="malformed_proxy_header"}"#
            try await node.until(refused, is: 1)
            #expect(try node.client().line()?.hasPrefix("PROXY TCP4 127.0.0.1 ") == true)
        }
    }

    @Test("a proxy that sends no header times out")
    func silentFront() async throws {
        let backend = try introduced()
        let listener = "accept_proxy: [127.0.0.1], timeouts: {head: 100ms}"
        let yaml = streamYAML(["\"\(backend.address)\""], listener: listener)
        try await serve(yaml: yaml, stopping: [backend]) { node async throws in
            #expect(try node.client().isReset())
            #expect(backend.record.now.connections == 0)
        }
    }
}
