import ApusConfiguration
import Base
import Testing

@testable import Kubernetes

/// A node that follows changes one by one has what one has that reads all objects at once, and does little for each.
@Suite("Changes of objects") struct ChangeTests {
    private static let hosts = ["a.test", "b.test", "www.a.test", "x.a.test", "*.a.test", "*.test", "c.example", ""]
    private static let annotations: [[String: String]] = [
        [:], [:], ["canary": "true", "canary-weight": "10"], ["use-regex": "true"], ["server-alias": "b.test"],
        ["from-to-www-redirect": "true"], ["auth-url": "http://b.test/b"], ["auth-tls-secret": "none"],
        ["auth-type": "basic", "auth-secret": "users"], ["rate-limit": "1"], ["permanent-redirect": "https://d.test"],
    ]

    private static func change(_ world: inout World, _ random: inout UInt64) throws {
        func any<Element>(_ all: [Element]) -> Element {
            random += 1
            return all[Int(Mixing.combine(44, random) % UInt64(all.count))]
        }
        let namespace = any(["shop", "blog"])
        let key = "\(namespace)/\(any(["a", "b", "c", "d", "e"]))"
        switch any(Array(0..<10)) {
        case 0, 1: world.objects.set(Ingress?.none, at: key)
        case 2: world.objects.set(ServiceObject?.none, at: "\(namespace)/web")
        case 3: world.objects.set(Secret?.none, at: "\(namespace)/\(any(["users", "tls"]))")
        case 4:
            let data = ["tls.crt": any(["one", "two"]), "tls.key": "key", "auth": "ann:$apr1$salt$hash"]
            try world.secret("\(namespace)/\(any(["users", "tls"]))", data)
        default:
            let tls = any(["", #", "tls": [{"secretName": "tls"}]"#])
            let (annotations, host, path) = (any(annotations), any(hosts), any(["/", "/b"]))
            try world.ingress(key, annotations, host: host, path: path, spec: #""ingressClassName": "nginx"\#(tls)"#)
        }
    }

    /// All that a node works by, with the names of pools in place of their indices.
    private static func description(of outcome: World.Outcome) -> [String] {
        let pools = outcome.whole.pools
        let routes = outcome.whole.listeners.flatMap(\.allRoutes).map { route in
            var (indices, target) = ([Int](), "")
            switch route.target {
            case .pool(let pool): indices = [pool]
            case .split(let shares, _): indices = shares.compactMap(\.pool)
            default: target = "\(route.target)"
            }
            if case .service(let service) = route.authentication { indices.append(service.pool) }
            let place = "\(route.match.hosts) \(String(describing: route.match.path))"
            return "\(place) \(route.authentication != nil) \(target) \(indices.map { pools[$0].name })"
        }
        let tls = outcome.whole.listeners[1].tls
        return routes + pools.map { "\($0.name) \($0.sources)" }.sorted() + outcome.faults + outcome.ports.sorted()
            + (tls?.supplied.map { "\($0)" } ?? []) + (tls?.automatic ?? [])
    }

    @Test("the result is that of a fresh start", arguments: [false, true])
    func same(hasExclusiveHosts: Bool) throws {
        func fresh() throws -> World {
            try World(
                ", exclusive_hosts: \(hasExclusiveHosts)",
                tls: "auto",
                top: "certificates: {authority: letsencrypt}"
            )
        }
        var (world, random) = (try fresh(), UInt64(0))
        for step in 0..<150 {
            for _ in 0...step % 3 { try Self.change(&world, &random) }
            var other = try fresh()
            other.objects = world.objects
            let (followed, started) = (Self.description(of: world.join()), Self.description(of: other.join()))
            try #require(followed == started, "step \(step)")
        }
    }

    @Test("a change makes nothing again that belongs to other hosts")
    func little() throws {
        var world = try World()
        for number in 0..<300 { try world.ingress("shop/a\(number)", host: "a\(number).test") }
        var before = world.join().whole
        /// How many groups of routes were made again, and how many pools differ.
        func renewed() -> [Int] {
            let after = world.join().whole
            defer { before = after }
            let groups = zip(before.listeners[1].added, after.listeners[1].added).count { $0 !== $1 }
            return [groups, after.pools.indices(differingFrom: before.pools).count]
        }
        try world.ingress("shop/a7", ["proxy-body-size": "2m"], host: "a7.test")
        #expect(renewed() == [1, 0])
        try world.ingress("shop/new", host: "new.test")
        #expect(renewed() == [1, 1])
        // The last pool fills the gap.
        world.objects.set(Ingress?.none, at: "shop/a8")
        #expect(renewed() == [2, 1])
    }
}
