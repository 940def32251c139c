import ApusConfiguration
import Base
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("Adding and removing backends", .sockets)
struct AddRemoveBackendCommandTests {
    private static let addition = BackendListOverrideReport(
        pool: "web",
        address: "10.0.1.10:8000",
        change: .added,
        weight: 2,
        originNode: "lb-1",
        secondsUntilExpiry: 90.5
    )

    /// Sends commands to a server with a fixed outcome, and returns what it received and what the client got.
    private func send(
        _ outcome: AddRemoveBackendOutcome,
        _ commands: [AddRemoveBackendCommand]
    ) async throws -> (
        received: [AddRemoveBackendCommand], results: [Result<AddRemoveBackendResponse, AdminClientError>]
    ) {
        let received = Mutex<[AddRemoveBackendCommand]>([])
        var sources = Fixtures.sources()
        sources.changeBackendList = { command in
            received.withLock { $0.append(command) }
            return outcome
        }
        let responses = try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path), sources)) { endpoint in
                try await ServerHarness.blocking {
                    commands.map { command in
                        Result { () throws(AdminClientError) in try AdminClient(of: endpoint).send(command) }
                    }
                }
            }
        }
        return (received.withLock { $0 }, responses)
    }

    @Test("a command reaches the handler intact, and the response has the resulting override")
    func done() async throws {
        let response = AddRemoveBackendResponse(
            pool: "web",
            address: "10.0.1.10:8000",
            backendOverride: Self.addition,
            persistenceError: "the disk is full"
        )
        let commands = [
            AddRemoveBackendCommand(pool: "web", backend: "10.0.1.10:8000", change: .add(weight: nil)),
            AddRemoveBackendCommand(
                pool: "a b",
                backend: "[::1]:80",
                change: .add(weight: 0),
                expiresAfter: .seconds(60)
            ),
            AddRemoveBackendCommand(pool: "web", backend: "unix:/run/a b%.sock", change: .remove),
            AddRemoveBackendCommand(pool: "web", backend: "[::1]:80", change: .remove, expiresAfter: .seconds(3_600)),
        ]
        let (received, responses) = try await send(.done(response), commands)
        #expect(received == commands)
        #expect(try responses.map { try $0.get() } == [response, response, response, response])
    }

    @Test(
        "each rejected outcome maps to its HTTP status",
        arguments: [
            (.invalid("no address"), 400), (.notFound("no pool"), 404), (.conflict("configured"), 409),
            (.unavailable("ending"), 503),
        ] as [(AddRemoveBackendOutcome, Int)]
    )
    func refused(outcome: AddRemoveBackendOutcome, status: Int) async throws {
        let command = AddRemoveBackendCommand(pool: "web", backend: "a:1", change: .remove)
        let response = try await send(outcome, [command]).results[0]
        guard case .failure(.rejected(let actualStatus, let message)) = response else {
            Issue.record("\(response)")
            return
        }
        #expect(actualStatus == status && "\(outcome)".contains(message))
    }

    @Test("the report of active changes includes every JSON key")
    func report() async throws {
        var sources = Fixtures.sources()
        var removed = Self.addition
        (removed.change, removed.weight, removed.secondsUntilExpiry) = (.removed, nil, nil)
        let additions = [Self.addition, removed]
        sources.backendListOverrides = { additions }
        let response = try await ServerHarness.with(ServerHarness.admin(ServerHarness.loopback, sources)) { endpoint in
            try await ServerHarness.blocking {
                let client = AdminClient(of: endpoint)
                return (
                    try client.backendListOverrides(), String(decoding: try client.get("/v1/additions"), as: UTF8.self)
                )
            }
        }
        #expect(response.0 == additions)
        #expect(
            response.1
                == #"{"additions":[{"address":"10.0.1.10:8000","change":"added","expires_seconds":90.5,"#
                + #""origin":"lb-1","pool":"web","weight":2},{"address":"10.0.1.10:8000","change":"removed","#
                + #""expires_seconds":null,"origin":"lb-1","pool":"web","weight":null}]}"# + "\n"
        )
        #expect(
            ReportFormatter.backendListOverrides(additions) == [
                "POOL  ADDRESS         CHANGE   WEIGHT  ENDS IN  CREATED ON",
                "web   10.0.1.10:8000  added         2  1m 30s   lb-1",
                "web   10.0.1.10:8000  removed       -  -        lb-1",
            ]
        )
    }

    @Test(
        "the error for an invalid body explains the expected format",
        arguments: [
            ("{}", #"'address' is missing; send an object such as {"address": "10.0.1.10:8000"}"#),
            (#"{"address": 5}"#, #"'address' is missing; send an object such as {"address": "10.0.1.10:8000"}"#),
            (#"{"address": "a:1", "weight": 257}"#, "weight must be 0 to 256"),
            (#"{"address": "a:1", "weight": null}"#, "weight must be 0 to 256"),
            (#"{"address": "a:1", "wieght": 2}"#, #"unknown key "wieght"; known keys are address, weight, expires"#),
            (
                #"{"address": "a:1", "expires": "0s"}"#,
                #"expires must be a duration such as "30m" or "1h", 1s to 8760h"#
            ),
        ]
    )
    func bad(body: String, message: String) {
        #expect(throws: AdminCommandBodyCodec.ParseError(message: message)) {
            try AddRemoveBackendBodyCodec.parseAddCommand(Array(body.utf8), pool: "web")
        }
    }

    @Test("a pool name round-trips through the backend list path", arguments: ["web", "a b", "ä%"])
    func path(name: String) throws {
        #expect(PoolBackendsAdminAPIPath.matches(PoolBackendsAdminAPIPath.encodedPath(forPool: name)))
        #expect(try PoolBackendsAdminAPIPath.poolName(in: PoolBackendsAdminAPIPath.encodedPath(forPool: name)) == name)
    }

    @Test(
        "other paths do not match the backend list path",
        arguments: ["/v1/pools/backends", "/v1/pools//backends", "/v1/pools/a/backends/", "/v1/pools/a/b/backends"]
    )
    func otherPath(path: String) {
        #expect(!PoolBackendsAdminAPIPath.matches(path))
    }
}
