import ApusConfiguration
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct RequestTimerTests {
    /// Sends a request to a route with a timeout of one second, and runs a script with the client connection.
    private func withRequest(
        timeout: WritableKeyPath<Route.Timeouts, Duration?> = \.request,
        _ script: (ProxyHarness, FakeConnection) throws -> Void
    ) throws {
        var configuration = try ProxyHarness.configuration("")
        configuration.listeners[0].routes[0].timeouts[keyPath: timeout] = .seconds(1)
        let harness = try ProxyHarness(configuration)
        let client = try harness.client()
        client.send("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        harness.settle()
        try script(harness, client)
        #expect(harness.worker.inFlightCount == 0)
        harness.end()
        #expect(harness.inFlight == [0, 0, 0])
    }

    @Test func timeout_includes_connecting() throws {
        try self.withRequest { harness, client in
            harness.advanceTime(.milliseconds(1_100))
            #expect(client.takeText().hasPrefix("HTTP/1.1 504"))
        }
    }

    @Test(arguments: [2, 3]) func timeout_ends_only_an_incomplete_response(length: Int) throws {
        try self.withRequest { harness, client in
            let backend = try #require(try harness.accept())
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: \(length)\r\n\r\na")
            harness.advanceTime(.milliseconds(600))
            backend.send("b")
            harness.advanceTime(.milliseconds(600))
            #expect(client.takeText().hasSuffix("ab"))
        }
    }

    @Test func attempt_timeout_excludes_connecting_and_includes_the_body() throws {
        try self.withRequest(timeout: \.attempt) { harness, client in
            harness.advanceTime(.milliseconds(600))
            let backend = try #require(try harness.accept())
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\na")
            harness.advanceTime(.milliseconds(600))
            backend.send("b")
            harness.advanceTime(.milliseconds(600))
            #expect(client.takeText().hasSuffix("ab"))
        }
    }
}
