import ApusConfiguration
import Control
import Statistics
import TestTraits
import Testing

@testable import Harness
@testable import Node

@Suite("Explanations of a running node", .sockets)
struct ExplainTests {
    private static func yaml(_ backend: Backend, _ directory: PrivateDirectory) -> String {
        """
        listeners:
          web:
            address: "127.0.0.1:0"
            trusted_proxies: [127.0.0.1]
            routes:
              - {match: {path_prefix: /api}, rewrite: {path_prefix: /v1, host: api.internal}, pool: main, timeouts: {response: 2m}}
              - {match: {client: 192.0.2.0/24}, request_headers: {set: {x-zone: "${map:zone}"}}, pool: main}
              - {match: {body: {json_pointer: /plan, equals: gold}}, rewrite: {query: "gold=1"}, pool: main, queue_priority: high}
              - {match: {path: /old}, redirect: {path: /new}}
              - {match: {path: /once}, rate_limit: {requests: 1, per: 1h}, mirror: {pool: main}, pool: main}
              - {match: {path_regex: ".*txt"}, files: \(directory.path)}
              - {pool: main}
        maps: {zone: {key: "${client_ip}", networks: {192.0.2.0/24: office}}}
        pools: {main: {backends: ["\(backend.address)"]}}
        admin: {address: "unix:\(directory.path)/admin"}
        docker: {listener: web}
        """
    }

    private func withNode(_ body: (RunningNode, AdminClient, Backend, _ yaml: String) async throws -> Void) async throws
    {
        let (backend, directory) = (try Backend.responding(), try PrivateDirectory())
        defer { directory.remove() }
        _ = try directory.write("here.txt", "text")
        let containers = try FakeContainerSource([
            "shop": "listeners: {web: {routes: [{match: {host: shop.example}, respond: {status: 204}}]}}"
        ])
        let yaml = Self.yaml(backend, directory)
        try await serve(yaml: yaml, stopping: [backend], containers: containers.watch) { node in
            try await node.untilReady()
            let endpoint = try #require(try await node.node.adminAddress)
            let admin = AdminClient(endpoint: endpoint, timeout: .seconds(90))
            // The container's route is added after startup, and the reload waits until that update is complete.
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try admin.explain(RequestDryRunQuery(url: "http://shop.example")).status != 204 {
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for the container's route") }
                try await Task.sleep(for: .milliseconds(2))
            }
            try await node.reload(yaml)
            try await body(node, admin, backend, yaml)
        }
    }

    @Test("the explained request is the one that the backend receives")
    func forwardedRequests() async throws {
        let cases: [(target: String, header: String, body: String, route: Int)] = [
            ("/x/../%61pi/y?q=1", "Keep-Alive: 5", "", 1), ("/", "X-Forwarded-For: 192.0.2.7", "", 2),
            ("/", "Content-Type: application/json", #"{"plan":"gold"}"#, 3),
            ("/", "Content-Type: application/json", #"{"plan":"free"}"#, 8),
        ]
        try await withNode { node, admin, backend, yaml in
            for (target, header, body, route) in cases {
                var query = RequestDryRunQuery(url: "http://a\(target)")
                (query.headers, query.body, query.client) = ([header], body, "127.0.0.1")
                let head = "POST \(target) HTTP/1.1\r\nHost: a\r\n\(header)\r\nContent-Length: \(body.utf8.count)"
                #expect(try node.exchange("\(head)\r\n\r\n\(body)").status == 200)
                let printed = ReportFormatter.lines(of: try admin.explain(query))
                #expect(
                    printed.filter { $0.hasPrefix("queue") } == (route == 3 ? ["queue     queue_priority: high"] : [])
                )
                let received = try #require(backend.requests.last)
                let lines = [received.startLine] + received.headers.map { "\($0.name): \($0.value)" }
                let explanation = try admin.explain(query)
                #expect(explanation.request == lines)
                #expect(explanation.route?.number == route)
                // Each node has a random loop detection token.
                let offline = try await Node.explain(query, in: configuration(yaml), systemdSockets: [:]).request
                #expect(offline?.filter { !$0.hasPrefix("CDN-Loop") } == lines.filter { !$0.hasPrefix("CDN-Loop") })
            }
        }
    }

    @Test("the explained response is the one that the client receives")
    func localResponses() async throws {
        try await withNode { node, admin, _, _ in
            for (path, status) in [("/old", 301), ("/here.txt", 200), ("/gone.txt", 404), ("/api/..%2Fx", 400)] {
                let response = try node.exchange("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n")
                let explanation = try admin.explain(RequestDryRunQuery(url: "http://a\(path)"))
                #expect(explanation.status == status && response.status == status, "\(path)")
                #expect(explanation.location == response["location"])
            }
        }
    }

    @Test("an explanation is not counted, limited, mirrored or forwarded")
    func noSideEffects() async throws {
        try await withNode { node, admin, backend, _ in
            func counters() async throws -> [Substring] {
                try await node.admin("/metrics").text.split(separator: "\n").filter { $0.contains("requests") }
            }
            let before = try await counters()
            let explanation = try admin.explain(RequestDryRunQuery(url: "http://a/once"))
            #expect(explanation.filters.map(\.name) == ["rate_limit", "mirror"])
            #expect(try await counters() == before)
            #expect(try admin.status().inFlight == 0)
            #expect(backend.requests.isEmpty)
            #expect(try node.get("/once").status == 200)
        }
    }

    @Test("a route's source is its container or its current line")
    func sources() async throws {
        try await withNode { node, admin, _, yaml in
            #expect(try admin.explain(RequestDryRunQuery(url: "http://shop.example")).route?.source == "container shop")
            #expect(try admin.explain(RequestDryRunQuery(url: "http://a")).route?.source == "test.yaml:12")
            try await node.reload("# A new first line.\n" + yaml)
            #expect(try admin.explain(RequestDryRunQuery(url: "http://a")).route?.source == "test.yaml:13")
        }
    }

    @Test("an admin port without a token explains nothing")
    func access() async throws {
        let backend = try Backend.responding()
        try await serve(routes: ["{pool: main}"], pools: ["main": backend], rest: "admin: {address: \"127.0.0.1:0\"}") {
            node in
            let admin = try Client(try #require(try await node.node.adminAddress))
            #expect(
                try admin.exchange("POST /v1/explain HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n").status == 403
            )
        }
    }

    @Test("the timeouts of the route replace those of the pool")
    func timeouts() async throws {
        try await withNode { _, admin, _, _ in
            for (path, line) in [("/api", "timeouts.response: 2m"), ("/", "timeouts.response: 30s")] {
                let explanation = try admin.explain(RequestDryRunQuery(url: "http://a.example\(path)"))
                #expect(ReportFormatter.lines(of: explanation).contains { $0.hasSuffix(line) })
                #expect(explanation.timeouts?["timeouts.request"] == nil)
            }
        }
    }
}
