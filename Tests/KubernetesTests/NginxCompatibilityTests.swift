import ApusConfiguration
import FoundationEssentials
import Testing

@testable import Kubernetes

/// Tests the rules that ingress-nginx applies implicitly, and TLS settings per host.
struct NginxCompatibilityTests {
    private var world: KubernetesFixture

    init() throws { world = try KubernetesFixture() }

    @Test("ACME challenges need no login", arguments: ["/.well-known/acme-challenge/token", "/.well-known"])
    mutating func challenge(path: String) throws {
        try world.ingress("shop/a", ["auth-url": "http://web.shop.svc/"], path: path)
        let routes = world.join().routes
        #expect(routes.map { $0.authentication == nil } == [path.hasSuffix("token")])
    }

    @Test("A rule without paths redirects its host")
    mutating func redirectWithoutPaths() throws {
        try world.add(
            Ingress.self,
            "shop/a",
            #""spec": {"ingressClassName": "nginx", "rules": [{"host": "a.test"}]}"#,
            metadata:
                #", "annotations": {"\#(IngressAnnotations.annotationPrefix)permanent-redirect": "https://b.test/"}"#
        )
        #expect(world.join().targets == ["301"])
    }

    @Test("A permanent redirect to a URL with a query keeps the method", arguments: ["a=1&b=%2F?", "from=$host"])
    mutating func redirectWithQuery(query: String) throws {
        try world.ingress("shop/a", ["permanent-redirect": "https://b.test/new?\(query)"])
        let redirects = world.join().routes.compactMap { route -> Route.Redirect? in
            if case .redirect(let redirect) = route.target { redirect } else { nil }
        }
        let redirect = try #require(redirects.first)
        #expect(redirect.status == nil && redirect.host == "b.test" && !redirect.stripsQuery)
        #expect(redirect.query == .whole(query.replacing("$host", with: "${host}")))
    }

    @Test("These snippets may only restate default request headers", arguments: ["auth-snippet", "server-snippet"])
    mutating func snippets(name: String) throws {
        try world.ingress("shop/a", [name: "proxy_set_header X-Forwarded-Host $http_host;"])
        #expect(world.join().diagnostics == [])
        try world.ingress("shop/a", [name: "proxy_set_header X-Forwarded-Host b.test;"])
        #expect(world.join().targets == ["503"])
    }

