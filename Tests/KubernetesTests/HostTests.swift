import ApusConfiguration
import Testing

@testable import Kubernetes

@Suite("Ingresses that share hosts, classes and a ConfigMap")
struct HostTests {
    private static let secured = #""ingressClassName": "nginx", "tls": [{"secretName": "tls"}]"#

    @Test("matches a class by controller, or by name if there is no IngressClass")
    func classes() throws {
        var world = try KubernetesFixture()
        for name in ["nginx", "public", "inner"] {
            try world.ingress("shop/\(name)", host: "\(name).test", spec: #""ingressClassName": "\#(name)""#)
        }
        try world.ingress("shop/none", spec: #""tls": []"#)
        #expect(world.join().targets == ["web.80@nginx.shop"])
        try world.add(IngressClass.self, "public", #""spec": {"controller": "k8s.io/ingress-nginx"}"#)
        try world.add(IngressClass.self, "nginx", #""spec": {"controller": "k8s.io/inner-nginx"}"#)
        #expect(world.join().targets == ["web.80@public.shop"])
    }

    @Test("serves only namespaces that match the selector")
    func namespaces() throws {
        var world = try KubernetesFixture(", namespace_selector: a=b")
        try world.ingress("shop/a")
        #expect(world.join().targets == [])
        try world.add(Namespace.self, "shop", #""spec": {}"#)
        #expect(world.join().targets == ["web.80@a.shop"])
    }

    @Test("the older Ingress owns a path, even against a regex, until the newer one inherits it")
    func older() throws {
        var world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/z", path: "/a")
        try world.ingress("other/a", ["use-regex": "true"], path: "/a")
        let outcome = world.join()
        #expect(outcome.targets == ["web.80@z.shop"] && outcome.routes[0].match.path == .regex("(?i)(?:/a).*"))
        #expect(
            outcome.diagnostics.count == 1
                && outcome.diagnostics[0].hasPrefix("ingress other/a: error: a.test with the path /a")
        )
        world.objects.set(Ingress?.none, forKey: "shop/z")
        #expect(world.join().targets == ["web.80@a.other"])
    }

    @Test("app-root does not redirect a root path that another namespace serves")
    func appRoot() throws {
        var world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a", path: "/a")
        try world.ingress("other/a", ["app-root": "/o"], path: "/o")
        #expect(world.join().targets.contains("302"))
        try world.ingress("shop/root")
        let outcome = world.join()
        #expect(!outcome.targets.contains("302") && outcome.diagnostics.contains { $0.contains("app-root") })
        try world.ingress("shop/b", ["app-root": "/b"], path: "/b")
        #expect(world.join().targets.contains("302"))
    }

    @Test("with exclusive_hosts no other namespace gets a path, an alias, or a name below an older wildcard")
    func exclusive() throws {
        var world = try KubernetesFixture(", exclusive_hosts: true")
        try world.ingress("shop/a", host: "*.a.test")
        try world.ingress("other/path", host: "*.a.test", path: "/b")
        try world.ingress("other/name", host: "b.a.test")
        try world.ingress("other/alias", ["server-alias": "c.a.test"], host: "own.test")
        let outcome = world.join()
        #expect(outcome.routes.map(\.match.hosts) == [[.exact("own.test")], [.wildcard(suffix: "a.test")]])
        #expect(outcome.diagnostics.count { $0.contains("belongs to the namespace shop") } == 2)
    }

    @Test("an unsupported host-wide restriction disables the host only if its owner set it")
    func closedHost() throws {
        var world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a")
        try world.ingress("other/a", ["server-snippet": "deny all;"], path: "/o")
        #expect(world.join().targets == ["503", "web.80@a.shop"])
        try world.ingress("shop/b", ["auth-tls-secret": "shop/ca"], path: "/long")
        #expect(world.join().targets == ["503", "503", "503"])
    }

    @Test("a certificate is kept once, for the hosts of its own namespace")
    func certificates() throws {
        var world = try KubernetesFixture(", default_certificate: shop/tls, exclusive_hosts: false")
        for namespace in ["shop", "other"] {
            try world.secret("\(namespace)/tls", ["tls.crt": namespace, "tls.key": "k"])
        }
        try world.ingress("shop/a", spec: Self.secured)
        try world.ingress("shop/b", host: "b.test", spec: Self.secured)
        try world.ingress("shop/plain", host: "c.test")
        try world.ingress("other/a", host: "c.test", path: "/o", spec: Self.secured)
        let supplied = try #require(world.join().whole.listeners[1].tls).inMemoryCertificates
        #expect(supplied.map(\.name) == ["default secret shop/tls", "secret shop/tls"])
        #expect(supplied.map(\.hosts) == [[], ["a.test", "b.test"]])
    }

    @Test("certificates are ordered for hosts with tls that have neither a Secret nor cert-manager")
    func ordered() throws {
        var world = try KubernetesFixture(tls: "auto", top: "certificates: {acme_server: letsencrypt}")
        try world.secret("has/tls", ["tls.crt": "c", "tls.key": "k"])
        for name in ["has", "lacks", "managed"] {
            try world.ingress("\(name)/a", host: "\(name).test", spec: Self.secured)
        }
        try world.ingress("shop/plain")
        world.objects.ingresses["managed/a"]?.metadata.annotations = ["cert-manager.io/cluster-issuer": "a"]
        #expect(world.join().whole.listeners[1].tls?.acmeNames == ["lacks.test"])
    }

    @Test("routes to a canary by header, cookie, then weight, after the primary's access rules")
    func canary() throws {
        var world = try KubernetesFixture()
        try world.ingress("shop/a", ["whitelist-source-range": "10.0.0.0/8", "affinity": "cookie"])
        let rules = [
            "canary": "true", "canary-by-header": "X-A", "canary-by-header-pattern": "^b", "canary-by-cookie": "c",
            "canary-weight": "1", "canary-weight-total": "1000",
        ]
        try world.ingress("shop/next", rules)
        try world.ingress("other/next", rules)
        let outcome = world.join()
        let (main, next) = ("web.80@a.shop", "canary_web.80@a.shop")
        #expect(outcome.targets == ["403", next, next, main, "split"])
        guard case .split(let shares, let key) = outcome.routes[4].target else { return }
        #expect(shares.map(\.weight) == [999, 1] && key != nil)
        #expect(outcome.diagnostics.map { $0.prefix { $0 != ":" } } == ["ingress other/next"])
    }

    @Test("an invalid canary does not affect the primary")
    func wrongCanary() throws {
        var world = try KubernetesFixture()
        try world.ingress("shop/a")
        try world.ingress("shop/next", ["canary": "true", "canary-by-header": "no name"])
        let outcome = world.join()
        #expect(outcome.targets == ["web.80@a.shop"])
        #expect(
            outcome.diagnostics.count == 1
                && outcome.diagnostics[0].hasPrefix("ingress shop/next: error: canary: gets no")
        )
    }

    @Test("auth-url resolves within the namespace, even if another namespace has a longer path")
    func ownHost() throws {
        var world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a", ["auth-url": "https://$host/oauth2/auth"])
        try world.ingress("other/a", path: "/oauth2/auth")
        #expect(world.join().targets.last == "503")
        try world.ingress("shop/login", path: "/oauth2")
        let pool = world.join().whole.pools.first { $0.name == "auth@a.shop" }
        #expect(pool?.backendSources.map(\.kind) == [.supplied("shop/web:80")])
    }

    @Test("the ConfigMap sets trusted proxies, and an unsupported restriction disables all routes")
    func configMap() throws {
        var world = try KubernetesFixture()
        try world.ingress("shop/a")
        let fronts = #""use-proxy-protocol": "true", "proxy-real-ip-cidr": "10.0.0.0/8", "hsts": "false""#
        try world.add(ConfigMap.self, "apus/nginx", #""data": {\#(fronts)}"#)
        let outcome = world.join()
        #expect(
            outcome.whole.listeners.map { [$0.proxyProtocolSenders.count, $0.trustedProxies.count] } == [
                [1, 0], [1, 0],
            ]
        )
        #expect(outcome.routes[0].responseHeaders.isEmpty && outcome.diagnostics == [])
        try world.add(ConfigMap.self, "apus/nginx", #""data": {"block-user-agents": "curl"}"#)
        #expect(world.join().targets == ["503"])
    }

    @Test("long Ingress names with a common prefix get distinct pool names")
    func longNames() throws {
        var world = try KubernetesFixture()
        let name = String(repeating: "n", count: 250)
        for end in ["a", "b"] { try world.ingress("shop/\(name)\(end)", host: "\(end).test") }
        let outcome = world.join()
        #expect(
            Set(outcome.targets).count == 2 && outcome.targets.allSatisfy { $0.count < 200 }
                && outcome.diagnostics == []
        )
    }

    @Test("a dedicated class is served only by the nodes that name it", arguments: ["nginx", "internal"])
    func dedicatedClasses(own: String) throws {
        var world = try KubernetesFixture(", class: \(own)")
        for name in ["nginx", "internal"] {
            try world.ingress("shop/\(name)", host: "\(name).test", spec: #""ingressClassName": "\#(name)""#)
            try world.add(
                IngressClass.self,
                name,
                #""spec": {"controller": "k8s.io/ingress-nginx"}"#,
                metadata: #", "labels": {"apus/dedicated": "true"}"#
            )
        }
        #expect(world.join().targets == ["web.80@\(own).shop"])
    }

    @Test("rejects too many aliases before it builds their routes")
    func aliasLimit() throws {
        var world = try KubernetesFixture()
        try world.ingress("shop/site", ["server-alias": (0...4_096).map { "a\($0).test" }.joined(separator: ",")])
        let outcome = world.join()
        #expect(outcome.targets == ["503"])
        #expect(outcome.diagnostics.contains { $0.contains("use fewer aliases") })
    }
}
