import NIOCore
import Statistics
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct ResponseCountTests {
    @Test(arguments: [(204, "2xx"), (302, "3xx"), (404, "4xx"), (500, "5xx"), (999, "5xx")])
    func each_attempt_counts_for_its_own_backend(status: Int, name: String) throws {
        let harness = try ProxyHarness(", retries: {on: [503]}")
        defer { harness.end() }
        try harness.client().send("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        for (status, name, milliseconds) in [(503, "5xx", 250), (status, name, 500)] {
            // Neither the backoff nor the time to connect is part of the response time.
            harness.advanceTime(.milliseconds(300))
            let port = try #require(harness.connector.pendingConnects.first?.port)
            let backend = try #require(try harness.accept())
            harness.advanceTime(.milliseconds(milliseconds))
            backend.send("HTTP/1.1 \(status) X\r\nContent-Length: 0\r\n\r\n")
            harness.settle()
            let responses = harness.pool.backends[port - 1].counts.responses
            #expect(responses.byClass == [name: 1] && responses.seconds == Double(milliseconds) / 1_000)
        }
    }
}
