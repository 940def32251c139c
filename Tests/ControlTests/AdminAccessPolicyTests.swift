import ApusConfiguration
import Base
import TestSupport
import TestTraits
import Testing

@testable import Control

@Suite("Admin API access control", .sockets, .timeLimit(.minutes(3)))
struct AdminAccessPolicyTests {
    /// A request without connection-level headers.
    struct Request: Sendable {
        var method = "GET"
        var path = "/v1/status"
        var body = ""

        static let status = Request()
        static let metrics = Request(path: "/metrics")
        static let ready = Request(path: "/readyz")
        static let drain = Request(method: "PUT", path: "/v1/pools/api/backends/one", body: #"{"drain": true}"#)
        static let nodeDrain = Request(method: "PUT", path: "/v1/node", body: #"{"drain": true}"#)
        static let reload = Request(method: "POST", path: "/v1/reload")
        static let forget = Request(method: "DELETE", path: "/v1/members/lb-2")
        static let check = Request(method: "POST", path: "/v1/members/check")

        static let openCommands = [drain, nodeDrain, reload]
        static let laterCommands = [forget, check]
    }

    private static let token = "0123456789abcdef"
    private static let report = ConnectivityReport(members: [], passingPathCount: 0, failedPaths: [])

    /// Sends a request with the given header lines, including `Host`, and expects a status.
    private func expect(
        _ status: Int,
        _ request: Request,
        _ fields: [String],
        at endpoint: Endpoint,
        sourceLocation: Testing.SourceLocation = #_sourceLocation
    ) async throws {
        let type = request.method == "GET" ? [] : ["Content-Type: application/json"]
        let length = ["Content-Length: \(request.body.utf8.count)", "Connection: close", "", request.body]
        let lines = ["\(request.method) \(request.path) HTTP/1.1"] + fields + type + length
        let response = try await ServerHarness.exchange(lines.joined(separator: "\r\n"), with: endpoint)
        let found = response.split(separator: " ").dropFirst().first
        #expect(found == "\(status)", "\(request.method) \(request.path) \(fields)", sourceLocation: sourceLocation)
    }

    private func server(
        _ endpoint: Endpoint = ServerHarness.loopback,
        _ access: Configuration.AdminAccess = .init(),
        tokens: AdminTokens? = nil
    ) -> AdminServer {
        let sources = Fixtures.sources(checkMembers: { Self.report })
        return ServerHarness.admin(endpoint, sources, access: access, tokens: tokens)
    }

    /// Runs `body` with tokens loaded from a file with these lines.
    private func withTokens(_ lines: String, _ body: (AdminTokens, String) async throws -> Void) async throws {
        try await ServerHarness.withSocketPath { path in
            try ServerHarness.write(lines, to: path)
            try await body(try AdminTokens(tokenFilePath: path), path)
        }
    }

    // MARK: Browsers

    @Test(
        "browsers may read only through a Host that is safe from DNS rebinding",
        arguments: [
            ("127.0.0.1:9901", 200), ("127.0.0.1", 200), ("[::1]:9901", 200), ("[::1]", 200), ("localhost:9901", 200),
            ("LocalHost", 200), ("lb.example.com:9901", 200), ("LB.example.com", 200), ("evil.example:9901", 403),
            ("localhost.evil.example", 403), ("127.0.0.1.evil.example:9901", 403), ("", 403), ("unix:/x", 403),
        ]
    )
    func browserReads(host: String, status: Int) async throws {
        try await ServerHarness.with(server(ServerHarness.loopback, .init(allowedHostNames: ["lb.example.com"]))) {
            endpoint in
            for field in ["Sec-Fetch-Site: none", "sec-fetch-mode: navigate", "Origin: http://\(host)"] {
                for request in [Request.status, .metrics, .ready] {
                    try await expect(status, request, ["Host: \(host)", field], at: endpoint)
                }
            }
        }
    }

    @Test(
        "browser commands must be same-origin or come from a configured host",
        arguments: [
            (["Host: 127.0.0.1:9901", "Origin: http://127.0.0.1:9901"], 200),
            (["Host: localhost:9901", "Origin: http://localhost:9901"], 200),
            (["Host: lb.example.com", "Origin: https://lb.example.com"], 200),
            (["Host: 127.0.0.1:9901", "Origin: https://lb.example.com:8443"], 200),
            (["Host: evil.example:9901", "Origin: http://evil.example:9901"], 403),
            (["Host: 127.0.0.1:9901", "Origin: http://evil.example:9901"], 403),
            (["Host: 127.0.0.1:9901", "Origin: http://203.0.113.7"], 403),
            (["Host: 127.0.0.1:9901", "Origin: null"], 403),
            (["Host: 127.0.0.1:9901", "Sec-Fetch-Site: same-origin"], 403),
            (["Host: 127.0.0.1", "Origin: http://127.0.0.1", "Origin: http://evil.example"], 403),
        ]
    )
    func browserCommands(fields: [String], status: Int) async throws {
        let access = Configuration.AdminAccess(allowedHostNames: ["lb.example.com"], opensBasicCommands: true)
        try await ServerHarness.with(server(ServerHarness.loopback, access)) { endpoint in
            for request in Request.openCommands {
                try await expect(status, request, fields, at: endpoint)
            }
        }
    }

    @Test("non-browser clients may send any Host", arguments: ["apus", "lb-1.internal:9901", "evil.example"])
    func others(host: String) async throws {
        try await ServerHarness.with(server(ServerHarness.loopback, .init(opensBasicCommands: true))) { endpoint in
            for request in [Request.status, .metrics, .ready] + Request.openCommands {
                try await expect(200, request, ["Host: \(host)"], at: endpoint)
            }
        }
    }

    // MARK: Tokens

    @Test("the owner's client commands a port, also after a restart and on any address of a wildcard")
    func owner() async throws {
        let reservation = try RefusingPort(host: "0.0.0.0")
        defer { withExtendedLifetime(reservation) {} }
        let port = reservation.number
        let client = AdminClient(endpoint: .ip("127.0.0.2", port: port), timeout: .seconds(60), prefersOwnerToken: true)
        for _ in 0..<2 {
            ProcessSpawner.waitForPendingSpawn()
            let report = try await ServerHarness.with(server(.ip("0.0.0.0", port: port))) { _ in
                try await ServerHarness.blocking { try client.checkConnectivity().report }
            }
            #expect(report == Self.report)
        }
    }

    @Test("without a token, TCP accepts only basic commands, and only if they are opened", arguments: [false, true])
    func withoutToken(isOpen: Bool) async throws {
        try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(
                server(
                    ServerHarness.loopback,
                    .init(additionalListenAddresses: [.unix(path)], opensBasicCommands: isOpen)
                )
            ) { tcp in
                for request in Request.laterCommands {
                    try await expect(403, request, ["Host: x"], at: tcp)
                    try await expect(200, request, ["Host: x"], at: .unix(path))
                }
                for request in Request.openCommands {
                    try await expect(isOpen ? 200 : 403, request, ["Host: x"], at: tcp)
                    try await expect(200, request, ["Host: x"], at: .unix(path))
                }
                for request in [Request.status, .metrics, .ready] {
                    try await expect(200, request, ["Host: x"], at: tcp)
                }
            }
        }
    }