    @Test("A canary falls back to the primary Service, and a port is found by its target port")
    mutating func ports() throws {
        try world.ingress("shop/a")
        try world.ingress("shop/b", ["canary": "true", "canary-weight": "30"])
        try world.add(KubernetesService.self, "shop/web", #""spec": {"ports": [{"port": 81, "targetPort": 80}]}"#)
        #expect(world.join().ports == ["shop/web:81", "shop/web:81 or shop/web:81"])
    }

    @Test("A zone with too few pods is not preferred", arguments: [("abbb", "-bbb"), ("aabbb", "aabbb")])
    mutating func zones(input: String, expected: String) throws {
        try world.ingress("shop/a")
        let endpoints = input.enumerated().map { #"{"addresses": ["10.0.0.\#($0)"], "zone": "\#($1)"}"# }
        try world.add(
            EndpointSlice.self,
            "shop/web",
            #""addressType": "IPv4", "ports": [{"port": 80}], "endpoints": [\#(endpoints.joined(separator: ","))]"#,
            metadata: #", "labels": {"kubernetes.io/service-name": "web"}"#
        )
        let backends = try ServicePort(serviceKey: "shop/web", port: .init(number: 80)).backends(
            in: world.objects,
            using: world.source
        )
        #expect(backends.map { $0.zone ?? "-" }.joined() == expected)
    }

    @Test("A certificate also serves the unlisted hosts that it covers", arguments: ["*.test", "b.test"])
    mutating func unlistedHost(name: String) throws {
        try world.secret("shop/tls", ["tls.crt": name, "tls.key": "key"])
        try world.ingress(
            "shop/a",
            spec: #""ingressClassName": "nginx", "tls": [{"hosts": ["b.test"], "secretName": "tls"}]"#
        )
        let outcome = world.join()
        #expect(
            outcome.whole.listeners[1].tls?.inMemoryCertificates.flatMap(\.hosts)
                == (name == "*.test" ? ["a.test"] : [])
        )
        #expect(outcome.diagnostics.contains { $0.contains("does not list a.test") })
    }

    @Test("Client certificates protect all Ingresses of a host once the Secret exists")
    mutating func clientCertificates() throws {
        world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a", ["auth-tls-secret": "shop/ca"])
        try world.ingress("blog/b", path: "/blog")
        #expect(world.join().targets == ["503", "503"])
        try world.secret("shop/ca", ["ca.crt": "certificate"])
        let outcome = world.join()
        #expect(outcome.targets == ["web.80@b.blog", "400", "421", "web.80@a.shop", "400", "421"])
        #expect(outcome.targets(of: outcome.whole.listeners[0].allRoutes) == ["403", "403"])
    }

    @Test("A certificate does not serve an unlisted host of another namespace")
    mutating func unlistedForeignHost() throws {
        world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a")
        try world.secret("blog/tls", ["tls.crt": "*.test", "tls.key": "key"])
        let spec = #""ingressClassName": "nginx", "tls": [{"hosts": ["b.test"], "secretName": "tls"}]"#
        try world.ingress("blog/b", path: "/blog", spec: spec)
        #expect(world.join().whole.listeners[1].tls?.inMemoryCertificates.isEmpty == true)
    }

    @Test("Clients without a certificate cannot send ssl-client-* headers", arguments: ["off", "optional"])
    mutating func forgedCertificateHeaders(mode: String) throws {
        try world.secret("shop/ca", ["ca.crt": "certificate"])
        try world.ingress("shop/a", ["auth-tls-secret": "shop/ca", "auth-tls-verify-client": mode])
        try world.ingress("shop/b", path: "/b")
        let changes = world.join().routes.map(\.requestHeaders).filter { $0.remove.contains("ssl-client-subject-dn") }
        #expect(changes.map { $0.removedVariants } == [.all, .all])
    }

    @Test("The limits of auth-tls-error-page are reported")
    mutating func errorPage() throws {
        try world.ingress("shop/a", ["auth-tls-secret": "shop/ca", "auth-tls-error-page": "https://b.test/"])
        #expect(world.join().diagnostics.contains { $0.contains("is not shown for invalid certificates") })
    }

    @Test("An underscore in canary-by-header also matches a hyphen")
    mutating func canaryHeaderSpelling() throws {
        try world.ingress("shop/a")
        try world.ingress("shop/b", ["canary": "true", "canary-by-header": "x_a", "canary-by-header-value": "1"])
        #expect(world.join().routes.flatMap(\.match.headers).map(\.name) == ["x-a", "x_a"])
    }

    @Test("Only the namespace that owns a host can pass it through")
    mutating func passthrough() throws {
        world = try KubernetesFixture(", exclusive_hosts: false")
        try world.ingress("shop/a")
        try world.ingress("blog/b", ["ssl-passthrough": "true"])
        #expect(world.join().whole.listeners[1].tls?.passthroughPoolIndicesBySNI == [:])
        world.objects.set(Ingress?.none, forKey: "shop/a")
        let whole = world.join().whole
        #expect(
            whole.listeners[1].tls?.passthroughPoolIndicesBySNI.mapValues { whole.pools[$0].name } == [
                "a.test": "passthrough_web.80@b.blog"
            ]
        )
    }

