import TestTraits
import Testing

@testable import Harness

@Suite("Weighted splits over the wire", .sockets)
struct SplitTests {
    private func texts(_ route: String, _ requests: [String]) async throws -> [String] {
        let pools: KeyValuePairs = [
            "a": try Backend.responding(RawResponse.ok("a")), "b": try .responding(RawResponse.ok("b")),
        ]
        return try await serve(routes: [route], pools: pools) { node in
            let client = try node.client()
            return try requests.map { try client.exchange($0).text }
        }
    }

    @Test("a client that starts without the split key keeps its pool once it has one, if the weights allow")
    func session() async throws {
        let key = "split_key: {cookie: session}"
        func split(_ a: Int, _ b: Int) -> String {
            "{pools: [{pool: a, weight: \(a)}, {pool: b, weight: \(b)}], \(key)}"
        }
        let pools: KeyValuePairs = [
            "a": try Backend.responding(RawResponse.ok("a")), "b": try .responding(RawResponse.ok("b")),
        ]
        let routes = [
            "{match: {path: /less}, \(split(100, 1).dropFirst())",
            "{match: {path: /more}, \(split(1, 100).dropFirst())",
            split(50, 50),
        ]
        try await serve(routes: routes, pools: pools, listener: "trusted_proxies: 127.0.0.1") { node in
            let client = try node.client()
            var stayed = Set<String>()
            for user in 1...40 {
                let first = try client.get("/", "X-Forwarded-For: 198.51.100.\(user)")
                let cookie = first["set-cookie"]?.prefix { $0 != ";" } ?? ""
                #expect(cookie.hasPrefix("apus-split="))
                for session in 0..<4 {
                    let next = try client.get(
                        "/",
                        "X-Forwarded-For: 203.0.113.1\r\nCookie: \(cookie); session=\(session)"
                    )
                    #expect(next.text == first.text && next["set-cookie"] == nil)
                }
                stayed.insert(first.text)
                // No client moves in the opposite direction to a weight change.
                if first.text == "a" { #expect(try client.get("/less", "Cookie: \(cookie)").text == "a") }
                if first.text == "b" { #expect(try client.get("/more", "Cookie: \(cookie)").text == "b") }
            }
            #expect(stayed == ["a", "b"])
            #expect(try client.get("/", "Cookie: session=1")["set-cookie"] == nil)
            let replaced = try client.get("/", "Cookie: a=1; apus-split=x")
            #expect(replaced["set-cookie"] != nil && replaced["cache-control"] == "private")
            let requests = pools.flatMap { $0.value.requests }
            #expect(requests.contains { $0["cookie"] == "a=1" } && requests.contains { $0["cookie"] == "session=3" })
            #expect(requests.allSatisfy { $0["cookie"]?.contains("apus-split") != true })
        }
    }

    @Test("requests of one connection are split by weight")
    func weights() async throws {
        let route = "{pools: [{pool: a, weight: 9}, {pool: b, weight: 1}]}"
        let went = try await texts(route, Array(repeating: Request.get(), count: 1_000))
        // Within six standard deviations of 100.
        #expect((43...157).contains(went.count { $0 == "b" }))
    }

    @Test("a pool with weight 0 gets no requests")
    func zero() async throws {
        let route = "{pools: [{pool: a, weight: 0}, {pool: b, weight: 3}]}"
        #expect(Set(try await texts(route, Array(repeating: Request.get(), count: 200))) == ["b"])
    }

    @Test("a split entry with a status gets a local response")
    func status() async throws {
        let route = "{pools: [{pool: a}, {status: 500}]}"
        let went = try await texts(route, Array(repeating: Request.get(), count: 100))
        #expect(went.contains("a") && went.contains { $0.contains("500") } && Set(went).count == 2)
    }

    @Test("with a key the same user stays with the same pool, and users are split by weight")
    func sticky() async throws {
        let route = "{pools: [{pool: a, weight: 50}, {pool: b, weight: 50}], split_key: {header: x-user}}"
        let requests = (0..<400).map { Request.get("/", "X-User: \($0 % 100)") }
        let went = try await texts(route, requests)
        for user in 0..<100 { #expect(Set((0..<4).map { went[user + $0 * 100] }).count == 1) }
        #expect((20...80).contains(went.prefix(100).count { $0 == "a" }))
    }
}
