import TestTraits
import Testing

@testable import Harness

@Suite("OIDC login", .sockets)
struct OIDCLoginTests {
    @Test("a user logs in with the authorization code flow and PKCE, and returns to the requested page")
    func steps() async throws {
        try await OIDCTestSite.run { site, browser in
            let first = try await browser.open("/report?a=1&b=%26") { $0.status != 503 }
            let parameters = MockOIDCProvider.pairs(first["location"])
            #expect(parameters["response_type"] == "code" && parameters["code_challenge_method"] == "S256")
            #expect(
                parameters["redirect_uri"] == "http://a.example/oauth2/callback"
                    && parameters["scope"] == "openid email profile"
            )
            let next = MockOIDCProvider.pairs(try browser.open("/report?a=1&b=%26")["location"])
            for name in ["state", "nonce", "code_challenge"] {
                #expect(parameters[name] != nil && parameters[name] != next[name])
            }
            let second = try browser.callback(try site.provider.authorize(first))
            #expect(second["location"] == "http://a.example/report?a=1&b=%26")
            for response in [first, second] {
                #expect(response.status == 303 && response["cache-control"] == "no-store")
                #expect(response["referrer-policy"] == "no-referrer")
                let cookie = try #require(response["set-cookie"])
                #expect(cookie.hasPrefix("__Host-") && cookie.contains("; Path=/;") && !cookie.contains("Domain"))
                #expect(cookie.hasSuffix("; Secure; HttpOnly; SameSite=Lax"))
            }
            #expect(try browser.open().text == "ops")
            #expect(site.backend.requests.map { [$0["x-user"], $0["x-email"]] } == [["ann", "ann@example.com"]])
        }
    }

    @Test("API clients and scripts get 401, and browsers are redirected to log in")
    func programs() async throws {
        try await OIDCTestSite.run { site, browser in
            _ = try await browser.begin()
            let client = try browser.node.client()
            for response in [try client.get("/", "Accept: */*"), try browser.open(mode: "cors")] {
                #expect(
                    response.status == 401 && response["www-authenticate"] == "Bearer" && response["set-cookie"] == nil
                )
            }
            #expect(try client.get("/", "Authorization: Bearer \(site.provider.token())").status == 401)
            #expect(try client.get("/", "Accept: text/html").status == 303)
        }
    }

    @Test("JWTs are accepted alongside sessions, under the same rules")
    func tokens() async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let keys = try site.directory.write("keys", site.provider.keySet)
        let routes = "routes: [{match: {path: /people}, jwt: off, pool: main}, {pool: main}]"
        let jwt = "jwt: {jwks_file: \(keys), audience: site}"
        let yaml = site.yaml("\(site.openID("allow: {groups: ops}")), \(jwt), \(routes)")
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            let (browser, client) = (MockBrowser(site.provider, at: node), try node.client())
            let bearer = "Authorization: Bearer \(site.provider.token())"
            #expect(try client.get("/", bearer, "X-Groups: root").text == "ops")
            #expect(try client.get("/", bearer + "A").status == 401 && client.get("/people", bearer).status == 401)
            try await browser.logIn()
            // An application's bearer token is accepted alongside the cookie.
            #expect(try browser.open("/people", "Authorization: Bearer own").status == 200)
            #expect(site.backend.requests.last?["authorization"] == "Bearer own")
            site.provider.change { $0.claims["groups"] = #"["guests"]"# }
            #expect(try client.get("/", "Authorization: Bearer \(site.provider.token())").status == 401)
        }
    }

    @Test("each of a hundred concurrent tabs returns to its original page")
    func tabs() async throws {
        try await OIDCTestSite.run { site, browser in
            var backs: [[String: String]] = []
            for (number, tab) in (0..<100).map({ ($0, browser.copy) }) {
                backs.append(try await tab.begin("/\(number)"))
                browser.cookies += tab.cookies
            }
            backs.append(try await browser.begin("/100"))
            #expect(browser.cookies.count == 100)
            for number in [99, 100, 0] {
                #expect(try browser.callback(backs[number])["location"] == "http://a.example/\(number)")
            }
            #expect(try browser.isLoggedIn())
        }
    }

    @Test("an unauthenticated POST returns to the form after login, and its body reaches no backend")
    func post() async throws {
        try await OIDCTestSite.run { site, browser in
            _ = try await browser.begin()
            let response = try browser.open("/save", "Referer: http://a.example/form?id=7", method: "POST")
            #expect(response.status == 303 && site.backend.requests.isEmpty)
            #expect(
                try browser.callback(try site.provider.authorize(response))["location"] == "http://a.example/form?id=7"
            )
            #expect(try browser.open("/save", method: "POST").status == 200 && site.backend.requests[0].text == "a=1")
        }
    }

    @Test("a long URL is not sent to the provider, and a longer one loses its query", arguments: [2_500, 3_000])
    func longURL(size: Int) async throws {
        try await OIDCTestSite.run { _, browser in
            let target = "/search?q=" + String(repeating: "x", count: size)
            let back = try await browser.begin(target)
            #expect(back["state"]?.count ?? 0 < 300)
            #expect(try browser.callback(back)["location"] == "http://a.example" + (size < 2_800 ? target : "/search"))
            #expect(browser.cookies.count == 2)
        }
    }

    @Test("claims cannot be forged, on any route")
    func forgery() async throws {
        let routes = """
            {match: {path: /open}, openid: off, pool: main},
                {match: {path: /own}, request_headers: {set: {x-a: b}, remove: x-c}, pool: main}
            """
        try await OIDCTestSite.run(routes: { _ in routes }) { site, browser in
            site.provider.change {
                $0.claims["groups"] = #"["a,admins", "b\r\nX-Admin: 1"]"#
                $0.claims["email_verified"] = "false"
            }
            try await browser.logIn()
            for path in ["/", "/open", "/own"] {
                try browser.open(path, "X-User: root", "X_User: root", "x-email: root@example.com", "X-Groups: root")
                try browser.open(path, "Connection: x-user", "X-C: 1")
            }
            let requests = site.backend.requests
            try #require(requests.map { $0.values("x-user") } == [["ann"], ["ann"], [], [], ["ann"], ["ann"]])
            #expect(requests.allSatisfy { $0["x_user"] == nil && $0["x-email"] == nil && $0["x-admin"] == nil })
            #expect(requests[0].values("x-groups") == ["a%2Cadmins,b  X-Admin: 1"])
            #expect(requests[5]["x-a"] == "b" && requests[5]["x-c"] == nil)
        }
    }

    private static let people: [(rule: String, claims: MockOIDCProvider.Changes, isAllowed: Bool)] = [
        ("{groups: [dev, ops], domains: [example.com]}", [:], true),
        ("{groups: ops, domains: other.example}", [:], false),
        ("[{groups: dev}, {emails: Ann@Example.com}]", [:], true),
        ("{groups: ops}", ["groups": #"["ops2", "Ops"]"#], false),
        ("{groups: ops}", ["groups": ""], false),
        ("{domains: example.com}", ["email_verified": "false"], false),
        ("{domains: example.com}", ["email_verified": ""], false),
        ("{domains: example.com}", ["email": #""ann@example.com@evil.example""#], false),
        ("{domains: example.com}", ["email": #""ann@notexample.com""#], false),
        ("{claims: {realm.roles: admin}}", ["realm": #"{"roles": ["admin"]}"#], true),
        ("{claims: {realm.roles: admin}}", ["realm": #"{"roles": ["user"]}"#], false),
    ]

    @Test("allow restricts access by claims", arguments: people)
    func allow(rule: String, claims: MockOIDCProvider.Changes, isAllowed: Bool) async throws {
        try await OIDCTestSite.run("allow: \(rule)") { site, browser in
            site.provider.change { $0.claims = claims }
            try await browser.logIn()
            let page = try browser.open()
            #expect(page.status == (isAllowed ? 200 : 403) && page.text.contains("/oauth2/sign_out") != isAllowed)
            #expect(try browser.open(mode: "cors").status == page.status)
        }
    }

    @Test("a route applies its rules to the listener's sessions, unless its sessions are shorter")
    func routes() async throws {
        try await OIDCTestSite.run { site in
            "{match: {path: /admin}, openid: {allow: {groups: admins}}, pool: main}, "
                + "{match: {path: /short}, openid: {\(site.client), session: 1m}, pool: main}"
        } _: { site, browser in
            // Some providers return groups only from the userinfo endpoint.
            site.provider.change { ($0.claims["groups"], $0.userInfo["groups"]) = ("", #"["dev"]"#) }
            try await browser.logIn()
            #expect(try browser.open().text == "dev" && browser.open("/admin").status == 403)
            #expect(try browser.open("/short", mode: "cors").status == 401)
            try await browser.logIn("/short")
            #expect(try browser.open("/short").status == 200)
        }
    }

    @Test("a cookie is valid only unmodified and on its host")
    func cookies() async throws {
        try await OIDCTestSite.run { _, browser in
            try await browser.logIn()
            let cookieIndex = try #require(browser.session)
            let value = browser.cookies[cookieIndex].value
            let middle = value.index(value.startIndex, offsetBy: 60)
            let changed = value[..<middle] + (value[middle] == "A" ? "B" : "A") + value[middle...].dropFirst()
            #expect(try browser.isLoggedIn())
            for text in [String(changed), String(value.dropLast(4)), String(value.prefix(8)), ""] {
                let other = browser.copy
                other.cookies[cookieIndex].value = text
                #expect(try !other.isLoggedIn())
            }
            for (host, isTaken) in [("b.example", false), ("a.example:8443", false), ("A.Example", true)] {
                browser.host = host
                #expect(try browser.isLoggedIn() == isTaken)
            }
        }
    }

    @Test("OIDC secrets, codes, tokens and cookies reach neither backends nor logs")
    func secrets() async throws {
        try await OIDCTestSite.run(routes: { _ in "{match: {path: /open}, openid: off, pool: main}" }) {
            site,
            browser in
            site.provider.change { $0.lifetime = 2 }
            let back = try await browser.begin()
            try browser.copy.callback(back.merging(["iss": "other"]) { $1 })
            try browser.callback(back)
            var secrets = browser.cookies.map(\.value).filter { $0.count > 1 } + [back["state"] ?? "", "s3cret"]
            try await browser.open { $0["set-cookie"] != nil }
            let pairs = browser.cookies.map { "\($0.name)=\($0.value)" }
            try #require(pairs.count == 2)
            let headers = "Cookie: a=1; \(pairs[0])\r\nX-Between: 1\r\nCookie: \(pairs[1]); __Host-apus-web=2"
            for (listener, path) in [("web", "/"), ("web", "/open"), ("other", "/")] {
                #expect(try Client(browser.node.endpoint(listener)).get(path, headers).status == 200)
                #expect(site.backend.requests.last?.values("cookie") == ["a=1; __Host-apus-web=2"])
                #expect(site.backend.requests.last?["x-between"] == "1")
            }
            secrets += browser.cookies.map(\.value).filter { $0.count > 1 }
            try browser.open("/oauth2/sign_out")
            secrets +=
                site.provider.state.now.secrets + site.provider.forms(at: "/token").compactMap { $0["code_verifier"] }
            let log = try await site.log(of: browser.node)
            #expect(log.contains("/oauth2/callback") && log.contains("/ ann "))
            let kept = try site.directory.text(of: "sessions-one.bin")
            let seen = log + kept + "\(browser.node.warnings.now) \(site.backend.requests)"
            #expect(secrets.count >= 12 && secrets.filter { seen.contains($0) } == [])
        }
    }

    @Test("the client secret moves to Authorization if the provider rejects it in the body", arguments: [400, 401])
    func secretInField(status: Int) async throws {
        try await OIDCTestSite.run { site, browser in
            site.provider.change { $0.rejectionOfBody = status }
            #expect(try await browser.logIn().status == 303)
            try await browser.open { $0.status == 200 }
            try browser.open("/oauth2/sign_out")
            #expect(site.provider.state.now.grants.isEmpty)
        }
    }

    @Test("other hosts keep their own paths below /oauth2")
    func otherHosts() async throws {
        let site = try OIDCTestSite()
        defer { site.end() }
        let yaml = site.yaml("routes: [{match: {host: \"*.example\"}, \(site.openID()), pool: main}, {pool: main}]")
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            let browser = MockBrowser(site.provider, at: node)
            #expect(try browser.open("/oauth2/callback?code=1").status == 400)
            browser.host = "b.test"
            #expect(try browser.open("/oauth2/callback?code=1").status == 200)
        }
        #expect(site.backend.requests.map(\.target) == ["/oauth2/callback?code=1"])
    }
}
