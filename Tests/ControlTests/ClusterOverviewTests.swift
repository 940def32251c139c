import ApusConfiguration
import Base
import Statistics
import TestTraits
import Testing

@testable import Control

@Suite("Dashboard routes", .sockets, .timeLimit(.minutes(3)))
struct ClusterOverviewTests {
    private static let report: NodeReport = {
        var (backend, pool, report) = (BackendReport(), PoolReport(), NodeReport())
        (backend.name, backend.state) = ("one", .down)
        backend.downStatus = .init(reason: "connection refused", elapsedSeconds: 5)
        backend.traffic = TrafficStats(requests: 90, failures: 6, inFlight: 2, durationBucketCounts: [0, 90])
        (pool.name, pool.traffic, pool.backends) = ("api", backend.traffic, [backend])
        (report.traffic, report.pools) = (backend.traffic, [pool])
        return report
    }()

    private static var sources: AdminHandlers {
        var sources = Fixtures.sources()
        sources.clusterOverview = { query in
            guard query.member != "nobody" else { return nil }
            var overview = ClusterOverview()
            (overview.respondingNode, overview.members, overview.unresponsiveMembers) = (
                "lb-1", Fixtures.members, ["lb-2-1"]
            )
            overview.report = Self.report
            overview.report.pools[0].omitsBackends = query.pools?.contains("api") == false
            return overview
        }
        return sources
    }

    private func get(
        _ target: String,
        _ fields: String = "",
        access: Configuration.AdminAccess = .init(opensBasicCommands: true),
        tokens: AdminTokens? = nil
    ) async throws -> String {
        let server = ServerHarness.admin(ServerHarness.loopback, Self.sources, access: access, tokens: tokens)
        return try await ServerHarness.with(server) { endpoint in
            let host = "Host: \(endpoint.text)\r\n"
            return try await ServerHarness.exchange(
                "GET \(target) HTTP/1.1\r\n\(host)\(fields)Connection: close\r\n\r\n",
                with: endpoint
            )
        }
    }

    @Test(
        "embedded assets are served with a same-origin content security policy",
        arguments: [
            ("/", "text/html"), ("/page.css", "text/css"), ("/page.js", "text/javascript"),
            ("/page.svg", "image/svg+xml"),
        ]
    )
    func files(path: String, type: String) async throws {
        let response = try await get(path)
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\nContent-Type: \(type)"))
        #expect(
            response.contains("\r\nContent-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self';")
        )
        #expect(response.contains("frame-ancestors 'none'") && response.contains("\r\nX-Frame-Options: DENY\r\n"))
    }

    @Test("traffic is reported as rates, for all pools or selected ones")
    func numbers() async throws {
        let response = try await get("/v1/cluster")
        for text in [
            #""name":"one""#, #""reason":"connection refused""#, #""requests_per_second":1.5"#,
            #""failures_per_second":0.1"#,
            #""in_flight":2"#, #""p50_seconds":0.00075"#, #""silent":["lb-2-1"]"#, #""states":{"down":1}"#,
            #""node":"lb-1""#,
        ] { #expect(response.contains(text), "\(text)") }
        #expect(!response.contains("commands_refused"))
        let brief = try await get("/v1/cluster?pool=")
        #expect(!brief.contains(#""name":"one""#) && brief.contains(#""states":{"down":1}"#))
        // Failing backends are listed even when the backends are omitted.
        #expect(brief.contains(#""troubled":[{"backend":"one","reason":"connection refused","state":"down"}]"#))
        #expect(try await get("/v1/cluster?member=nobody").hasPrefix("HTTP/1.1 404 "))
        #expect(try await get("/v1/cluster?pol=web").hasPrefix("HTTP/1.1 400 "))
        #expect(try await get("/v1/cluster", access: .init()).contains(#""commands_refused":"only the node's owner"#))
        #expect(
            try await get("/v1/cluster", access: .init(commandPolicy: .socket)).contains(
                #""commands_refused":"commands are only accepted"#
            )
        )
    }

    @Test("the admin client decodes the overview")
    func client() async throws {
        let overview = try await ServerHarness.with(ServerHarness.admin(ServerHarness.loopback, Self.sources)) {
            endpoint in
            try await ServerHarness.blocking { try AdminClient(of: endpoint).clusterOverview() }
        }
        #expect(overview.report.pools.first?.backends.first?.state == .down)
        #expect(
            overview.report.traffic
                == TrafficStats(
                    requestsPerSecond: 1.5,
                    failuresPerSecond: 0.1,
                    inFlight: 2,
                    medianSeconds: 0.00075,
                    p99Seconds: 0.000995
                )
        )
    }

    @Test("with tokens, the assets are public but the data is not")
    func tokens() async throws {
        try await ServerHarness.withSocketPath { path in
            try ServerHarness.write("secret\n", to: path)
            let tokens = try AdminTokens(tokenFilePath: path)
            #expect(try await get("/", tokens: tokens).hasPrefix("HTTP/1.1 200 "))
            for target in ["/v1/cluster", "/v1/cluster/history", "/v1/cluster/events"] {
                #expect(try await get(target, tokens: tokens).hasPrefix("HTTP/1.1 401 "))
            }
        }
    }

    @Test("events are sent every second until the client disconnects or the server stops")
    func events() async throws {
        let server = ServerHarness.admin(ServerHarness.loopback, Self.sources)
        let rest = try await ServerHarness.with(server) { endpoint in
            try await ServerHarness.blocking {
                let request = "GET /v1/cluster/events HTTP/1.1\r\nHost: \(endpoint.text)\r\n\r\n"
                let leaving = try BlockingSocket(to: endpoint, timeout: .seconds(20))
                try leaving.send(Array(request.utf8))
                _ = try leaving.receive()
                let socket = try BlockingSocket(to: endpoint, timeout: .seconds(20))
                try socket.send(Array(request.utf8))
                var text = ""
                while text.split(separator: "data: {").count < 4 {
                    text += String(decoding: try socket.receive(), as: UTF8.self)
                }
                return text
            }
        }
        // Header names are case-insensitive.
        let head = rest.lowercased()
        #expect(head.contains("content-type: text/event-stream") && head.contains("transfer-encoding: chunked"))
    }

    @Test("cross-origin event streams are rejected")
    func foreignEvents() async throws {
        let response = try await get("/v1/cluster/events", "Sec-Fetch-Site: cross-site\r\n")
        #expect(response.hasPrefix("HTTP/1.1 403 "))
    }
}

