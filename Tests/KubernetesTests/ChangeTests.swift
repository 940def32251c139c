import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Kubernetes

/// Incremental translation matches a full translation and does little work per change.
@Suite("Incremental translation") struct ChangeTests {
    private static let hosts = ["a.test", "b.test", "www.a.test", "x.a.test", "*.a.test", "*.test", "c.example", ""]
    private static let annotations: [[String: String]] = [
        [:], [:], ["canary": "true", "canary-weight": "10"], ["use-regex": "true"], ["server-alias": "b.test"],
        ["from-to-www-redirect": "true"], ["auth-url": "http://b.test/b"], ["auth-tls-secret": "none"],
        ["auth-type": "basic", "auth-secret": "users"], ["rate-limit": "1"], ["permanent-redirect": "https://d.test"],
        ["canary": "true", "canary-weight": "20"], ["auth-url": "http://$host/b/check"], ["server-alias": "*.a.test"],
    ]

    private static func change(_ world: inout KubernetesFixture, _ random: inout UInt64) throws {
        func any<Element>(_ all: [Element]) -> Element {
            random += 1
            return all[Int(HashMixer.combine(44, random) % UInt64(all.count))]
        }
        let namespace = any(["shop", "blog"])
        let key = "\(namespace)/\(any(["a", "b", "c", "d", "e"]))"
        switch any(Array(0..<10)) {
        case 0, 1: world.objects.set(Ingress?.none, forKey: key)
        case 2: world.objects.set(KubernetesService?.none, forKey: "\(namespace)/web")
        case 3: world.objects.set(Secret?.none, forKey: "\(namespace)/\(any(["users", "tls"]))")
        case 4:
            let data = ["tls.crt": any(["one", "two"]), "tls.key": "key", "auth": "ann:$apr1$salt$hash"]
            try world.secret("\(namespace)/\(any(["users", "tls"]))", data)
        default:
            let fallback = #", "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}"#
            let more = any(["", #", "tls": [{"secretName": "tls"}]"#]) + any(["", "", fallback])
            let (annotations, host, path) = (
                any(annotations), any(hosts), any(["/", "/b", "/.well-known/acme-challenge/t"])
            )
            try world.ingress(key, annotations, host: host, path: path, spec: #""ingressClassName": "nginx"\#(more)"#)
        }
    }

    /// Describes the effective configuration, with pool names instead of indices.
    private static func description(of outcome: KubernetesFixture.Outcome) -> [String] {
        let pools = outcome.whole.pools
        let routes = outcome.whole.listeners.flatMap(\.allRoutes).map { route in
            var (indices, target) = ([Int](), "")
            switch route.target {
            case .pool(let pool): indices = [pool]
            case .split(let shares, _): indices = shares.compactMap(\.poolIndex)
            default: target = "\(route.target)"
            }
            if case .forwardAuth(let service) = route.authentication { indices.append(service.poolIndex) }
            let hostsAndPath = "\(route.match.hosts) \(String(describing: route.match.path))"
            return "\(hostsAndPath) \(route.authentication != nil) \(target) \(indices.map { pools[$0].name })"
        }
        let tls = outcome.whole.listeners[1].tls
        return routes + pools.map { "\($0.name) \($0.backendSources)" }.sorted() + outcome.diagnostics
            + outcome.ports.sorted()
            + (tls?.inMemoryCertificates.map { "\($0)" } ?? []) + (tls?.acmeNames ?? [])
    }

    @Test(
        "incremental updates match a fresh translation with the same host reservations",
        arguments: [nil, false, true]
    )
    func same(hasExclusiveHosts: Bool?) throws {
        func fresh() throws -> KubernetesFixture {
            try KubernetesFixture(
                hasExclusiveHosts.map { ", exclusive_hosts: \($0)" } ?? "",
                tls: "auto",
                top: "certificates: {acme_server: letsencrypt}"
            )
        }
        var (world, random) = (try fresh(), UInt64(0))
        for step in 0..<(Simulations.areComplete ? 300 : 30) {
            for _ in 0...step % 3 { try Self.change(&world, &random) }
            world.advanceTime(to: step * 100)
            let followed: [String] = Self.description(of: world.join())
            var other = try fresh()
            other.objects = world.objects
            other.advanceTime(to: step * 100)
            other.adopt(world.hostReservations)
            let started: [String] = Self.description(of: other.join())
            try #require(followed == started, "step \(step)")
        }
    }

    @Test("a change does not rebuild other hosts or paths", arguments: [false, true])
    func little(hasOneHost: Bool) throws {
        var world = try KubernetesFixture()
        func put(_ name: String, _ annotations: [String: String] = [:]) throws {
            let (host, path) = hasOneHost ? ("a.test", "/\(name)") : ("\(name).test", "/")
            try world.ingress("shop/\(name)", annotations, host: host, path: path)
        }
        for number in 0..<600 { try put("a\(number)") }
        var before = world.join().whole
        /// The number of rebuilt route groups and changed pools.
        func renewed() -> [Int] {
            let after = world.join().whole
            defer { before = after }
            let known = Set(before.listeners[1].dynamicRouteGroups.map(ObjectIdentifier.init))
            let groups = after.listeners[1].dynamicRouteGroups.filter { !known.contains(ObjectIdentifier($0)) }
            #expect(groups.allSatisfy { $0.routes.count <= 256 })
            return [groups.count, after.pools.indices(differingFrom: before.pools).count]
        }
        try put("a7", ["proxy-body-size": "2m"])
        #expect(renewed() == [1, 0])
        try put("b1")
        #expect(renewed() == [1, 1])
        // The last pool fills the gap.
        world.objects.set(Ingress?.none, forKey: "shop/a300")
        #expect(renewed() == [2, 1])
    }

    @Test("a change affects other Ingresses on the host only if the host's state changes")
    func concerned() throws {
        var world = try KubernetesFixture()
        for number in 0..<20 { try world.ingress("shop/a\(number)", path: "/a\(number)") }
        var hostIndex = IngressHostIndex(source: try world.source, defaults: IngressDefaults())
        let all = world.objects.ingresses.mapValues(ManagedIngress.init)
        for served in all.values { hostIndex.add(served) }
        _ = hostIndex.recomputeChangedHosts()
        func add(_ key: String, _ annotations: [String: String] = [:], path: String) throws -> Set<String> {
            try world.ingress(key, annotations, path: path)
            let served = ManagedIngress(try #require(world.objects.ingresses[key]))
            hostIndex.add(served)
            return hostIndex.recomputeChangedHosts().union(hostIndex.ingressKeys(dependingOnPathsOf: served))
                .subtracting([key])
        }
        #expect(try add("shop/new", path: "/new") == [])
        #expect(try add("shop/canary", ["canary": "true"], path: "/a3") == ["shop/a3"])
        #expect(try add("shop/asking", ["auth-url": "http://$host/login/check"], path: "/own") == [])
        #expect(try add("shop/login", path: "/login") == ["shop/asking"])
        #expect(try add("shop/shorter", path: "/log") == [])
        hostIndex.remove(try #require(all["shop/a0"]))
        #expect(hostIndex.recomputeChangedHosts() == ["shop/a1"])
        #expect(try add("shop/regex", ["use-regex": "true"], path: "/x").count == 23)
    }

    @Test("hundreds of routes on one host keep their order and owners across updates")
    func oneHost() throws {
        var (world, random) = (try KubernetesFixture(), FastRandomGenerator(seed: 44))
        var paths: [String: String] = [:]
        for round in 0..<8 {
            // The host grows and shrinks, so that groups are split and merged.
            for _ in 0..<(round == 0 ? 900 : 300) {
                let name = "a\(random.nextIntBelow(900))"
                paths[name] =
                    random.nextIntBelow(10) < (round < 2 || round > 5 ? 9 : 1) ? "/\(random.nextIntBelow(1_500))" : nil
                world.objects.set(Ingress?.none, forKey: "shop/\(name)")
                if let path = paths[name] { try world.ingress("shop/\(name)", path: path) }
            }
            let byAge = world.objects.ingresses.values.sorted {
                $0.metadata.creationSortKey < $1.metadata.creationSortKey
            }
            .map(\.metadata.name)
            var taken: Set<String?> = []
            let owners = byAge.filter { taken.insert(paths[$0]).inserted }
            let expected = (2...5).reversed().flatMap { length in owners.filter { paths[$0]?.count == length } }
            let outcome = world.join()
            #expect(outcome.routes.map(\.limitCounterName) == expected.map { "ingress shop/\($0)" }, "round \(round)")
            #expect(zip(outcome.targets, expected).allSatisfy { $0.hasSuffix("\($1).shop") })
            #expect(outcome.diagnostics.count == byAge.count - owners.count)
        }
    }
}
