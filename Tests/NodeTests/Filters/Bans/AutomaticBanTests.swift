import TestTraits
import Testing

@testable import Harness

@Suite("Automatic bans", .sockets)
struct AutomaticBanTests {
    /// Sends each header in a request on one connection, and returns the statuses.
    private func statuses(route: String, _ headers: [String]) async throws -> [Int] {
        try await serve(
            routes: ["{pool: app, \(route)}"],
            pools: ["app": .responding()],
            listener: "ban: {counts: [refusals, failed_logins], count: 2}"
        ) { node in
            let client = try node.client()
            return try headers.map { try client.get("/", $0).status }
        }
    }

    @Test("only a client's own rate limit gets it banned", arguments: [("", 429), (", key: client_ip", 403)])
    func rateLimit(key: String, last: Int) async throws {
        let found = try await statuses(
            route: "rate_limit: {requests: 1, per: 1h\(key)}",
            Array(repeating: "A: b", count: 4)
        )
        #expect(found == [200, 429, 429, last])
    }

    @Test("a stale password counts once, and a second guess bans")
    func passwords() async throws {
        let found = try await statuses(
            route: "basic_auth: {users: {a: '{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g='}}",
            ["YTpi", "YTpi", "YTpi", "YTpj", "YTpj"].map { "Authorization: Basic \($0)" }
        )
        #expect(found == [401, 401, 401, 401, 403])
    }

    @Test("expired tokens never count, and forged ones do")
    func tokens() async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let keys = try site.directory.write("keys", "\u{FEFF}" + site.provider.keySet)
        site.provider.change { $0.claims["exp"] = "1000" }
        let tokens = ["a", "b", "c"].map { site.provider.token(nonce: $0) } + ["x", "y", "z"]
        let found = try await statuses(route: "jwt: {jwks_file: \(keys)}", tokens.map { "Authorization: Bearer \($0)" })
        #expect(found == [401, 401, 401, 401, 401, 403])
    }
}
