import Testing

@testable import ApusConfiguration
@testable import Proxy

/// Requests that are suspended while a reload changes pools and routes.
@Suite struct SuspendedRequestTests {
    private static let get = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

    /// Returns a configuration in which each pool has one backend, whose port is its position in `pools`.
    ///
    /// `-` skips a position.
    private static func configuration(_ pools: String, route: String) throws -> Configuration {
        let lines = pools.split(separator: " ").enumerated().filter { $1 != "-" }.map { place, name in
            "  \(name): {backends: [\"192.0.2.9:\(place + 1)\"]}"
        }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [\(route)]}}
            pools:
            \(lines.joined(separator: "\n"))
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    @Test(arguments: [
        // The mirror is gone; another pool has its index; it has another index and address.
        ("auth web", []), ("auth web - other", []), ("auth web - - copies", [5]), ("auth web - other copies", [5]),
    ])
    func a_copy_goes_to_the_mirror_of_its_route_or_nowhere(pools: String, copied: [Int]) throws {
        let route = "{forward_auth: {pool: auth}, mirror: {pool: copies}, pool: web}"
        let stage = try ProxyHarness(try Self.configuration("auth web copies", route: route))
        let client = try stage.client()
        client.send(Self.get)
        stage.settle()
        let service = try #require(try stage.accept(port: 1))
        try stage.reload(try Self.configuration(pools, route: "{pool: web}"))
        service.send(Self.ok)
        stage.settle()
        let backend = try #require(try stage.accept(port: 2))
        backend.send(Self.ok)
        stage.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        #expect(stage.connector.openings.map(\.port) == copied)
        stage.end()
        #expect(stage.worker.exchangeCount == 0 && stage.worker.heldBytes == 0)
    }

    @Test func a_body_that_decides_on_the_route_is_looked_at_by_the_new_routes() throws {
        let body = "{match: {body: {regex: gold}}, pool: "
        let stage = try ProxyHarness(try Self.configuration("a b c", route: "\(body)c}, {pool: a}"))
        let client = try stage.client()
        client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\ngold")
        stage.settle()
        #expect(stage.connector.openings.isEmpty)
        try stage.reload(try Self.configuration("- b", route: "\(body)b}"))
        client.send("fish")
        stage.settle()
        #expect(stage.connector.openings.map(\.port) == [2])
        stage.end()
    }
}