    @Test("with a token file, TCP requires a token for everything except probes")
    func token() async throws {
        let all = [Request.status, .metrics] + Request.openCommands + Request.laterCommands
        try await withTokens("# of the operators\n\(Self.token)\n\nsecond\n") { tokens, _ in
            try await ServerHarness.with(server(tokens: tokens)) { endpoint in
                for request in all {
                    try await expect(200, request, ["Host: x", "Authorization: Bearer \(Self.token)"], at: endpoint)
                    try await expect(401, request, ["Host: x"], at: endpoint)
                }
                try await expect(200, .status, ["Host: x", "Authorization: bearer  second"], at: endpoint)
                for bad in ["Bearer \(Self.token)0", "Bearer 012345", "Basic \(Self.token)", "Bearer", Self.token] {
                    try await expect(401, .status, ["Host: x", "Authorization: \(bad)"], at: endpoint)
                }
                try await expect(200, .ready, ["Host: x"], at: endpoint)
            }
        }
    }

    @Test("a client with a token succeeds, and one without gets a remedy")
    func client() async throws {
        try await withTokens(Self.token) { tokens, _ in
            try await ServerHarness.with(server(tokens: tokens)) { endpoint in
                try await ServerHarness.blocking {
                    let client = AdminClient(of: endpoint, token: Self.token)
                    let (status, report) = (try client.status(), try client.checkConnectivity().report)
                    #expect(status == Fixtures.status && report == Self.report)
                    let rejection = AdminClientError.rejected(
                        status: 401,
                        message: "a token from this node's admin.token_file is required; pass it with --token-file"
                    )
                    #expect(throws: rejection) { try AdminClient(of: endpoint).status() }
                }
                let response = try await ServerHarness.exchange(
                    "GET /v1/status HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
                    with: endpoint
                )
                #expect(response.contains("\r\nWWW-Authenticate: Bearer realm=\"apus\"\r\n"))
            }
        }
    }

