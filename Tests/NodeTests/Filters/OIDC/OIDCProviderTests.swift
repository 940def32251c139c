import TestTraits
import Testing

@testable import Harness

@Suite("OIDC with common providers and deployments", .sockets)
struct OIDCProviderTests {
    @Test("login and logout requests carry the parameters that providers need")
    func parameters() async throws {
        try await OIDCTestSite.run(#"login_parameters: {audience: "a&b"}, post_logout_url: "https://a.example/bye""#) {
            _,
            browser in
            let login = MockOIDCProvider.pairs(try await browser.open { $0.status == 303 }["location"])
            #expect(login["audience"] == "a&b" && login["access_type"] == "offline")
            try await browser.logIn()
            let logout = MockOIDCProvider.pairs(try browser.open("/oauth2/sign_out")["location"])
            #expect(logout["logout_uri"] == "https://a.example/bye")
        }
    }

    @Test("login_parameters cannot replace a parameter of the flow")
    func reservedParameter() throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        #expect(throws: (any Error).self) {
            try configuration(site.yaml("\(site.openID("login_parameters: {state: a}")), pool: main"))
        }
    }

    @Test("the accepted client authentication method is remembered")
    func basicClient() async throws {
        try await OIDCTestSite.run { site, browser in
            site.provider.change { $0.rejectionOfBody = 403 }
            for _ in 0..<2 {
                let response = try await browser.copy.logIn()
                #expect(response.status == 303)
            }
            #expect(site.provider.forms(at: "/token").map { $0["client_secret"] != nil } == [true, false, false])
        }
    }

    @Test("assume_email_verified applies only if the provider does not say", arguments: ["", "false"])
    func assumedVerification(claim: String) async throws {
        try await OIDCTestSite.run("allow: {domains: example.com}, assume_email_verified: true") { site, browser in
            site.provider.change { $0.claims["email_verified"] = claim }
            try await browser.logIn()
            #expect(try browser.isLoggedIn() == claim.isEmpty)
        }
    }

    @Test("a denial names the user, the rules and the claims")
    func denial() async throws {
        try await OIDCTestSite.run("allow: [{domains: example.com}, {groups: dev}]") { site, browser in
            site.provider.change { $0.claims["email_verified"] = "" }
            try await browser.logIn()
            #expect(try browser.open().status == 403)
            let log = try await site.log(of: browser.node)
            #expect(log.contains("/ ann access denied: user 'ann@example.com'"), "\(log)")
            #expect(log.contains("allow[0].domains: claim 'email_verified' is missing"))
            #expect(log.contains("allow[1].groups: claim 'groups' matches none of the allowed values"))
        }
    }

    @Test(
        "an access token supplies claims only for the same user, client and issuer",
        arguments: ["aud", "sub", "azp", "iss"]
    )
    func accessToken(differentClaim: String) async throws {
        try await OIDCTestSite.run("allow: {claims: {realm_access.roles: admin}}") { site, browser in
            site.provider.change {
                $0.claims = ["azp": #""site""#, "realm_access": #"{"roles": ["admin"]}"#]
                $0.claims[differentClaim] = #""other""#
            }
            let token = site.provider.token()
            site.provider.change { ($0.claims, $0.tokenResponse["access_token"]) = ([:], "\"\(token)\"") }
            try await browser.logIn()
            #expect(try browser.open().status == (differentClaim == "aud" ? 200 : 403))
        }
    }

    @Test("a refresh without an ID token applies changed and withdrawn claims", arguments: [#"["dev"]"#, ""])
    func refreshWithoutIDToken(groups: String) async throws {
        try await OIDCTestSite.run("allow: {groups: ops}") { site, browser in
            site.provider.change { ($0.lifetime, $0.userInfo["groups"]) = (2, #"["ops"]"#) }
            try await browser.logIn()
            site.provider.change { ($0.tokenResponse["id_token"], $0.userInfo["groups"]) = ("", groups) }
            #expect(try await browser.open { $0.status != 200 || $0["set-cookie"] != nil }.status == 403)
        }
    }

    @Test("one logout ends all sessions at the host", arguments: ["/oauth2", "/other"])
    func logout(path: String) async throws {
        try await OIDCTestSite.run { site in
            "{match: {path: /admin}, openid: {\(site.client), session: 1h, path: \(path)}, pool: main}"
        } _: { site, browser in
            try await browser.logIn()
            try browser.callback(try await browser.begin("/admin"), path: path)
            let copy = browser.copy
            #expect(try copy.open("/admin").status == 200)
            try browser.open("/oauth2/sign_out")
            #expect(browser.session == nil && site.provider.forms(at: "/revoke").count == 2)
            #expect(try !copy.isLoggedIn() && copy.open("/admin", mode: "cors").status == 401)
        }
    }

    @Test("redirects stay uncacheable under a site's caching rules")
    func caching() async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let headers = "response_headers: {set: {cache-control: public, cdn-cache-control: max-age=60, x-site: a}}"
        let yaml = site.yaml("\(site.openID()), response_rules: [{expires: 1h}], routes: [{\(headers), pool: main}]")
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            let browser = MockBrowser(site.provider, at: node)
            let login = try await browser.open { $0.status == 303 }
            #expect(login["x-site"] == "a")
            for response in [login, try await browser.logIn(), try browser.open("/oauth2/sign_out")] {
                #expect(response.values("cache-control") == ["no-store"])
                #expect(response["expires"] == nil && response["cdn-cache-control"] == nil)
            }
        }
    }

    @Test(
        "redirects use a valid host from a trusted proxy",
        arguments: [
            ("127.0.0.1", "WWW.example:80, inner", "www.example"), ("127.0.0.1", "b.example/@", "a.example:8080"),
            ("127.0.0.1", "a.example", "a.example:8080"), ("192.0.2.1", "www.example", "a.example:8080"),
        ]
    )
    func forwardedHost(proxy: String, reported: String, expected: String) async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let trust = "trusted_proxies: [\(proxy)], trusted_headers: x-forwarded-host"
        try await serve(yaml: site.yaml("\(site.openID()), \(trust), pool: main")) {
            (node: RunningNode) async throws in
            let browser = MockBrowser(site.provider, at: node)
            browser.host = "a.example:8080\r\nX-Forwarded-Host: \(reported)"
            #expect(try await browser.logIn("/page")["location"] == "http://\(expected)/page")
            #expect(site.provider.forms(at: "/token").first?["redirect_uri"] == "http://\(expected)/oauth2/callback")
            #expect(try browser.isLoggedIn())
        }
    }

    @Test("a logout during a refresh also revokes the new refresh token")
    func logoutDuringRefresh() async throws {
        try await OIDCTestSite.run { site, browser in
            let latch = ThreadLatch()
            site.provider.change { $0.lifetime = 2 }
            try await browser.logIn()
            site.provider.change { $0.latches["/person"] = latch }
            // A request starts the refresh, which rotates the token and then waits for UserInfo.
            try await browser.open { _ in site.provider.forms(at: "/person").count > 1 }
            try browser.open("/oauth2/sign_out")
            latch.open()
            try await browser.open { _ in site.provider.state.now.grants.isEmpty }
        }
    }

    @Test("a CDN may not cache a response that renews the session cookie")
    func renewalCaching() async throws {
        try await OIDCTestSite.run { _ in
            """
            {match: {path: /}, pool: main, response_headers: {set: {cdn-cache-control: max-age=60, \
            cache-control: 'Public, s-maxage=9, max-age=5', surrogate-control: 'max-age=60, content="ESI/1.0"'}}}
            """
        } _: { site, browser in
            site.provider.change { $0.lifetime = 2 }
            try await browser.logIn()
            let renewal = try await browser.open { $0["set-cookie"] != nil }
            #expect(renewal["cache-control"] == "private, max-age=5" && renewal["cdn-cache-control"] == nil)
            #expect(renewal["surrogate-control"] == #"no-store, content="ESI/1.0""#)
            #expect(try browser.open()["cdn-cache-control"] == "max-age=60")
        }
    }
}