@Suite("Dashboard proxy", .sockets, .timeLimit(.minutes(3)))
struct DashboardProxyTests {
    @Test("the link grants access, and dashboard requests are forwarded")
    func relay() async throws {
        try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path))) { endpoint in
                let relay = DashboardProxy(
                    to: AdminClient(of: endpoint),
                    port: 0,
                    group: ServerHarness.group,
                    logger: ServerHarness.logger
                )
                async let serving: Void = relay.run()
                let link = try await relay.oneTimeLoginURL
                let parts = link.dropFirst("http://".count).split(separator: "/", maxSplits: 1).map(String.init)
                let adminEndpoint = try #require(Endpoint(text: parts[0]))
                func sendRequest(_ target: String, _ method: String = "GET", _ fields: String = "") async throws
                    -> String
                {
                    try await ServerHarness.exchange(
                        "\(method) /\(target) HTTP/1.1\r\nHost: \(parts[0])\r\n\(fields)Connection: close\r\n\r\n",
                        with: adminEndpoint
                    )
                }
                let directory = String(parts[1].prefix { $0 != "?" })
                #expect(try await sendRequest(directory).hasPrefix("HTTP/1.1 403 "))
                let welcome = try await sendRequest(parts[1])
                let cookie = try #require(welcome.firstMatch(of: /Set-Cookie: (apus=[0-9a-f]+);/)).1
                let known = "Cookie: \(cookie)\r\n"
                #expect(try await sendRequest(directory, "GET", known).contains("<title>Apus</title>"))
                #expect(try await sendRequest(directory + "metrics", "GET", known).hasPrefix("HTTP/1.1 404 "))
                let body = "Content-Type: application/json\r\nContent-Length: 14\r\nOrigin: http://\(parts[0])\r\n"
                let response = try await ServerHarness.exchange(
                    "PUT /\(directory)v1/pools/api/backends/one HTTP/1.1\r\nHost: \(parts[0])\r\n\(known)\(body)"
                        + "Connection: close\r\n\r\n{\"drain\":true}",
                    with: adminEndpoint
                )
                #expect(response.hasPrefix("HTTP/1.1 200 ") && response.contains(#""pool":"api""#))
                await relay.stop()
                try await serving
            }
        }
    }
}