    @Test("A port is found by the name of its target port, also in a copy from another member")
    mutating func namedTargetPort() throws {
        try world.add(KubernetesService.self, "shop/web", #""spec": {"ports": [{"port": 81, "targetPort": "app"}]}"#)
        let copy = try JSONDecoder().decode(
            KubernetesService.self,
            from: JSONEncoder().encode(world.objects.services["shop/web"])
        )
        #expect(copy.port(matching: .init(name: "app"))?.port == 81 && copy.port(matching: .init(name: "other")) == nil)
    }

    @Test("An auth service is reached on the same port as from ingress-nginx")
    mutating func authServicePorts() throws {
        world = try KubernetesFixture(", external_hosts: [login.test]")
        try world.add(
            EndpointSlice.self,
            "shop/login-1",
            #""addressType": "IPv4", "ports": [{"port": 4180}], "endpoints": [{"addresses": ["10.1.0.1"]}]"#,
            metadata: #", "labels": {"kubernetes.io/service-name": "login"}"#
        )
        let cases: [(spec: String, port: Int, isFromAuthOrMirrorURL: Bool, backends: [String])] = [
            (#""clusterIP": "10.0.0.1""#, 80, true, ["10.1.0.1:4180"]),
            (#""clusterIP": "10.0.0.1""#, 4_180, true, []),
            (#""clusterIP": "10.0.0.1""#, 4_180, false, ["10.1.0.1:4180"]),
            (#""clusterIP": "None""#, 4_180, true, ["10.1.0.1:4180"]),
            (#""clusterIP": "None""#, 81, false, []),
            (#""type": "ExternalName", "externalName": "login.test""#, 80, true, ["login.test:80"]),
            (#""type": "ExternalName", "externalName": "login.test""#, 80, false, ["login.test:4180"]),
        ]
        let source = try world.source
        for (spec, number, isFromAuthOrMirrorURL, expected) in cases {
            try world.add(
                KubernetesService.self,
                "shop/login",
                #""spec": {\#(spec), "ports": [{"port": 80, "targetPort": 4180}]}"#
            )
            let port = ServicePort(
                serviceKey: "shop/login",
                port: .init(number: number),
                isFromAuthOrMirrorURL: isFromAuthOrMirrorURL
            )
            let names = port.backends(in: world.objects, using: source).map(\.name)
            #expect(names == expected, "\(spec) \(port.backendListName)")
        }
    }

    @Test("An Ingress is translated again when its CRL expires")
    mutating func crlExpiry() throws {
        try world.secret("shop/ca", ["ca.crt": "certificate", "ca.crl": "100"])
        try world.ingress("shop/a", ["auth-tls-secret": "shop/ca"])
        _ = world.join()
        world.advanceTime(to: 100)
        #expect(world.objects.pendingChanges.changedIngressKeys == [])
        world.advanceTime(to: 101)
        #expect(world.objects.pendingChanges.changedIngressKeys == ["shop/a"])
        world.objects.set(Ingress?.none, forKey: "shop/a")
        _ = world.join()
        world.advanceTime(to: 102)
        #expect(world.objects.pendingChanges.changedIngressKeys == [])
    }

    @Test("A certificate that expires in use is reported for its Ingress, its Gateway and as the default")
    mutating func certificateExpiry() throws {
        world = try KubernetesFixture.withGateways(", default_certificate: apus/default")
        for key in ["shop/tls", "apus/default"] { try world.secret(key, ["tls.crt": "a.test", "tls.key": "100"]) }
        try world.ingress(
            "shop/a",
            spec: #""ingressClassName": "nginx", "tls": [{"hosts": ["a.test"], "secretName": "tls"}]"#
        )
        try world.gateway(
            "shop/gate",
            #"{"name": "https", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "tls"}]}}"#
        )
        try world.settle()
        world.advanceTime(to: 100)
        #expect(world.join().diagnostics == [])
        world.advanceTime(to: 101)
        let warnings = world.join().diagnostics.filter { $0.contains("has expired") }
        for origin in ["ingress shop/a", "gateway shop/gate", "secret apus/default"] {
            let matching = warnings.filter { $0.contains(origin) }
            #expect(matching.count == 1, "\(origin)")
        }
        world.advanceTime(to: 102)
        #expect(world.objects.pendingChanges.isEmpty)
    }
}
