import TestTraits
import Testing

@testable import Harness

@Suite("OIDC sessions", .sockets)
struct OIDCSessionTests {
    private static let metadataPath = "/.well-known/openid-configuration"
    private static let manyGroups = "[\((0..<2_000).map { "\"group-of-people-\($0)\", " }.joined())\"ops\"]"

    /// Runs three nodes.
    ///
    /// The browser uses the first by default.
    private func withThree(
        _ keys: String = "",
        _ body: (OIDCTestSite, MockBrowser, [RunningNode], _ start: (String) async throws -> RunningNode) async throws
            -> Void
    ) async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        try await withCluster(pools: site.pools, listener: site.openID(keys)) { cluster in
            let file = try cluster.write("cluster.key", OIDCTestSite.key)
            func start(_ name: String) async throws -> RunningNode {
                try await cluster.start(name, keys: "key_file: \(file)")
            }
            let nodes = [try await start("a"), try await start("b"), try await start("c")]
            for node in nodes { try await node.untilAlive("a", "b", "c") }
            try await body(site, MockBrowser(site.provider, at: nodes[0]), nodes, start)
        }
    }

    @Test("each login step may reach a different node, and logout applies to all, including later ones")
    func cluster() async throws {
        try await self.withThree { site, browser, nodes, start in
            #expect(try browser.callback(try await browser.begin(), at: nodes[1]).status == 303)
            #expect(try nodes.allSatisfy { try browser.isLoggedIn(at: $0) })
            let thief = browser.copy
            let leaving = try browser.open("/oauth2/sign_out", at: nodes[2])
            #expect(leaving.status == 303 && browser.session == nil)
            for node in nodes + [try await start("d")] { try await thief.open(at: node) { $0.status == 303 } }
        }
    }

    @Test("a logout is on disk when its response arrives")
    func durableLogout() async throws {
        try await OIDCTestSite.run { site, browser in
            try await browser.logIn()
            let (before, start) = (try? site.directory.text(of: "sessions-one.bin"), ContinuousClock.now)
            try browser.open("/oauth2/sign_out")
            // A node stops waiting for a slow disk.
            guard .now - start < .seconds(2) else { return }
            #expect(try site.directory.text(of: "sessions-one.bin") != before)
        }
    }

    @Test("one node refreshes a session for all, and old cookies stay valid")
    func refreshOnce() async throws {
        try await self.withThree { site, browser, nodes, _ in
            let latch = ThreadLatch()
            site.provider.change { $0.lifetime = 2 }
            try await browser.logIn()
            site.provider.change { ($0.claims["groups"], $0.latches["/token"]) = (#"["dev"]"#, latch) }
            try await browser.open { _ in site.provider.refreshes > 0 }
            // All nodes see the refresh as due while the provider's response is pending.
            let clients = try nodes.map { try $0.client() }
            for client in clients { try client.send(Request.get("/", "Cookie: \(browser.cookieHeader)")) }
            #expect(try clients.map { try $0.response().status } == [200, 200, 200])
            latch.open()
            for node in nodes {
                let response = try await browser.copy.open(at: node) { $0.text != "ops" }
                #expect(
                    response.text == "dev" && response["set-cookie"] != nil && response["cache-control"] == "private"
                )
            }
            try browser.open()
            #expect(try nodes.allSatisfy { try browser.open(at: $0)["set-cookie"] == nil })
            #expect(site.provider.refreshes == 1)
        }
    }

    @Test("a session too large for a cookie is stored in the cluster, and headers carry what fits")
    func longLists() async throws {
        try await self.withThree("allow: {groups: ops}") { site, browser, nodes, _ in
            site.provider.change { $0.claims["groups"] = Self.manyGroups }
            try await browser.logIn()
            #expect(browser.cookies.allSatisfy { $0.value.count < 200 })
            for node in nodes {
                let groups = try await browser.open(at: node) { $0.status == 200 }.text
                #expect(groups.hasPrefix("ops,group-of-people-0,") && (4_000...4_096).contains(groups.count))
            }
        }
    }

    @Test("a lost large session requires a new login, and an oversized one is rejected")
    func lostSession() async throws {
        try await OIDCTestSite.run { site, browser in
            site.provider.change { $0.claims["groups"] = Self.manyGroups }
            try await browser.logIn()
            #expect(try browser.isLoggedIn())
            let other = try await RunningNode.start(
                try configuration(site.yaml("\(site.openID()), pool: main").replacing("name: one", with: "name: two"))
            )
            try browser.callback(try await browser.begin(at: other), at: other)
            #expect(try browser.isLoggedIn(at: other))
            await other.beginShutdown()
            try other.untilEnded()
            site.provider.change { $0.claims["groups"] = "\"\(String(repeating: "x", count: 120_000))\"" }
            #expect(try await browser.logIn().status == 403)
        }
    }

    @Test("a request after a long idle period waits for the refresh")
    func lateRequest() async throws {
        var status = 0
        // The node continues with the old claims if the refresh takes three seconds, so such a run is repeated.
        for _ in 0..<10 where status != 403 {
            try await OIDCTestSite.run("allow: {groups: ops}") { site, browser in
                site.provider.change { $0.lifetime = 2 }
                try await browser.logIn()
                site.provider.change { $0.claims["groups"] = #"["dev"]"# }
                // Token expiry can only be triggered by waiting.
                try await Task.sleep(for: .seconds(2))
                let begin = ContinuousClock.now
                status = try browser.open().status
                try #require(status == 403 || .now - begin >= .seconds(3))
            }
        }
        #expect(status == 403)
    }

    @Test("a session expires even if the browser keeps the cookie")
    func end() async throws {
        try await OIDCTestSite.run("session: 1s") { site, browser in
            try await browser.logIn()
            #expect(browser.session != nil)
            _ = try site.provider.authorize(try await browser.open { $0.status == 303 })
        }
    }

    @Test("logout revokes the token and redirects to the provider, unless it is cross-site")
    func logout() async throws {
        try await OIDCTestSite.run("post_logout_url: \"https://a.example/bye\"") { site, browser in
            try await browser.logIn()
            let confirmation = try browser.open("/oauth2/sign_out", "Sec-Fetch-Site: cross-site")
            #expect(try confirmation.text.contains("Sign out?") && browser.isLoggedIn())
            let copy = browser.copy
            let location = try browser.open("/oauth2/sign_out", "Sec-Fetch-Site: same-origin")["location"]
            let (parameters, issued) = (MockOIDCProvider.pairs(location), site.provider.state.now.secrets)
            // The code, then the tokens: ID, access and refresh.
            try #require(location?.hasPrefix(site.provider.issuer + "/leave?") == true && issued.count == 4)
            #expect(
                parameters["id_token_hint"] == issued[1]
                    && parameters["post_logout_redirect_uri"] == "https://a.example/bye"
            )
            #expect(site.provider.forms(at: "/revoke").map { $0["token"] } == [issued[3]])
            #expect(try !copy.isLoggedIn() && browser.open("/oauth2/sign_out").text.contains("You are signed out"))
        }
    }

    @Test("sessions survive a reload and a new key, and end when their key is removed")
    func keys() async throws {
        try await OIDCTestSite.run { site, browser in
            try await browser.logIn()
            let new = OIDCTestSite.key.replacing("AAEC", with: "BBEC")
            for (keys, isKept) in [(OIDCTestSite.key, true), (new + OIDCTestSite.key, true), (new, false)] {
                _ = try site.directory.write("sticky.key", keys)
                await browser.node.reloadUnchanged()
                #expect(try browser.isLoggedIn() == isKept)
            }
        }
    }

    @Test(
        "during a provider outage, sessions continue and new users get an error page",
        arguments: ["gone", "500", "slow"]
    )
    func providerOutage(trouble: String) async throws {
        try await OIDCTestSite.run { site, browser in
            site.provider.change { $0.lifetime = 2 }
            let (otherBrowser, halfway) = (browser.copy, browser.copy)
            let back = try await halfway.begin()
            try await browser.logIn()
            if trouble == "gone" { site.provider.stop() }
            site.provider.change { state in
                for path in [Self.metadataPath, "/token"] {
                    if trouble == "slow" { state.latches[path] = ThreadLatch() } else { state.failures[path] = 500 }
                }
            }
            let page = try await otherBrowser.open { $0.status != 303 }
            #expect(page.status == 503 && page.text.contains("Login temporarily unavailable"))
            #expect(try browser.isLoggedIn() && halfway.callback(back).status == 503)
            #expect(try (0..<5).allSatisfy { _ in try browser.isLoggedIn() } && site.provider.refreshes <= 1)
            #expect(browser.node.warnings.now.contains { $0.hasPrefix("OIDC provider unavailable") })
            #expect(try browser.open("/oauth2/sign_out").text.contains("You are signed out"))
        }
    }

    @Test("a rotated provider key is fetched, and an unpublished one ends no session", arguments: [true, false])
    func newKey(isShown: Bool) async throws {
        try await OIDCTestSite.run { site, browser in
            let other = browser.copy
            site.provider.change { $0.lifetime = 2 }
            try await browser.logIn()
            site.provider.change { ($0.signer, $0.shownKeys, $0.claims["groups"]) = (1, [isShown ? 1 : 0], #""dev""#) }
            let refreshed = try await browser.open { $0.status != 200 || $0["set-cookie"] != nil }
            #expect(refreshed.text == (isShown ? "dev" : "ops"))
            #expect(try await other.logIn().status == (isShown ? 303 : 503))
        }
    }
}
