import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct LoggedHeadersTests {
    @Test(.timeLimit(.minutes(3))) func headers_are_logged_as_received_and_as_sent() throws {
        let directory = try TemporaryDirectory()
        let format =
            "${node:name} ${request:method} ${backend_header:X-User} ${response_header:x-user|none} ${response_header:location}"
        let harness = try ProxyHarness(
            web:
                "routes: [{match: {path: /old}, redirect: {path: /new}}, {pool: main, response_headers: {remove: x-user}}]",
            rest: "log: {access: {to: \(directory.file("log")), format: '\(format)'}}"
        )
        defer { harness.end() }
        try harness.roundTrip(responseHeaders: "X-User: a\"\r\nx-user: b\r\nLocation: /?token=secret\r\n")
        try harness.roundTrip("/old")
        harness.worker.accessLog?.flush()
        var lines: [Substring] = []
        while lines.count < 2, !Task.isCancelled {
            usleep(5_000)
            lines = String(decoding: TemporaryDirectory.content(of: directory.file("log")) ?? [], as: UTF8.self).split(
                separator: "\n"
            )
        }
        #expect(
            lines.first?.hasPrefix(#"lb-1 GET a\x22, b none /?token="#) == true && !lines.joined().contains("secret")
        )
        #expect(lines.last == "lb-1 GET - none http://a/new")
    }

    @Test func the_time_and_node_reach_the_backend_but_not_the_cache_key() throws {
        let header = "${request:method} ${request:protocol} ${tls:sni|none} ${node:name} ${time:unix}"
        let harness = try ProxyHarness(
            web: "cache: {ttl: 1h}, routes: {pool: spare, request_headers: {set: {x: '\(header)'}}}"
        )
        defer { harness.end() }
        #expect(try harness.roundTrip().requests[3]?.contains(#/x: GET HTTP/1\.1 none lb-1 \d{10}\.\d{3}\s/#) == true)
        usleep(2_000)
        #expect(try harness.roundTrip().requests.isEmpty)
    }
}
