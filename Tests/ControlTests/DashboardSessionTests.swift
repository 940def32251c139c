import NIOHTTP1
import TestTraits
import Testing

@testable import Control

@Suite("Dashboard session", .sockets)
struct DashboardSessionTests {
    private let cookie = ("Cookie", "other=1; apus=secret")

    private func decide(
        _ session: inout DashboardSession,
        _ uri: String,
        method: HTTPMethod = .GET,
        host: String = "127.0.0.1:9900",
        _ fields: (String, String)...
    ) -> DashboardSession.AuthorizationResult {
        let headers = HTTPHeaders([("Host", host)] + fields)
        return session.authorize(
            ControlRequest(HTTPRequestHead(version: .http1_1, method: method, uri: uri, headers: headers))
        )
    }

    private func isRefused(_ decision: DashboardSession.AuthorizationResult) -> Bool {
        if case .reject = decision { true } else { false }
    }

    @Test("the link works once, and the cookie for the whole session")
    func link() {
        var session = DashboardSession(pathPrefix: "prefix", singleUseLinkToken: "key", cookieSecret: "secret")
        #expect(isRefused(decide(&session, "/prefix/?key=no")))
        #expect(isRefused(decide(&session, "/prefix/")))
        #expect(decide(&session, "/prefix/?key=key") == .startSession)
        #expect(isRefused(decide(&session, "/prefix/?key=key")))
        #expect(decide(&session, "/prefix/?key=key", cookie) == .startSession)
        #expect(decide(&session, "/prefix/", cookie) == .forward(path: "/"))
        #expect(decide(&session, "/prefix/v1/cluster?pool=", cookie) == .forward(path: "/v1/cluster"))
        #expect(isRefused(decide(&session, "/prefix/", ("Cookie", "apus=secre"))))
        #expect(session.setCookieHeaderValue == "apus=secret; Path=/prefix/; HttpOnly; SameSite=Strict")
    }

    @Test(
        "other path prefixes and DNS rebinding are rejected",
        arguments: [
            ("/", "127.0.0.1"), ("/other/", "127.0.0.1"), ("/prefix/", "evil.example"),
            ("/prefix/", "127.0.0.1.evil.example"),
            ("/prefix/", ""),
        ]
    )
    func wrongPrefixOrHost(uri: String, host: String) {
        var session = DashboardSession(pathPrefix: "prefix", singleUseLinkToken: "key", cookieSecret: "secret")
        #expect(isRefused(decide(&session, uri, host: host, cookie)))
    }

    @Test("cross-origin reads and commands are rejected")
    func site() {
        var session = DashboardSession(pathPrefix: "prefix", singleUseLinkToken: "key", cookieSecret: "secret")
        let path = "/prefix/v1/pools/web/backends/one"
        #expect(isRefused(decide(&session, "/prefix/v1/cluster", cookie, ("Sec-Fetch-Site", "cross-site"))))
        #expect(isRefused(decide(&session, "/prefix/v1/cluster", cookie, ("Sec-Fetch-Site", "same-site"))))
        #expect(isRefused(decide(&session, path, method: .PUT, cookie)))
        #expect(isRefused(decide(&session, path, method: .PUT, cookie, ("Origin", "http://127.0.0.1:1"))))
        #expect(isRefused(decide(&session, path, method: .PUT, cookie, ("Origin", "null"))))
        let own = decide(
            &session,
            path,
            method: .PUT,
            cookie,
            ("Origin", "http://127.0.0.1:9900"),
            ("Sec-Fetch-Site", "same-origin")
        )
        #expect(own == .forward(path: "/v1/pools/web/backends/one"))
    }

    @Test("each session has different secrets")
    func random() {
        let (one, other) = (DashboardSession.makeWithOneTimeLoginLink(), DashboardSession.makeWithOneTimeLoginLink())
        #expect(one.link != other.link && one.session.setCookieHeaderValue != other.session.setCookieHeaderValue)
        #expect(one.link.wholeMatch(of: /\/[0-9a-f]{32}\/\?key=[0-9a-f]{32}/) != nil)
    }
}
