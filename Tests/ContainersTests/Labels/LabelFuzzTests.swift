import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Containers

/// Any labels produce usable fragments, and no typo removes password protection.
@Suite struct LabelFuzzTests {
    private static let own = [
        "apus.route.match.host": "a.test", "apus.route.match.path_prefix": "/a", "apus.pool.port": "80",
        "apus.pool.health_check.path": "/up", "apus.route.rewrite.path_prefix": "/", "apus.backend.weight": "2",
        "apus.route.request_headers.set.x-a": "${client_ip}", "apus.route.timeouts.response": "5s",
        "apus.routes.b.match.host": "b.test", "apus.routes.b.pool": "c", "apus.pools.c.port": "81",
        "apus.route.basic_auth.users.a": "hash", "apus.listener": "web", "apus.network": "default",
    ]
    private static let traefik = [
        "traefik.enable": "true", "traefik.http.routers.a.rule": "Host(`a.test`) && PathPrefix(`/a`)",
        "traefik.http.routers.a.middlewares": "m,n", "traefik.http.routers.a.entrypoints": "web",
        "traefik.http.routers.b.rule": "Host(`b.test`) || !Path(`/b`)", "traefik.http.routers.a.priority": "7",
        "traefik.http.services.a.loadbalancer.server.port": "80", "traefik.http.routers.a.tls": "true",
        "traefik.http.services.a.loadbalancer.sticky.cookie.name": "s", "traefik.http.middlewares.m.compress": "true",
        "traefik.http.middlewares.n.basicauth.users": "a:hash", "traefik.http.middlewares.m.addprefix.prefix": "/x",
        "traefik.http.middlewares.m.stripprefix.prefixes": "/a,/b",
        "traefik.http.middlewares.m.redirectscheme.scheme": "https",
        "traefik.http.middlewares.m.headers.customrequestheaders.x-a": "${host}",
        "traefik.http.middlewares.m.ratelimit.average": "9",
    ]
    private static let pieces = [
        "apus.", "route.", ".", "/", "`", "(", ")", "||", "&&", "!", ",", "${", "}", "*", ":", "\n",
    ]

    /// A container's routes, which must merge into the configuration without errors.
    private func routes(_ labels: [String: String]) throws -> [Route] {
        let reader = ContainerLabelParser(listeners: ["web"], checkRegex: { $0.contains("(((") ? "bad" : nil })
        let (parts, _) = reader.configurationFragments(of: [.web(labels), .web(2, labels)])
        var merger = ConfigFragmentMerger()
        let file = try load("listeners: {web: {address: '0.0.0.0:80'}}\ndocker: {listener: web}\n")
        let (whole, diagnostics) = merger.merge(ConfigurationFragmentTable(parts), into: file) { _ in nil }
        try #require(diagnostics.filter { !$0.isWarning } == [], "\(labels)")
        return Array(whole.listeners[0].routeGroups.joined())
    }

    @Test(arguments: [false, true]) func anyLabelsProduceUsableFragments(usesTraefikLabels: Bool) async throws {
        let known = usesTraefikLabels ? Self.traefik : Self.own
        try await checkProperty(150) { generator in
            var labels: [String: String] = [:]
            for (label, value) in known.sorted(by: { $0.key < $1.key }) where generator.chance(60) {
                let name = generator.chance(15) ? generator.mutated(label, changes: 2, pieces: Self.pieces) : label
                labels[name] =
                    generator.chance(15) ? generator.mutated(value, changes: 3, pieces: Self.pieces) : value
            }
            _ = try routes(labels)
        }
    }

    @Test func aTypoFailsClosed() async throws {
        try await checkProperty(400) { generator in
            var labels = ["apus.route.match.host": "a.test", "apus.route.match.path_prefix": "/a"]
            let guardName = "route.basic_auth.users.a"
            // Keep the prefix intact, since it marks an Apus label.
            let name = "apus." + generator.mutated(guardName, changes: 3, pieces: Self.pieces)
            labels[name] = generator.chance(50) ? "hash" : generator.mutated("hash", pieces: Self.pieces)
            for route in try routes(labels) {
                guard case .pool = route.target else { continue }
                try #require(route.authentication != nil, "\(labels)")
            }
        }
    }
}
