import TestTraits
import Testing

@testable import Harness

@Suite("Unusual requests on a listener with OIDC", .sockets) struct OIDCRequestTests {
    @Test("a client cannot send an identity header with a dot for the hyphen")
    func dottedIdentityHeader() async throws {
        try await OIDCTestSite.run { site, browser in
            try await browser.logIn()
            try browser.open("/", "X.Groups: admins", "X.Other: 1")
            let request = try #require(site.backend.requests.last)
            #expect(request["x.groups"] == nil && request["x.other"] == "1" && request["x-groups"] == "ops")
        }
    }

    @Test("cookies without spaces between them are forwarded, and the request is logged")
    func cookiesWithoutSpaces() async throws {
        try await OIDCTestSite.run { site, browser in
            try await browser.logIn()
            let others = (0..<2_000).map { "c\($0)=1" }.joined(separator: ";")
            let cookies = "Cookie: \(browser.cookieHeader);\(others)"
            browser.cookies = []
            #expect(try browser.open("/second", cookies).status == 200)
            #expect(site.backend.requests.last?["cookie"] == others)
            #expect(try await site.log(of: browser.node).contains("/second"))
        }
    }

    @Test("a bearer token cannot put an unverified address in the OIDC email header", arguments: [true, false])
    func bearerEmail(isVerified: Bool) async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        site.provider.change { $0.claims["email_verified"] = "\(isVerified)" }
        let keys = try site.directory.write("keys.json", site.provider.keySet)
        let jwt = "jwt: {jwks_file: \(keys), audience: site, claim_headers: {X-Email: email, x-contact: email}}"
        try await serve(yaml: site.yaml("\(site.openID()), \(jwt), pool: main")) { (node: RunningNode) async throws in
            #expect(try node.client().get("/", "Authorization: Bearer \(site.provider.token())").status == 200)
            let request = try #require(site.backend.requests.last)
            #expect((request["x-email"] != nil) == isVerified)
            #expect(request["x-contact"] == "ann@example.com")
        }
    }

    @Test(
        "prefetching the logout link keeps the session",
        arguments: ["Sec-Purpose: prefetch;prerender", "Purpose: prefetch"]
    )
    func prefetchedLogout(header: String) async throws {
        try await OIDCTestSite.run { _, browser in
            try await browser.logIn()
            #expect(try browser.open("/oauth2/sign_out", header).text.contains("Sign out?"))
            #expect(try browser.isLoggedIn())
        }
    }

    @Test(
        "redirects use a trusted X-Forwarded-Port if the host has no port",
        arguments: [("a.example", 81, ":81"), ("[::1]", 81, ":81"), ("a.example", 80, ""), ("a.example:82", 81, "")]
    )
    func forwardedPort(host: String, port: Int, suffix: String) async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let trust = "trusted_proxies: [127.0.0.1], trusted_headers: [x-forwarded-port]"
        try await serve(yaml: site.yaml("\(site.openID()), \(trust), pool: main")) { (node: RunningNode) async throws in
            let browser = MockBrowser(site.provider, at: node)
            browser.host = "\(host)\r\nX-Forwarded-Port: \(port)"
            #expect(try await browser.logIn("/page")["location"] == "http://\(host)\(suffix)/page")
        }
    }
}
