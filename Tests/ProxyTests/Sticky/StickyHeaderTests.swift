import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct StickyHeaderTests {
    private static let pool = "algorithm: round_robin, sticky: {app_header: {name: X-SID}}"

    @Test(arguments: ["abc", "\"abc\"", "apus1.AAAAAAAAAAAAAAAA~abc"])
    func another_node_follows_the_tag_and_strips_it(id: String) throws {
        let first = try ProxyHarness(web: "pool: main", main: Self.pool)
        let second = try ProxyHarness(web: "routes: {pool: main, mirror: {pool: spare}}", main: Self.pool)
        defer { for node in [first, second] { node.end() } }
        for _ in 0..<2 {
            let opened = try first.roundTrip(responseHeaders: "x-sid: \(id)\r\n")
            let line = try #require(opened.response.split(separator: "\r\n").first { $0.hasPrefix("x-sid: apus1.") })
            for _ in 0..<2 {
                let requests = try second.roundTrip("/", [String(line)]).requests
                #expect(requests.keys.sorted() == opened.requests.keys.sorted() + [3])
                #expect(requests.values.allSatisfy { $0.contains("x-sid: \(id)\r\n") })
            }
        }
    }

    @Test func every_tag_of_a_joined_value_is_stripped() throws {
        let harness = try ProxyHarness(web: "pool: main", main: Self.pool)
        defer { harness.end() }
        let tag = "apus1.AAAAAAAAAAAAAAAA~"
        let request = try harness.roundTrip("/", ["X-SID: \(tag)a, \(tag)b,,\(tag)c, d"]).requests.values.first
        #expect(request?.contains("X-SID: a, b,,c, d\r\n") == true)
    }

    @Test func an_invalid_tag_is_hashed() throws {
        let harness = try ProxyHarness(web: "pool: main", main: Self.pool)
        defer { harness.end() }
        let values = ["abc", "apus1.AAAAAAAAAAAAAAAA~abc", "apus1.BBBBBBBBBBBBBBBB~abc"]
        #expect(Set(try values.flatMap { try harness.roundTrip("/", ["X-SID: \($0)"]).requests.keys }).count == 1)
    }

    @Test(arguments: [([], "", 1), ([], "X-SID: a\r\n", 2), (["X-SID: a"], "", 2)] as [([String], String, Int)])
    func the_cache_shares_no_session(request: [String], response: String, fetches: Int) throws {
        let harness = try ProxyHarness(web: "pool: main, cache: {ttl: 1h}", main: Self.pool)
        defer { harness.end() }
        let trips = try (0..<2).map { _ in try harness.roundTrip("/", request, responseHeaders: response) }
        #expect(trips.count { !$0.requests.isEmpty } == fetches)
    }
}
