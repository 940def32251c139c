import ApusConfiguration
import FoundationEssentials
import Testing

@testable import Kubernetes

@Suite("Redirects and request headers in snippets") struct SnippetTests {
    private static let httpsOnly = "if ($scheme != 'https') { return 308 https://$server_name$request_uri; }"
    private static let pool = "web.80@a.shop"
    private var world: KubernetesFixture

    init() throws { world = try KubernetesFixture() }

    /// The targets of the plaintext listener, then those of the TLS listener.
    private mutating func targets() -> [[String]] {
        let outcome = world.join()
        return outcome.whole.listeners.map { outcome.targets(of: $0.allRoutes) }
    }

    private mutating func setConfigMap(_ key: String, _ value: String) throws {
        let data = String(decoding: try JSONEncoder().encode([key: value]), as: UTF8.self)
        try world.add(ConfigMap.self, "apus/nginx", #""data": \#(data)"#)
    }

    @Test(arguments: [
        httpsOnly, "if ($scheme = http) { rewrite ^(.*)$ https://$host$1 permanent; }",
        "if ($https = '') { return https://$best_http_host$request_uri; }",
    ])
    mutating func plainHTTPIsRedirected(snippet: String) throws {
        try world.ingress("shop/a")
        for key in ["server-snippet", "location-snippet"] {
            try setConfigMap(key, snippet)
            let (plain, secure) = (targets()[0], targets()[1])
            #expect(
                plain.count == 2 && plain[0].hasPrefix("30") && secure == [Self.pool] && world.join().diagnostics == []
            )
        }
        try setConfigMap("http-snippet", "server { \(snippet) deny all; }")
        #expect(targets() == [["503"], ["503"]])
    }

    @Test(arguments: [
        "if ($scheme = http) { return 301 https://b.test$request_uri; }", "if ($scheme = http) { return 403; }",
        "if ($scheme = https) { return 301 https://$host$request_uri; }", "\(httpsOnly) deny all;",
        "if ($http_x_forwarded_proto = http) { return 301 https://$host$request_uri; }",
        "proxy_set_header Host b.test;",
        "proxy_set_header Connection close;", "proxy_set_header A $remote_user;", "proxy_set_header A '${env:HOME}';",
    ])
    mutating func otherFormsFailClosed(snippet: String) throws {
        try world.ingress("shop/a", ["configuration-snippet": snippet])
        #expect(targets() == [["503"], ["503"]])
    }

    @Test(arguments: [
        "rewrite ^/a /b break; rewrite ^/b /c redirect;", "rewrite ^ https://b.test/$unknown permanent;",
        "rewrite ^ 'https://b test/' permanent;",
    ])
    mutating func otherRewritesAreReported(snippet: String) throws {
        try world.ingress("shop/a", ["configuration-snippet": snippet])
        #expect(
            targets()[1] == [Self.pool] && world.join().diagnostics.count { $0.hasSuffix("directives: rewrite") } == 1
        )
    }

    @Test mutating func aLocationRedirectsOnlyItsOwnPaths() throws {
        try world.ingress("shop/a", ["configuration-snippet": "rewrite /old/(.*) /new/$1 permanent;"], path: "/a")
        try world.ingress("shop/b", path: "/a/b")
        #expect(targets()[1] == ["web.80@b.shop", "301", Self.pool] && world.join().diagnostics == [])
    }

    @Test mutating func onlyTheOwnerRedirectsAWholeHost() throws {
        world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a", ["server-snippet": Self.httpsOnly], path: "/aa")
        try world.ingress("other/b", ["server-snippet": "rewrite ^ https://b.test/ redirect;"], path: "/b")
        let other = ["302", "web.80@b.other"]
        #expect(targets() == [["308", Self.pool, "308"] + other + ["308"], [Self.pool] + other])
    }

    @Test mutating func requestHeaders() throws {
        let snippet =
            "proxy_set_header X-Site $host; proxy_set_header X-User ''; proxy_set_header X-Forwarded-For $remote_addr;"
        try world.ingress("shop/a", ["configuration-snippet": snippet])
        let headers = try #require(world.join().routes.first).requestHeaders
        let set = headers.set.map { "\($0.name): \($0.value)" }
        #expect(set.contains("x-site: ${host}") && set.contains("x-forwarded-for: ${client_ip}"))
        #expect(headers.remove == ["proxy", "x-user"] && headers.removedVariants != nil)
    }
}
