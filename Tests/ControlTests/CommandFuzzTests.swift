import NIOHTTP1
import Synchronization
import TestSupport
import TestTraits
import Testing

@testable import Control

@Suite("Admin API fuzz tests", .sockets, DedicatedThreadsTrait.cpuBound)
struct CommandFuzzTests {
    private static let names = [
        "api", "one", "10.0.1.10:8000", "unix:/run/a.sock", "[::1]:80", "a b", "ä", "%2F", "/", "%", "\n", "?", "#",
        "backends",
    ]

    @Test("names round-trip through paths, and any parsed path re-encodes consistently")
    func paths() async throws {
        try await checkProperty(2_000) { generator in
            let name = generator.text(of: Self.names, below: 4)
            let path = BackendAdminAPIPath(pool: generator.element(Self.names), backend: name.isEmpty ? "a" : name)
            try #require(try BackendAdminAPIPath(path.encodedPath) == path, "\(path)")
            try #require(path.encodedPath.utf8.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "?") })
            try #require(
                try MemberAdminAPIPath.memberName(in: MemberAdminAPIPath.encodedPath(forMember: path.backend))
                    == path.backend
            )
            let changed = generator.mutated(
                path.encodedPath,
                changes: 2,
                pieces: ["/", "%", "%2", "%2F", "%ff", "%C3%A4", "//", "backends"]
            )
            do throws(AdminCommandBodyCodec.ParseError) {
                guard let read = try BackendAdminAPIPath(changed) else { return }
                guard try BackendAdminAPIPath(read.encodedPath) == read else {
                    throw AdminCommandBodyCodec.ParseError(message: changed)
                }
            } catch {
                try #require(error == AdminPathSegment.decodingError)
            }
        }
    }

    private static let bodies = [
        #"{"weight": 2, "expires": "90m"}"#, #"{"weight": null}"#, #"{"drain": true, "expires": "1h"}"#,
        #"{"drain": true, "keep": true}"#,
        #"{"drain": false}"#, "{}", "",
    ]
    private static let pieces = [
        "{", "}", "[", "]", ",", ":", "\"", "null", "true", "256", "257", "-", ".5", "e9", #""drain": true"#,
        #""a": {}"#, "\\u0000", "\u{FEFF}",
        "\"1s\"", " ",
    ]

    @Test("a body parses to a valid command that round-trips, or fails with an error")
    func bodies() async throws {
        var taken = 0
        try await checkProperty(1_500) { generator in
            var body = generator.element(Self.bodies)
            if generator.chance(70) { body = generator.mutated(body, changes: 2, pieces: Self.pieces) }
            do throws(AdminCommandBodyCodec.ParseError) {
                let path = BackendAdminAPIPath(pool: "a", backend: "b")
                let command = try AdminCommandBodyCodec.parseBackendCommand(Array(body.utf8), path: path)
                taken += 1
                var isGood =
                    try AdminCommandBodyCodec.parseBackendCommand(
                        Array(AdminCommandBodyCodec.encode(command).utf8),
                        path: path
                    ) == command
                if case .weight(let weight?) = command.change { isGood = isGood && (0...256).contains(weight) }
                if command.change.isReset {
                    isGood = isGood && command.expiresAfter == nil && !command.persistsWhenBackendLeavesPool
                }
                guard isGood else { throw AdminCommandBodyCodec.ParseError(message: "") }
            } catch {
                try #require(!error.message.isEmpty && error.message.count < 300, "\(body)")
            }
        }
        if FuzzSettings.triesAllSeeds { #expect(taken > 100, "there are good ones") }
    }

    @Test("every request gets a response, and only valid ones run a command")
    func requests() async throws {
        let received = ReceivedCommands()
        let sources = Fixtures.sources(
            override: { command in
                received.commands.withLock { $0.append(command) }
                return .done
            }
        )
        let table = ControlServerRouter(routes: ControlRoutes.adminRoutes(sources), logger: ServerHarness.logger)
        let paths = [
            "/v1/pools/api/backends/one", "/v1/pools/api/backends/two", "/v1/node", "/v1/reload", "/v1/members/lb-1",
            "/v1/members/check",
            "/v1/pools", "/livez", "http://a/v1/status?x", "*",
        ]
        let statuses: Set<UInt> = [200, 400, 404, 405, 409, 415, 422, 503]
        try await checkProperty(1_000) { generator in
            let method = generator.element([
                HTTPMethod.GET, .HEAD, .PUT, .PUT, .PUT, .POST, .DELETE, .OPTIONS, .RAW(value: "X"),
            ])
            var path = generator.element(paths)
            if generator.chance(30) {
                path = generator.mutated(path, changes: 1, pieces: ["/", "%", "%20", "?", "..", "x"])
            }
            let type = generator.element([
                "application/json", "application/json", "Application/JSON; charset=utf-8", "text/plain", "",
            ])
            let head = HTTPRequestHead(version: .http1_1, method: method, uri: path, headers: ["Content-Type": type])
            var request = ControlRequest(head)
            request.body = Array(
                generator.mutated(generator.element(Self.bodies), changes: 1, pieces: Self.pieces).utf8
            )
            received.commands.withLock { $0 = [] }
            let response = await table.respond(to: request)
            try #require(statuses.contains(response.status.code), "\(method) \(path): \(response.status)")
            let commands = received.commands.withLock { $0 }
            try #require(
                commands.count <= 1 && (commands.isEmpty || response.status == .ok && method == .PUT),
                "\(method) \(path)"
            )
            for command in commands {
                // A command that clears an override may name a backend that is gone.
                let isKnown = command.pool == "api" && ["one", "two"].contains(command.backend)
                try #require(isKnown || command.change.isReset, "\(command)")
            }
        }
    }

    private final class ReceivedCommands: Sendable {
        let commands = Mutex<[BackendOverrideCommand]>([])
    }

    @Test("a response parses completely or not at all")
    func responses() async throws {
        let response = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 13\r\n\r\n{\"live\":true}"
        let pieces = [
            "\r\n", "\n", "0", "Content-Length: 5\r\n", "Transfer-Encoding: chunked\r\n", ":", " ", "HTTP/1.0",
        ]
        try await checkProperty(2_000) { generator in
            let bytes = Array(response.utf8)
            let cut = Array(bytes[..<generator.below(bytes.count)])
            try #require(throws: AdminResponse.Failure.truncated) { try AdminResponse(cut) }
            let changed = generator.mutated(bytes, changes: 3, pieces: pieces)
            guard let read = try? AdminResponse(changed) else { return }
            try #require((100...999).contains(read.status) && read.body.count < changed.count)
        }
    }

    @Test("/proc stat fields are parsed for any process name")
    func processes() async throws {
        try await checkProperty(500) { generator in
            let name = generator.text(of: ["a", ")", "(", " ", "1", "\n", ") S 1", "é"], below: 8)
            let numbers = (3...52).map { _ in UInt64(generator.below(1 << 40)) }
            let stat = ProcessStat(line: "7 (\(name)) \(numbers.map { "\($0)" }.joined(separator: " "))\n")
            try #require(stat?.userTicks == numbers[11] && stat?.systemTicks == numbers[12], "\(name.debugDescription)")
            try #require(
                stat?.startTicksSinceBoot == numbers[19] && stat?.residentPages == numbers[21],
                "\(name.debugDescription)"
            )
        }
    }
}
