import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// An HTTP/2 backend that sends GOAWAY after a fixed number of requests per connection.
@Suite(.sockets) struct RetiredConnectionTests {
    /// Sends 12 concurrent POSTs, and returns their statuses and the number of backend connections.
    private func burst(requestsPerConnection: Int, attempts: Int) throws -> (statuses: Set<String>, connections: Int) {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["192.0.2.9:1"], protocol: h2, retries: {attempts: \(attempts)}}}
            """
        let harness = try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { harness.end() }
        let clients = try (0..<12).map { _ in try harness.client() }
        for client in clients { client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx") }
        harness.settle()
        var connections = 0
        while let wire = try harness.accept() {
            connections += 1
            let backend = SimulatedHTTP2Peer(wire, isServer: true)
            backend.read()
            let accepted = backend.streams.keys.sorted().prefix(requestsPerConnection)
            backend.goAway(lastStream: accepted.last ?? 0)
            for stream in accepted { backend.begin([":status": "204"], on: stream, isLast: true) }
            harness.settle()
        }
        return (Set(clients.map { String($0.text.dropFirst("HTTP/1.1 ".count).prefix(3)) }), connections)
    }

    @Test(arguments: [1, 2], [1, 4])
    func every_request_is_served(requestsPerConnection: Int, attempts: Int) throws {
        let result = try burst(requestsPerConnection: requestsPerConnection, attempts: attempts)
        #expect(result.statuses == ["204"] && result.connections == 12 / requestsPerConnection)
    }

    @Test func a_backend_that_accepts_nothing_uses_up_the_attempts() throws {
        let result = try burst(requestsPerConnection: 0, attempts: 4)
        #expect(result.statuses == ["502"] && result.connections == 4)
    }
}
