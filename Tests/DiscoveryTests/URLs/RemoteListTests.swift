import ApusConfiguration
import Base
import ConfigurationReader
import Logging
import Synchronization
import TestTraits
import Testing

@testable import Discovery

/// Lists of backends at URLs.
@Suite("Backend lists from URLs", .sockets)
struct RemoteListTests {
    /// A mock HTTP server.
    private final class Server: Sendable {
        private struct State {
            var result = HTTPFetchResult.failed(reason: "connection refused")
            var requests: [[String: String]] = []
        }

        private let state = Mutex(State())

        /// The headers of all requests, with lowercase names.
        var requests: [[String: String]] { state.withLock { $0.requests } }

        /// The conditional headers of the last request.
        var lastVersion: [String: String]? { requests.last?.filter { $0.key.hasPrefix("if-") } }

        /// Sets the response to later requests.
        func set(_ body: String, status: Int = 200, _ fields: (String, String)...) {
            let result = HTTPFetchResult.response(
                status: status,
                headers: fields.map { (name: $0.0, value: $0.1) },
                body: Array(body.utf8)
            )
            state.withLock { $0.result = result }
        }

        func fail(_ reason: String) { state.withLock { $0.result = .failed(reason: reason) } }

        func fetch(_ fields: [(name: String, value: String)]) -> HTTPFetchResult {
            state.withLock { state in
                state.requests.append(
                    Dictionary(fields.map { ($0.name.lowercased(), $0.value) }, uniquingKeysWith: { "\($0), \($1)" })
                )
                return state.result
            }
        }
    }

    private static let listKey = RemoteBackendListID(poolName: "main", list: Pool.RemoteList(url: "http://a/x"))
    private static let one = DiscoveryResult.found(
        [BackendListEntry(name: "10.0.0.1:1", address: .ip("10.0.0.1", port: 1))],
        lifetime: .seconds(10)
    )

