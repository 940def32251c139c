import TestTraits
import Testing

@testable import Harness

@Suite("A route inherits the listener's allow", .sockets)
struct InheritedAllowTests {
    @Test(
        "with its own session lifetime",
        arguments: [("ops", "", 200), ("guests", "", 403), ("guests", "allow: off", 200)]
    )
    func session(role: String, keys: String, status: Int) async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        site.provider.change { $0.claims["roles"] = "[\"\(role)\"]" }
        let routes = "routes: [{openid: {\(site.client), session: 15m, \(keys)}, pool: main}]"
        let yaml = site.yaml("\(site.openID("allow: {groups: ops}, groups_claim: roles")), \(routes)")
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            let browser = MockBrowser(site.provider, at: node)
            try await browser.logIn()
            #expect(try browser.open().status == status)
        }
        #expect(site.backend.requests.allSatisfy { $0["x-user"] == nil })
    }

    @Test("for the tokens of the listener's issuer, whatever another route has accepted")
    func tokens() async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let jwt = "jwt: {jwks_file: \(try site.directory.write("keys", site.provider.keySet)), audience: site}"
        let routes = [
            "{match: {path: /open}, openid: off, \(jwt), pool: main}", "{match: {path: /api}, \(jwt), pool: main}",
            "{match: {path: /both}, openid: {\(site.client), session: 15m}, \(jwt), pool: main}",
        ]
        let yaml = site.yaml("\(site.openID("allow: {groups: ops}")), routes: [\(routes.joined(separator: ", "))]")
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            let client = try node.client()
            func statuses() throws -> [Int] {
                let bearer = "Authorization: Bearer \(site.provider.token())"
                return try ["/open", "/api", "/both"].map { try client.get($0, bearer).status }
            }
            #expect(try statuses() == [200, 200, 200])
            site.provider.change { $0.claims["groups"] = #"["guests"]"# }
            #expect(try statuses() == [200, 401, 401])
            site.provider.change { $0.claims["iss"] = #""https://other.example""# }
            #expect(try statuses() == [200, 200, 200])
            // The route has neither the listener's login nor its identity headers.
            #expect(try client.get("/api", "Accept: text/html").status == 401)
            #expect(site.backend.requests.allSatisfy { $0["x-user"] == nil })
            #expect(try await site.log(of: node).contains("fails allow[0].groups"))
        }
    }
}
