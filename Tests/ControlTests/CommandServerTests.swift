import ApusConfiguration
import Base
import Statistics
import Synchronization
import TestTraits
import Testing

@testable import Control

/// Records the commands that a node receives.
private final class Commands: Sendable {
    private let backends = Mutex<[BackendOverrideCommand]>([])
    private let drains = Mutex<[Bool]>([])
    private let names = Mutex<[String?]>([])

    var received: [BackendOverrideCommand] { backends.withLock { $0 } }
    var drained: [Bool] { drains.withLock { $0 } }
    /// The names of the queried pools, with nil for a query of all pools.
    var queriedPools: [String?] { names.withLock { $0 } }

    func sources(_ outcome: AdminCommandOutcome = .done) -> AdminHandlers {
        var sources = Fixtures.sources(
            override: { command in
                self.backends.withLock { $0.append(command) }
                return outcome
            },
            nodeDrain: { isDraining in
                self.drains.withLock { $0.append(isDraining) }
                return outcome
            }
        )
        let (pools, backends) = (sources.pools, sources.findBackendReports)
        sources.pools = {
            self.names.withLock { $0.append(nil) }
            return await pools()
        }
        sources.findBackendReports = { pool, name in
            self.names.withLock { $0.append(pool) }
            return await backends(pool, name)
        }
        return sources
    }
}

