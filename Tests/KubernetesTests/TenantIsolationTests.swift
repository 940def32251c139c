import ApusConfiguration
import HTTPWire
import TestSupport
import Testing

@testable import ClientLimits
@testable import Kubernetes
@testable import Proxy
@testable import Routing

/// Adds random objects to the namespace `other`, and compares how a node handles the hosts of the namespace `shop`.
@Suite struct TenantIsolationTests {
    private static let annotations = [
        ["use-regex": "true"], ["rewrite-target": "/$1"], ["ssl-redirect": "false"], ["force-ssl-redirect": "true"],
        ["app-root": "/app"], ["enable-cors": "true"], ["limit-rps": "1"], ["affinity": "cookie"],
        ["canary": "true", "canary-weight": "100"], ["from-to-www-redirect": "true"], ["proxy-body-size": "1"],
        ["whitelist-source-range": "10.0.0.0/8"], ["auth-type": "basic", "auth-secret": "shop/tls"],
        ["auth-url": "http://web.other.svc.cluster.local/", "auth-response-headers": "Authorization"],
        ["custom-http-errors": "404", "default-backend": "web"], ["server-snippet": "deny all;"],
        ["permanent-redirect": "https://other.test"], ["ssl-passthrough": "true"],
    ]
    private static let paths = ["/", "/api", "/api/v1", "/.well-known/acme-challenge", "/(.*)"]

    /// Describes the route, pool and stripped headers for a set of requests to `shop.test`, and the host's certificates.
    private func behavior(_ world: inout KubernetesFixture) throws -> [String] {
        let configuration = world.join().whole
        var lines: [String] = []
        for listener in configuration.listeners {
            let limits = ListenerSettings.SharedResources(
                concurrencyLimits: ListenerConcurrencyLimits(listener),
                tokenBuckets: TokenBucketTable(setCount: 1)
            )
            let limiters = LimiterFactory(listenerName: listener.name, tokenBuckets: limits.tokenBuckets)
            let filters = FilterChainBuilder(listener: listener, limiterFactory: limiters, resources: limits)
            let routes = try ListenerRoutes(listener, filters: filters, previous: nil)
            for path in ["/", "/api", "/API/v1", "/api/v1/a", "/a/../api", "/a%2f..%2fb", "//api"] {
                let line = Sample.withRequest(line: "GET \(path) HTTP/1.1", host: "shop.test") { parser, bytes in
                    describe(RequestView(parser, bytes), routes, configuration)
                }
                lines.append("\(listener.name) \(path) \(try #require(line))")
            }
            lines += (listener.tls?.inMemoryCertificates ?? []).filter { $0.hosts.contains("shop.test") }.map(\.name)
        }
        return lines
    }

    private func describe(_ request: RequestView, _ routes: ListenerRoutes, _ configuration: Configuration) -> String {
        let found = routes.router.findRoute(for: request, body: .unusable, budget: RuleMatchingCPUBudget())
        if found.target == .none { return "404" }
        guard found.isMatch else { return "\(found.target)" }
        var route = routes.groupIndexMap.routesByGroup[found.routePosition.groupIndex][found.routePosition.indexInGroup]
        // Once any wildcard host exists, an explicit 404 keeps unmatched paths away from it.
        if case .respond(let response) = route.target, response.status == 404 { return "404" }
        var pool = ""
        if case .pool(let index) = route.target { (pool, route.target) = ("\(configuration.pools[index])", .pool(0)) }
        let stripsHeaders = routes.identityHeadersToStrip(for: request, at: found.routePosition) != nil
        return "\(route) \(pool) \(routes.settingsDerivedFromRoutes.strippedIdentityHeaders) \(stripsHeaders)"
    }

    private func addObject(
        _ name: String,
        hosts: [String],
        to world: inout KubernetesFixture,
        _ generator: inout FuzzInputGenerator
    ) throws {
        let host = generator.element(hosts)
        switch generator.below(6) {
        case 0: try world.secret("other/tls", ["tls.crt": "other chain", "tls.key": "key"])
        case 1: try world.add(ConfigMap.self, "other/nginx", #""data": {"proxy-body-size": "1"}"#)
        case 2: try world.route("other/\(name)", hosts: ["shop.test"])
        default:
            var annotations = generator.element(Self.annotations).merging(generator.element(Self.annotations)) { $1 }
            if generator.chance(20) { annotations["server-alias"] = generator.element(hosts) }
            var spec = #""ingressClassName": "nginx""#
            if generator.chance(40) { spec += #", "tls": [{"hosts": ["\#(host)", "shop.test"], "secretName": "tls"}]"# }
            if generator.chance(20) {
                spec += #", "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}"#
            }
            try world.ingress("other/\(name)", annotations, host: host, path: generator.element(Self.paths), spec: spec)
        }
    }

    @Test("another tenant's objects never change how a host is served", arguments: [false, true])
    func fuzzIsolation(exclusiveHosts: Bool) async throws {
        // Without exclusive_hosts, tenants share a host on purpose when both name it.
        let hosts =
            ["other.test", "*.other.test", "a.shop.test"] + (exclusiveHosts ? ["shop.test", "www.shop.test"] : [])
        try await checkProperty(20) { generator in
            var world = try KubernetesFixture.withGateways(", exclusive_hosts: \(exclusiveHosts)")
            try world.gateway()
            try world.route("shop/site", hosts: ["shop.test"])
            try world.secret("shop/tls", ["tls.crt": "chain", "tls.key": "key"])
            let tls = generator.element(["", #", "tls": [{"hosts": ["shop.test"], "secretName": "tls"}]"#])
            let spec = #""ingressClassName": "nginx""# + tls
            try world.ingress("shop/site", host: "shop.test", path: generator.element(["/", "/api"]), spec: spec)
            try world.settle()
            let expected = try behavior(&world)
            try #require(expected.contains { $0.contains("web.80@site.shop") })
            for index in 0..<4 {
                try addObject("object\(index)", hosts: hosts, to: &world, &generator)
                let changes = try behavior(&world).difference(from: expected)
                try #require(changes.isEmpty, "\(changes.map { "\($0)".prefix(300) })")
            }
        }
    }
}
