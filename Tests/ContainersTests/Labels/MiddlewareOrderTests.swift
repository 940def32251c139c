import Testing

@testable import ApusConfiguration
@testable import Containers

/// Authentication sees the changes of the Traefik middlewares before it.
@Suite struct MiddlewareOrderTests {
    private func result(_ chain: String) throws -> LabelResult {
        var labels = ["traefik.http.routers.a.rule": "Host(`a.test`)", "traefik.http.routers.a.middlewares": chain]
        for (key, value) in [
            "login.forwardauth.trustforwardheader": "true",
            "strict.forwardauth.address": "http://web:9091/",
            "ip.headers.customrequestheaders.X-Real-IP": "192.0.2.1",
            "for.headers.customrequestheaders.X-Forwarded-For": "192.0.2.1",
            "noproto.headers.customrequestheaders.X-Forwarded-Proto": "",
            "uri.headers.customrequestheaders.X-Forwarded-Uri": "/x",
            "https.headers.customrequestheaders.X-Forwarded-Proto": "https",
            "login.forwardauth.address": "http://web:9091/", "password.basicauth.users": "a:hash",
            "strip.stripprefix.prefixes": "/app", "add.addprefix.prefix": "/base", "replace.replacepath.path": "/x",
            "clear.headers.customrequestheaders.Authorization": "", "host.headers.customrequestheaders.Host": "b.test",
        ] {
            labels["traefik.http.middlewares.\(key)"] = value
        }
        return try LabelResult(.web(labels))
    }

    private func changes(_ chain: String) throws -> [RequestChangesBeforeForwardAuth] {
        try result(chain).routes.compactMap {
            if case .forwardAuth(let service) = $0.authentication { service.precedingChanges } else { nil }
        }
    }

    @Test func forwardAuthSeesOnlyEarlierChanges() throws {
        let found = try changes("strip,clear,login,add")
        #expect(found.map(\.strippedPrefix) == ["/app", ""])
        #expect(found.first?.pathSteps == [.strip(["/app"])])
        #expect(found.first?.headers == ["authorization": ""])
        #expect(
            try changes("login,strip,clear") == [RequestChangesBeforeForwardAuth(), RequestChangesBeforeForwardAuth()]
        )
    }

    @Test func forwardAuthSeesAChangedHost() throws {
        #expect(try result("host,strict").fragment.contains("forward_auth: {host: b.test"))
        #expect(try !result("host,login").fragment.contains("forward_auth: {host:"))
    }

    @Test func forwardAuthSeesTheForwardingHeadersThatTraefikKeeps() throws {
        let all = ["x-forwarded-proto": "https", "x-forwarded-uri": "/x", "x-real-ip": "192.0.2.1"]
        #expect(try changes("https,uri,ip,login").first?.headers == all)
        #expect(try changes("https,uri,ip,strict").first?.headers == ["x-real-ip": "192.0.2.1"])
    }

    @Test(arguments: [("replace", "login"), ("for", "login"), ("noproto", "login"), ("clear", "password")])
    func anUnsupportedChangeBeforeAuthenticationFailsClosed(change: String, auth: String) throws {
        #expect(try result("\(change),\(auth)").fragment.contains("status: 503"))
        #expect(try !result("\(auth),\(change)").fragment.contains("status: 503"))
    }
}
