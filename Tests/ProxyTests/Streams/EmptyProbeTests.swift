import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import Proxy

/// A TCP listener neither logs nor counts a load balancer's probes, but does so for clients that behave similarly.
@Suite(.sockets, .timeLimit(.minutes(3))) struct EmptyProbeTests {
    private static let reset = IOError(errnoCode: ECONNRESET, reason: "recv")
    private static let proxied = "pool: main, accept_proxy: 0.0.0.0/0"

    /// Runs a script with a new client, and returns the numbers of access log lines and of error reasons.
    private func traces(
        web: String = "pool: main",
        _ script: (FakeConnection, ProxyHarness) throws -> Void
    ) throws -> [Int] {
        let directory = try TemporaryDirectory()
        let file = directory.file("log")
        let harness = try ProxyHarness(web: "protocol: tcp, \(web)", rest: "log: {access: {to: \(file)}}")
        defer { harness.end() }
        func finishConnects() throws {
            harness.settle()
            while try harness.accept() != nil {}
        }

        let client = try harness.client()
        harness.settle()
        try script(client, harness)
        try finishConnects()
        #expect(harness.worker.tcpStreams.streams().isEmpty)
        let errors =
            harness.worker.listeners[0].metrics.errorsByReason.count { $0 > 0 }
            + harness.pool.metrics.errorsByReason.entries.count

        // This client is always logged, so that the file is written.
        let last = try harness.client()
        last.send("PROXY ")
        try finishConnects()
        last.fail(Self.reset)
        harness.settle()
        harness.worker.accessLog?.flush()
        var text: [UInt8] = []
        while text.last != UInt8(ascii: "\n"), !Task.isCancelled {
            usleep(5_000)
            text = TemporaryDirectory.content(of: directory.file("log")) ?? []
        }
        return [text.count { $0 == UInt8(ascii: "\n") } - 1, errors]
    }

    @Test(arguments: ["", "query"], [false, true])
    func only_a_client_with_data_is_logged(data: String, resets: Bool) throws {
        let traces = try traces { client, harness in
            let backend = try #require(try harness.accept())
            if !data.isEmpty { client.send(data) }
            harness.settle()
            if resets { client.fail(Self.reset) } else { client.finish() }
            harness.settle()
            backend.finish()
        }
        #expect(traces == (data.isEmpty ? [0, 0] : [1, resets ? 1 : 0]))
    }

    @Test(arguments: [0, 2_500])
    func a_client_that_gives_up_waiting_is_no_probe(milliseconds: Int) throws {
        let traces = try traces { client, harness in
            if milliseconds > 0 { _ = try harness.accept() }
            harness.advanceTime(.milliseconds(milliseconds))
            client.fail(Self.reset)
        }
        #expect(traces == (milliseconds == 0 ? [0, 0] : [1, 1]))
    }

    @Test(arguments: ["", "PROXY UNKNOWN\r\n", "PROXY TCP4 192.0.2.7 192.0.2.8 1 2\r\n", "PROXY TC"])
    func a_complete_proxy_header_is_no_data(header: String) throws {
        let traces = try traces(web: Self.proxied) { client, harness in
            if !header.isEmpty { client.send(header) }
            harness.settle()
            client.fail(Self.reset)
        }
        #expect(traces == (header == "PROXY TC" ? [1, 1] : [0, 0]))
    }

    @Test func a_probe_needs_no_route() throws {
        let traces = try traces(web: "routes: [{match: {sni: a.example}, pool: main}]") { client, _ in
            client.finish()
        }
        #expect(traces == [0, 0])
    }

    @Test(arguments: [false, true])
    func a_greeting_is_logged_unless_the_load_balancer_got_it(hasAddress: Bool) throws {
        let traces = try traces(web: Self.proxied) { client, harness in
            client.send(hasAddress ? "PROXY TCP4 192.0.2.7 192.0.2.8 1 2\r\n" : "PROXY UNKNOWN\r\n")
            harness.settle()
            try #require(try harness.accept()).send("220 hello")
            harness.settle()
            client.fail(Self.reset)
        }
        #expect(traces == (hasAddress ? [1, 1] : [0, 0]))
    }

    @Test(arguments: [(9, 0), (2_000, 1)])
    func only_more_than_a_greeting_is_logged_after_a_half_close(bytes: Int, lines: Int) throws {
        let traces = try traces { client, harness in
            let backend = try #require(try harness.accept())
            client.finish()
            harness.settle()
            backend.send(String(repeating: "a", count: bytes))
            harness.settle()
            backend.finish()
        }
        #expect(traces == [lines, 0])
    }

    @Test func a_backend_may_reset_a_probe() throws {
        let traces = try traces { client, harness in
            let backend = try #require(try harness.accept())
            client.finish()
            harness.settle()
            backend.fail(Self.reset)
        }
        #expect(traces == [0, 0])
    }
}