    private static func configuration(_ keys: String = "", query: String = "") throws -> Configuration {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:1", pool: main}}
            pools: {main: {backends: {url: "http://a/x\(query)"\(keys)}}}
            """
        return try Configuration.load(yaml: yaml, file: "") { _ in nil }
    }

    private static func lists(_ server: Server, _ keys: String = "") throws -> BackendListFetcher {
        let lists = BackendListFetcher { _, fields in server.fetch(fields) }
        #expect(lists.updateListURLs(from: try configuration(keys)) == [])
        return lists
    }

    @Test(
        "sends conditional requests",
        arguments: [
            ([("etag", "\"1\"")], ["if-none-match": "\"1\""]),
            ([("etag", "\"1\""), ("last-modified", "Mon"), ("date", "Tue")], ["if-none-match": "\"1\""]),
            ([("last-modified", "Mon"), ("date", "Tue")], ["if-modified-since": "Mon"]),
            // It may change again in the same second, and look the same.
            ([("etag", "\"1\""), ("last-modified", "Mon"), ("date", "Mon")], [:]), ([("last-modified", "Mon")], [:]),
            ([], [:]),
        ] as [([(String, String)], [String: String])]
    )
    func versions(fields: [(String, String)], expectedHeaders: [String: String]) async throws {
        let server = Server()
        let lists = try Self.lists(server)
        let result = HTTPFetchResult.response(status: 200, headers: fields.map { (name: $0.0, value: $0.1) }, body: [])
        #expect(result.conditionalHeader.map { [$0.name.lowercased(): $0.value] } ?? [:] == expectedHeaders)
        _ = await lists.refresh(Self.listKey)
        #expect(server.requests[0]["accept-encoding"] == "identity" && server.lastVersion == [:])
    }

    @Test("an unchanged list is not downloaded again, even after a reload")
    func unchanged() async throws {
        let server = Server()
        let lists = try Self.lists(server)
        server.set("- 10.0.0.1:1\n", ("etag", "1"))
        #expect(await lists.refresh(Self.listKey).result == Self.one)
        server.set("", status: 304)
        #expect(await lists.refresh(Self.listKey).result == Self.one)
        server.set("bad gateway", status: 502)
        #expect(await lists.refresh(Self.listKey).result == .failed(reason: "returned status 502"))
        server.set("", status: 304)
        #expect(lists.updateListURLs(from: try Self.configuration()) == [])
        #expect(await lists.refresh(Self.listKey).result == Self.one)
        #expect(server.lastVersion == ["if-none-match": "1"])
    }

    @Test("changed fetch settings cause an unconditional request")
    func changed() async throws {
        let server = Server()
        let lists = try Self.lists(server, ", headers: {authorization: one}")
        server.set("- 10.0.0.1:1\n", ("etag", "1"))
        _ = await lists.refresh(Self.listKey)
        let other = try Self.configuration(", headers: {authorization: two, accept: text/plain}")
        #expect(lists.updateListURLs(from: other) == [Self.listKey])
        _ = await lists.refresh(Self.listKey)
        #expect(server.requests.map { $0["authorization"] } == ["one", "two"])
        #expect(server.requests[1]["accept"] == "text/plain" && server.lastVersion == [:])
    }

    @Test("members share a list only under the full URL that it came from")
    func sharing() async throws {
        let server = Server()
        let lists = try Self.lists(server)
        server.set("- 10.0.0.1:1\n")
        _ = lists.updateListURLs(from: try Self.configuration(query: "?dc=eu"))
        #expect(Array(lists.sharedURLs.values) == ["http://a/x?dc=eu"])
        let changed = lists.updateListURLs(from: try Self.configuration(query: "?dc=us"))
        #expect(lists.sharedURLs.isEmpty)
        _ = await lists.refresh(try #require(changed.first))
        #expect(Array(lists.sharedURLs.values) == ["http://a/x?dc=us"])
    }

    @Test("an error hides a secret that the server echoes")
    func echoedSecret() async throws {
        let server = Server()
        let lists = try Self.lists(server)
        var configuration = try Self.configuration()
        configuration.secrets = .init(["s3cret"])
        _ = lists.updateListURLs(from: configuration)
        server.set("- /x?t=s3cret\n")
        let result = String(describing: await lists.refresh(Self.listKey).result)
        #expect(result.contains("(hidden)") && !result.contains("s3cret"))
    }

    @Test("reports the reason for each invalid response")
    func errors() async throws {
        let server = Server()
        let lists = try Self.lists(server)
        let cases: [(String, Int, (String, String), String)] = [
            ("", 404, ("a", "b"), "returned status 404"), ("", 304, ("a", "b"), "returned status 304"),
            ("", 302, ("location", "ftp://a"), "redirects to an invalid URL"),
            ("<html>", 200, ("content-type", "text/html; charset=utf-8"), "is an HTML page"),
            ("x", 200, ("content-encoding", "gzip"), "is unexpectedly compressed"),
            ("{\"error\": 1}", 200, ("a", "b"), "got a mapping"),
            ("[10.0.0.1]", 200, ("a", "b"), "http://a/x:1:2: error: [0]: must be HOST:PORT"),
        ]
        for (body, status, field, reason) in cases {
            server.set(body, status: status, field)
            guard case .failed(let found) = await lists.refresh(Self.listKey).result else {
                Issue.record("\(reason)")
                continue
            }
            #expect(found.contains(reason))
        }
    }

    private static func discovery(_ server: Server) -> Discovery {
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        return Discovery(
            nameResolver: MockNameLookup(),
            fetching: { _, fields in server.fetch(fields) },
            logger: logger,
            initialLookupTimeout: .seconds(60)
        )
    }

    @Test("loads the list at startup, even if overrides arrive first", .timeLimit(.minutes(3)))
    func start() async throws {
        let server = Server()
        server.set("- 10.0.0.1:1\n")
        let discovery = Self.discovery(server)
        let configuration = try Self.configuration()
        #expect(discovery.applyWithoutLookups(configuration).pools[0].backends == [])
        discovery.apply([:])
        #expect(await discovery.apply(configuration).pools[0].backends.map(\.name) == ["10.0.0.1:1"])
        #expect(discovery.sourceStatuses.map(\.failedLookupCount) == [0])
    }

    @Test("a pool follows its list, keeps the last one and falls back to peers", .timeLimit(.minutes(3)))
    func pool() async throws {
        let server = Server()
        let discovery = Self.discovery(server)
        let reported = DiscoveryEntriesWithAge(
            values: [BackendListEntry(name: "b:1", address: .ip("10.0.0.2", port: 1))],
            age: .seconds(9)
        )
        discovery.setPeerFallbackLookups(
            PeerAssistedDiscoveryLookups(
                addresses: { _ in nil },
                srvRecords: { _ in nil },
                backends: { $0 == Self.listKey && $1 == "http://a/x" ? reported : nil }
            )
        )
        func backends(_ keys: String) async throws -> [String] {
            await discovery.apply(try Self.configuration(keys)).pools[0].backends.map(\.name)
        }
        #expect(try await backends(", interval: 24h") == ["b:1"])
        #expect(
            discovery.sourceStatuses.map(\.state) == [.held]
                && discovery.sourceStatuses[0].error == "connection refused"
        )
        let (changes, teller) = AsyncStream.makeStream(of: [String].self)
        let run = Task {
            await discovery.run { for pool in discovery.takeChangedPools() { teller.yield(pool.backends.map(\.name)) } }
        }
        defer { run.cancel() }
        // A remote list must not name local Unix sockets.
        server.set("[10.0.0.3:1, 10.0.0.4:1, \"unix:/run/x\"]")
        for await list in changes where list == ["10.0.0.3:1", "10.0.0.4:1"] { break }
        let report = discovery.sourceStatuses[0]
        #expect(
            report.kind == .url && report.name == "http://a/x" && report.state == .current && report.entryCount == 3
        )
        #expect(discovery.cachedBackendList { key, _ in key == Self.listKey }?.values.count == 3)
        server.set("[10.0.0.5:1]")
        // A reload refetches a changed list immediately, and may already return the result.
        teller.yield(try await backends(", interval: 24h, headers: {authorization: new}"))
        for await list in changes where list == ["10.0.0.5:1"] { break }
    }
}
