import TestTraits
import Testing

@testable import Control

@Suite("Bodies and paths of commands", .sockets)
struct AdminCommandBodyCodecTests {
    private static let path = BackendAdminAPIPath(pool: "a", backend: "b")

    @Test(
        "valid command bodies are parsed",
        arguments: [
            (#"{"weight": 0}"#, .weight(0), nil), (#"{"weight": 256}"#, .weight(256), nil),
            (#" {"weight" : null}"#, .weight(nil), nil), (#"{"drain": true}"#, .drain(true), nil),
            (#"{"drain": false}"#, .drain(false), nil),
            (#"{"drain": true, "expires": "90m"}"#, .drain(true), .seconds(5_400)),
            (#"{"expires": "1s", "weight": 3}"#, .weight(3), .seconds(1)),
        ] as [(String, BackendOverrideCommand.Change, Duration?)]
    )
    func valid(body: String, change: BackendOverrideCommand.Change, expires: Duration?) throws {
        let command = BackendOverrideCommand(pool: "a", backend: "b", change: change, expiresAfter: expires)
        #expect(try AdminCommandBodyCodec.parseBackendCommand(Array(body.utf8), path: Self.path) == command)
    }

    @Test("keep makes an override outlast service discovery")
    func kept() throws {
        let read = try AdminCommandBodyCodec.parseBackendCommand(
            Array(#"{"drain": true, "keep": true}"#.utf8),
            path: Self.path
        )
        #expect(
            read
                == BackendOverrideCommand(pool: "a", backend: "b", change: .drain(true), survivesDiscoveryRemoval: true)
        )
    }

    @Test(
        "an invalid body gets a specific error",
        arguments: [
            ("", #"the body is not valid JSON; send an object such as {"weight": 2} or {"drain": true}"#),
            ("{", #"the body is not valid JSON; send an object such as {"weight": 2} or {"drain": true}"#),
            ("[1]", #"the body must be an object such as {"weight": 2} or {"drain": true}"#),
            ("null", #"the body must be an object such as {"weight": 2} or {"drain": true}"#),
            ("{}", "the body must have exactly one of 'weight' and 'drain'"),
            (#"{"expires": "1h"}"#, "the body must have exactly one of 'weight' and 'drain'"),
            (#"{"weight": 1, "drain": true}"#, "the body must have exactly one of 'weight' and 'drain'"),
            (
                #"{"wieght": 1, "drain": true}"#,
                #"unknown key "wieght"; known keys are weight, drain, expires, keep, min_up"#
            ),
            (#"{"drain": false, "min_up": 1}"#, "min_up must be a number of backends, and requires drain: true"),
            (#"{"weight": -1}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"weight": 257}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"weight": 1.5}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"weight": "2"}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"weight": true}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"weight": {"value": 1}}"#, "weight must be 0 to 256, or null for the configured one"),
            (#"{"drain": 1}"#, "drain must be true or false"), (#"{"drain": null}"#, "drain must be true or false"),
            (
                #"{"drain": false, "expires": "1h"}"#,
                "'expires' and 'keep' require a weight or drain: true; omit them when clearing an override"
            ),
            (
                #"{"weight": null, "expires": "1h"}"#,
                "'expires' and 'keep' require a weight or drain: true; omit them when clearing an override"
            ),
            (
                #"{"weight": null, "keep": true}"#,
                "'expires' and 'keep' require a weight or drain: true; omit them when clearing an override"
            ),
            (#"{"drain": true, "keep": 1}"#, "keep must be true or false"),
            (#"{"drain": true, "keep": true, "expires": "1h"}"#, "'expires' and 'keep' are mutually exclusive"),
            (#"{"drain": true, "expires": 60}"#, #"expires must be a duration such as "30m" or "1h", 1s to 8760h"#),
            (#"{"drain": true, "expires": "0s"}"#, #"expires must be a duration such as "30m" or "1h", 1s to 8760h"#),
            (#"{"drain": true, "expires": "soon"}"#, #"expires must be a duration such as "30m" or "1h", 1s to 8760h"#),
        ]
    )
    func invalid(body: String, message: String) {
        #expect(throws: AdminCommandBodyCodec.ParseError(message: message)) {
            try AdminCommandBodyCodec.parseBackendCommand(Array(body.utf8), path: Self.path)
        }
    }

    @Test("a deeply nested body is rejected")
    func deep() {
        let body = #"{"weight":"# + String(repeating: #"{"a":"#, count: 10_000)
        #expect(throws: AdminCommandBodyCodec.ParseError.self) {
            try AdminCommandBodyCodec.parseBackendCommand(Array(body.utf8), path: Self.path)
        }
        let closed = String(repeating: "[", count: 30_000) + String(repeating: "]", count: 30_000)
        #expect(throws: AdminCommandBodyCodec.ParseError.self) {
            try AdminCommandBodyCodec.parseBackendCommand(Array(closed.utf8), path: Self.path)
        }
    }

    @Test("the node drain body is parsed")
    func node() throws {
        #expect(try AdminCommandBodyCodec.parseNodeDrain(Array(#"{"drain": true}"#.utf8)) == (true, false))
        #expect(try AdminCommandBodyCodec.parseNodeDrain(Array(#"{"drain": true, "host": true}"#.utf8)) == (true, true))
        #expect(try AdminCommandBodyCodec.parseNodeDrain(Array(#"{"drain": false}"#.utf8)) == (false, false))
        let expected = AdminCommandBodyCodec.ParseError(message: #"the body must be an object such as {"drain": true}"#)
        #expect(throws: expected) { try AdminCommandBodyCodec.parseNodeDrain(Array("{}".utf8)) }
        #expect(throws: AdminCommandBodyCodec.ParseError.self) {
            try AdminCommandBodyCodec.parseNodeDrain(Array(#"{"weight": 1}"#.utf8))
        }
    }

    @Test(
        "commands round-trip through their JSON body",
        arguments: [
            .init(pool: "a", backend: "b", change: .weight(7)), .init(pool: "a", backend: "b", change: .weight(nil)),
            .init(pool: "a", backend: "b", change: .drain(false)),
            .init(pool: "a", backend: "b", change: .drain(true), expiresAfter: .seconds(3_600)),
            .init(pool: "a", backend: "b", change: .weight(0), survivesDiscoveryRemoval: true),
        ] as [BackendOverrideCommand]
    )
    func written(command: BackendOverrideCommand) throws {
        #expect(
            try AdminCommandBodyCodec.parseBackendCommand(
                Array(AdminCommandBodyCodec.encode(command).utf8),
                path: Self.path
            ) == command
        )
    }

    @Test(
        "names round-trip through the path",
        arguments: [
            "one", "10.0.1.10:8000", "unix:/run/app.sock", "[fe80::1%eth0]:80", "a b", "ä", "%2F", "/", "a/backends/b",
        ]
    )
    func path(name: String) throws {
        let path = BackendAdminAPIPath(pool: "api", backend: name)
        #expect(try BackendAdminAPIPath(path.encodedPath) == path)
        #expect(path.encodedPath.dropFirst("/v1/pools/api/backends/".count).contains("/") == false)
        #expect(BackendAdminAPIPath.matches(path.encodedPath))
    }

    @Test("a backend name may contain an unescaped slash")
    func plainSlash() throws {
        #expect(
            try BackendAdminAPIPath("/v1/pools/api/backends/unix:/run/app.sock")
                == BackendAdminAPIPath(pool: "api", backend: "unix:/run/app.sock")
        )
    }

    @Test(
        "other paths do not match the backend path",
        arguments: [
            "/", "/v1/pools", "/v1/pools/api", "/v1/pools/api/backends", "/v1/pools/api/backends/",
            "/v1/pools//backends/a", "/v1/pools/api/backend/a", "/v2/pools/api/backends/a",
        ]
    )
    func otherPath(path: String) throws {
        #expect(try BackendAdminAPIPath(path) == nil)
        #expect(!BackendAdminAPIPath.matches(path))
    }

    @Test("invalid percent-encoding is rejected", arguments: ["%", "%4", "%zz", "a%2", "%ff", "%C3", "%+1"])
    func badEncoding(name: String) {
        #expect(throws: AdminCommandBodyCodec.ParseError.self) {
            try BackendAdminAPIPath("/v1/pools/api/backends/\(name)")
        }
        #expect(throws: AdminCommandBodyCodec.ParseError.self) {
            try BackendAdminAPIPath("/v1/pools/\(name)/backends/a")
        }
    }
}
