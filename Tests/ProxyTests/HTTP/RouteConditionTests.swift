import Glibc
import Health
import TestSupport
import TestTraits
import Testing

@testable import Backends
@testable import Proxy

@Suite(.sockets) struct RouteConditionTests {
    @Test(arguments: [
        ("/img", "/data/", "/img.png?a", "/data/.png?a"), ("/img", "/data/", "/%69mg/a", "/data/a"),
        ("/img", "/data", "/img../a", "/data../a"), ("/img", "/", "/img//host", "/host"), ("/img", "/", "/img", "/"),
        ("/img/", "/data-", "/img//a", "/data-a"), ("/img", "/${host}/", "/imgs", "/a/s"),
    ])
    func a_rewrite_replaces_bytes(start: String, replacement: String, path: String, expected: String) throws {
        let harness = try ProxyHarness(
            web: "routes: {match: {path_starts_with: \(start)}, rewrite: {path_prefix: '\(replacement)'}, pool: spare}"
        )
        defer { harness.end() }
        #expect(try harness.roundTrip(path).requests[3]?.hasPrefix("GET \(expected) ") == true)
    }

    @Test(arguments: [
        "rewrite: {path_prefix: /data/}, pool: main", "rewrite: {path_prefix: '/${host}/'}, pool: main",
        "redirect: {path_prefix: /data/}", "rewrite: {path_prefix: /data/}, files: /nonexistent",
    ])
    func a_rewrite_creates_no_dot_segment(action: String) throws {
        let harness = try ProxyHarness(web: "routes: {match: {path_starts_with: /img}, \(action)}")
        defer { harness.end() }
        for path in ["/img../x", "/img..", "/img./x", "/img%2e%2E/x", "/img..%2fx", "/img..;a/x", "/img..\\x"] {
            #expect(try harness.roundTrip(path).status == 400, "\(path)")
        }
    }

    @Test(arguments: [
        ("/", "/login", "/img/login"), ("/data/", "/data/a", "/img/a"), ("/data", "/data.png", "/img.png"),
    ])
    func a_location_is_rewritten_back(replacement: String, location: String, expected: String) throws {
        let harness = try ProxyHarness(
            web:
                "rewrite_back: true, routes: {match: {path_starts_with: /img}, rewrite: {path_prefix: \(replacement)}, pool: main}"
        )
        defer { harness.end() }
        #expect(
            try harness.roundTrip("/img", responseHeaders: "Location: \(location)\r\n").response.contains(
                "Location: \(expected)\r\n"
            )
        )
    }

    @Test(arguments: ["http", "tcp"])
    func the_fallback_serves_while_all_backends_are_out(kind: String) throws {
        let harness = try ProxyHarness(
            web: "protocol: \(kind), routes: [{match: {pools_down: main}, pool: spare}, {pool: main}]",
            main: "health_check: {path: /}"
        )
        defer { harness.end() }
        for (down, drained, port) in [([0], [], 2), ([0, 1], [], 3), ([1], [], 1), ([1], [0], 3)]
            as [(Set<Int>, [Int], Int)]
        {
            harness.drain(drained)
            harness.publish(down: down)
            #expect(try harness.roundTrip().requests.keys.first == port)
        }
        harness.pool.shared.awaitsBackendList = true
        #expect(try harness.roundTrip().requests[3] == nil)
    }

    @Test func ejected_and_unchecked_backends_are_not_down() throws {
        let harness = try ProxyHarness(web: "pool: main")
        defer { harness.end() }
        var backend = harness.supervisor().backends[0]
        let states = BackendState.allCases.filter { state in
            backend.state = state
            return backend.isDownOrDrained
        }
        #expect(states == [.down, .draining])
    }

    @Test(.timeLimit(.minutes(3))) func a_flag_file_switches_routes_without_a_reload() throws {
        let directory = try TemporaryDirectory()
        try #require(symlink("/", directory.file("flag")) == 0)
        let harness = try ProxyHarness(
            web: "routes: {match: {file_exists: \(directory.file("flag"))}, respond: {status: 503}}"
        )
        defer { harness.end() }
        let client = try harness.client()
        #expect(try harness.roundTrip(on: client).status == 503)
        try #require(unlink(directory.file("flag")) == 0)
        harness.server.pollFlagFiles()
        while try harness.roundTrip(on: client).status == 503, !Task.isCancelled { usleep(5_000) }
        #expect(try harness.roundTrip().status == 404)
    }
}