    @Test("reloaded tokens take effect only when activated")
    func reloadTokens() async throws {
        try await withTokens("old") { tokens, path in
            try ServerHarness.write("new", to: path)
            let use = try tokens.prepareReload()
            #expect(
                tokens.accepts(authorizationHeaders: ["Bearer old"])
                    && !tokens.accepts(authorizationHeaders: ["Bearer new"])
            )
            use()
            #expect(
                tokens.accepts(authorizationHeaders: ["Bearer new"])
                    && !tokens.accepts(authorizationHeaders: ["Bearer old"])
            )
            try ServerHarness.write("", to: path)
            #expect(throws: TokenFile.LoadError.self) { _ = try tokens.prepareReload() }
            #expect(tokens.accepts(authorizationHeaders: ["Bearer new"]))
        }
    }

    @Test("commands can be restricted to Unix sockets, even for clients with a token")
    func socketOnly() async throws {
        try await withTokens(Self.token) { tokens, path in
            let socket = Endpoint.unix(path + "ocket")
            let access = Configuration.AdminAccess(additionalListenAddresses: [socket], commandPolicy: .socket)
            let clients: [(AdminTokens?, String)] = [
                (nil, "Accept: */*"), (tokens, "Authorization: Bearer \(Self.token)"),
            ]
            for (tokens, field) in clients {
                try await ServerHarness.with(server(ServerHarness.loopback, access, tokens: tokens)) { tcp in
                    try await expect(200, .metrics, ["Host: x", field], at: tcp)
                    for request in Request.openCommands + Request.laterCommands {
                        try await expect(403, request, ["Host: x", field], at: tcp)
                        try await expect(200, request, ["Host: x"], at: socket)
                    }
                }
            }
        }
    }

    // MARK: Metrics

    @Test("the metrics server serves only metrics")
    func metrics() async throws {
        let server = MetricsServer(
            endpoint: ServerHarness.loopback,
            sources: Fixtures.sources(),
            group: ServerHarness.group,
            logger: ServerHarness.logger
        )
        try await ServerHarness.with(server) { endpoint in
            try await expect(200, .metrics, ["Host: x"], at: endpoint)
            try await expect(405, .init(method: "POST", path: "/metrics"), ["Host: x"], at: endpoint)
            for request in [Request.status, .ready] + Request.openCommands + Request.laterCommands {
                try await expect(404, request, ["Host: x"], at: endpoint)
            }
        }
    }
}