@Suite("Commands over the admin endpoint", .sockets)
struct CommandServerTests {
    @Test("a command reaches the handler intact, and the response has the backend")
    func override() async throws {
        let commands = Commands()
        let sent = [
            BackendOverrideCommand(pool: "api", backend: "one", change: .weight(5)),
            BackendOverrideCommand(pool: "api", backend: "two", change: .drain(true), expiresAfter: .seconds(3_600)),
            BackendOverrideCommand(pool: "api", backend: "two", change: .drain(false)),
        ]
        let responses = try await with(commands.sources()) { client in try sent.map { try client.send($0) } }
        #expect(commands.received == sent)
        #expect(
            responses.map(\.backend)
                == [Fixtures.pools[0].backends[0], Fixtures.pools[0].backends[1], Fixtures.pools[0].backends[1]]
        )
        // Querying all pools would take seconds on a node with thousands of them.
        #expect(Set(commands.queriedPools) == ["api"])
    }

    @Test("a node can be drained and undrained")
    func node() async throws {
        let commands = Commands()
        let responses = try await with(commands.sources()) { client in
            [try client.setNodeDrain(true), try client.setNodeDrain(false)]
        }
        #expect(commands.drained == [true, false])
        #expect(responses == [Fixtures.status, Fixtures.status])
    }

    @Test("members are listed")
    func members() async throws {
        #expect(try await with(Fixtures.sources()) { try $0.members() } == Fixtures.members)
    }

    @Test("a member can be forgotten whatever characters its name has", arguments: ["lb-1", "lb-1~2", "a b/c%", "ö"])
    func forget(name: String) async throws {
        let names = Mutex<[String]>([])
        let sources = Fixtures.sources(forgetMember: { name in
            names.withLock { $0.append(name) }
            return .done
        })
        try await with(sources) { try $0.forgetMember(name) }
        #expect(names.withLock { $0 } == [name])
    }

    @Test("a failure to forget a member carries the reason")
    func notForgotten() async throws {
        let rejection = try await with(Fixtures.sources(forgetMember: { _ in .conflict("it lives") })) { client in
            failure { try client.forgetMember("lb-1") }
        }
        #expect(rejection == .rejected(status: 409, message: "it lives"))
    }

    @Test("the connectivity check returns its report, or an error on a standalone node")
    func check() async throws {
        let report = ConnectivityReport(
            members: [.init(name: "lb-1", address: "10.0.0.5:7946", responseStatus: .responded)],
            passingPathCount: 2,
            failedPaths: [.init(from: "lb-1", to: "lb-2", isUDPReachable: nil, isTCPReachable: false)]
        )
        let response = try await with(Fixtures.sources(checkMembers: { report })) { try $0.checkConnectivity() }
        #expect(response.report == report)
        #expect(
            String(decoding: response.json, as: UTF8.self)
                == #"{"faults":[{"from":"lb-1","tcp":false,"to":"lb-2","udp":null}],"#
                + #""members":[{"address":"10.0.0.5:7946","answer":"told","living":true,"name":"lb-1"}],"passing":2}"#
                + "\n"
        )
        let rejection = try await with(Fixtures.sources()) { client in failure { _ = try client.checkConnectivity() } }
        #expect(rejection == .rejected(status: 503, message: "this node is not currently in a cluster"))
    }

    @Test("an override of a removed backend can be cleared")
    func gone() async throws {
        let commands = Commands()
        let sent = [
            BackendOverrideCommand(pool: "api", backend: "three", change: .weight(nil)),
            BackendOverrideCommand(pool: "web", backend: "one", change: .drain(false)),
        ]
        let responses = try await with(commands.sources()) { client in try sent.map { try client.send($0) } }
        #expect(commands.received == sent && responses.map(\.backend) == [nil, nil])
    }

    @Test("an override that was not persisted succeeds, and the response has the reason")
    func notKept() async throws {
        let command = BackendOverrideCommand(pool: "api", backend: "one", change: .drain(true))
        let kept = try await with(Commands().sources()) { try $0.send(command) }
        #expect(kept == BackendOverrideResponse(pool: "api", backend: Fixtures.pools[0].backends[0]))
        let unkept = try await with(Commands().sources(.notPersisted("the disk is full"))) { try $0.send(command) }
        #expect(unkept.persistenceError == "the disk is full" && unkept.backend == kept.backend)
        let sources = Commands().sources(.notPersisted("the disk is full"))
        let response = try await ServerHarness.with(ServerHarness.admin(ServerHarness.loopback, sources)) {
            try await put("/v1/pools/api/backends/one", #"{"drain": true}"#, $0)
        }
        #expect(response.contains(#""not_kept":"the disk is full""#))
    }

    @Test("an unknown pool or backend gets 404, and no command runs")
    func missing() async throws {
        let commands = Commands()
        let failures = try await with(commands.sources()) { client in
            ["web", "api"].map { pool in
                failure {
                    _ = try client.send(BackendOverrideCommand(pool: pool, backend: "three", change: .drain(true)))
                }
            }
        }
        #expect(
            failures == [
                .rejected(status: 404, message: #"no pool is named "web""#),
                .rejected(status: 404, message: #"no backend of the pool "api" is named "three""#),
            ]
        )
        #expect(commands.received == [])
    }

    @Test(
        "each rejected outcome maps to its HTTP status",
        arguments: [
            (.notFound("gone"), 404, "gone"),
            (.conflict("the node is shutting down"), 409, "the node is shutting down"),
            (.unavailable("too many"), 503, "too many"), (.unsupported, 503, "this node does not accept commands"),
        ] as [(AdminCommandOutcome, Int, String)]
    )
    func outcomes(outcome: AdminCommandOutcome, status: Int, message: String) async throws {
        let failures = try await with(Commands().sources(outcome)) { client in
            [
                failure {
                    _ = try client.send(BackendOverrideCommand(pool: "api", backend: "one", change: .drain(true)))
                },
                failure { _ = try client.setNodeDrain(true) },
            ]
        }
        let expected = AdminClientError.rejected(status: status, message: message)
        #expect(failures == [expected, expected])
    }

    @Test(
        "a non-JSON Content-Type is rejected before the body is parsed",
        arguments: ["text/plain", "application/x-www-form-urlencoded", "application/jsonx", ""]
    )
    func wrongType(type: String) async throws {
        let commands = Commands()
        let responses = try await ServerHarness.with(ServerHarness.admin(ServerHarness.loopback, commands.sources())) {
            [
                try await put("/v1/pools/api/backends/one", #"{"drain": true}"#, type: type, $0),
                try await put("/v1/node", #"{"drain": true}"#, type: type, $0),
            ]
        }
        for response in responses {
            #expect(response.hasPrefix("HTTP/1.1 415 Unsupported Media Type\r\n"))
            #expect(
                response.hasSuffix(
                    #"{"error":{"message":"a command must have Content-Type: application/json"}}"# + "\n"
                )
            )
        }
        #expect(commands.received.isEmpty && commands.drained.isEmpty)
    }

    @Test("Content-Type may have parameters", arguments: ["application/json; charset=utf-8", "Application/JSON;x=1"])
    func typeWithParameters(type: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            try await put("/v1/pools/api/backends/one", #"{"drain": true}"#, type: type, $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(response.contains(#""pool":"api""#))
    }

    @Test("an invalid command gets 400 with the reason", arguments: ["/v1/pools/api/backends/one", "/v1/node"])
    func badBody(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) { try await put(path, #"{"drain": 1}"#, $0) }
        #expect(response.hasPrefix("HTTP/1.1 400 Bad Request\r\n"))
        #expect(response.hasSuffix(#"{"error":{"message":"drain must be true or false"}}"# + "\n"))
    }

    @Test("a badly encoded path gets 400")
    func badPath() async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            try await put("/v1/pools/api/backends/%zz", #"{"drain": true}"#, $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 400 Bad Request\r\n"))
    }

    @Test("an oversized body gets 413", arguments: ["/v1/pools/api/backends/one", "/v1/node"])
    func largeBody(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) { endpoint in
            let head = "PUT \(path) HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
            return try await ServerHarness.exchange(head + "Content-Length: 65537\r\n\r\n", with: endpoint)
        }
        #expect(response.hasPrefix("HTTP/1.1 413 "))
    }

    @Test(
        "command paths reject other methods",
        arguments: [
            ("/v1/pools/api/backends/one", "get, head, put, delete"),
            ("/v1/pools/api/backends/a%2Fb", "get, head, put, delete"),
            ("/v1/pools/x/backends/a/b", "get, head, put, delete"), ("/v1/pools/api/backends", "post"),
            ("/v1/node", "put"),
        ]
    )
    func otherMethods(path: String, allowed: String) async throws {
        let responses = try await ServerHarness.with(ServerHarness.admin()) { endpoint in
            var responses: [String] = []
            for method in ["GET", "PATCH", "OPTIONS"] where !allowed.contains(method.lowercased()) {
                let request = "\(method) \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                responses.append(try await ServerHarness.exchange(request, with: endpoint))
            }
            return responses
        }
        for response in responses {
            #expect(response.hasPrefix("HTTP/1.1 405 Method Not Allowed\r\n"))
            #expect(response.lowercased().contains("\r\nallow: \(allowed)\r\n"))
            // A CORS preflight must not be granted.
            #expect(!response.lowercased().contains("access-control-"))
        }
    }

    @Test(
        "paths similar to command paths get 404",
        arguments: ["/v1/pools/api", "/v1/pools/api/backends/", "/v1/nodes"]
    )
    func noSuchPath(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) { try await put(path, "{}", $0) }
        #expect(response.hasPrefix("HTTP/1.1 404 Not Found\r\n"))
        #expect(response.hasSuffix(#"{"error":{"message":"no such path: \#(path)"}}"# + "\n"))
    }

    @Test("the health endpoint has no command routes")
    func health() async throws {
        let response = try await ServerHarness.with(ServerHarness.health()) {
            try await put("/v1/node", #"{"drain": true}"#, $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 404 Not Found\r\n"))
    }

    /// Runs a client over a Unix socket, which accepts all commands.
    private func with<Result: Sendable>(
        _ sources: AdminHandlers,
        _ body: @escaping @Sendable (AdminClient) throws -> Result
    ) async throws -> Result {
        try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path), sources)) { endpoint in
                try await ServerHarness.blocking { try body(AdminClient(of: endpoint)) }
            }
        }
    }

    private func put(
        _ path: String,
        _ body: String,
        type: String = "application/json",
        _ endpoint: Endpoint
    ) async throws -> String {
        let head = "PUT \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
        let typeField = type.isEmpty ? "" : "Content-Type: \(type)\r\n"
        let request = head + typeField + "Content-Length: \(body.utf8.count)\r\n\r\n" + body
        return try await ServerHarness.exchange(request, with: endpoint)
    }
}

private func failure(_ body: () throws -> Void) -> AdminClientError? {
    do {
        try body()
        return nil
    } catch {
        return error as? AdminClientError
    }
}
