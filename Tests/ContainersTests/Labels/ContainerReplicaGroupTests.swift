import Testing

@testable import ApusConfiguration
@testable import Containers

/// Grouping containers into pools, and choosing their addresses.
@Suite struct ContainerReplicaGroupTests {
    private static let host = ["apus.route.match.host": "shop.test"]

    /// A container outside any Compose project.
    private func standalone(_ name: String, _ labels: [String: String], created: Int = 1) -> Container {
        Container(
            name: name,
            labels: labels,
            networks: [.init(name: "proxy", address: "172.19.0.\(created)", isSharedWithNode: true)],
            exposedTCPPorts: [80],
            isReady: true,
            creationTime: created
        )
    }

    private func backends(_ containers: Container...) throws -> [String] {
        let reader = ContainerLabelParser(listeners: ["web"], exposesByDefault: true, checkRegex: { _ in nil })
        return reader.configurationFragments(of: containers).parts.map { part in
            let addresses = part.tree.flowStyle.matches(of: #/address: ([0-9.:]+)/#).map { String($0.output.1) }
            return "\(part.origin): \(addresses.joined(separator: " "))"
        }
    }

    @Test func containersOfAServiceAreBackendsOfOnePoolWithTheNewestLabels() throws {
        let new = ["apus.route.match.host": "new.test"]
        let sample = try LabelResult(.web(2, new), .web(1, Self.host))
        let backends = "{name: shop-web-1, address: 172.18.0.1:8000}, {name: shop-web-2, address: 172.18.0.2:8000}"
        #expect(
            sample.fragments == [
                "service web of shop: {pools: {web: {backends: [\(backends)]}}, "
                    + "listeners: {web: {routes: [{match: {host: new.test}, pool: web}]}}}"
            ]
        )
    }

    @Test func containersWithTheSameRoutesShareAPool() throws {
        let rule = ["traefik.http.routers.shop.rule": "Host(`shop.test`)"]
        let other = ["traefik.http.routers.shop.rule": "Host(`other.test`)"]
        #expect(
            try backends(
                standalone("blue", rule),
                standalone("green", rule, created: 2),
                standalone("other", other, created: 3)
            ) == [
                "container blue: 172.19.0.1:80 172.19.0.2:80", "container other: 172.19.0.3:80",
            ]
        )
        #expect(
            try backends(standalone("a", Self.host), standalone("b", Self.host, created: 2)) == [
                "container a: 172.19.0.1:80 172.19.0.2:80"
            ]
        )
    }

    @Test func anUnprotectedReplicaDoesNotRemoveAccessControl() throws {
        let rule = ["traefik.http.routers.shop.rule": "Host(`shop.test`)"]
        let users = "traefik.http.middlewares.auth.basicauth.users"
        let guarded = rule.merging(["traefik.http.routers.shop.middlewares": "auth", users: "a:hash"]) { $1 }
        for (old, new) in [
            (guarded, rule), (guarded, guarded.merging([users: "b:hash"]) { $1 }),
            (Self.host.merging(["apus.listener": "web"]) { $1 }, Self.host),
        ] {
            let found = try backends(standalone("old", old), standalone("new", new, created: 2))
            #expect(found == ["container old: 172.19.0.1:80", "container new: 172.19.0.2:80"])
        }
    }

    @Test func oneOffContainersAreIgnored() throws {
        let command = Self.host.merging(["com.docker.compose.oneoff": "True"]) { first, _ in first }
        #expect(try LabelResult(.web(1, command)).fragments == [])
    }

    @Test func routesRespond503WhileNoContainerIsReady() throws {
        let sample = try LabelResult(.web(1, Self.host, isReady: false))
        let route = "{match: {host: shop.test}, respond: {status: 503}}"
        #expect(sample.fragments == ["service web of shop: {listeners: {web: {routes: [\(route)]}}}"])
        #expect(sample.diagnostics == [])
        #expect(
            try backends(.web(1, Self.host, isReady: false), .web(2, Self.host)) == [
                "service web of shop: 172.18.0.2:8000"
            ]
        )
    }

    // MARK: Networks

    private static let networks = [
        Container.Network(name: "shop_back", address: "172.20.0.9", isSharedWithNode: false),
        Container.Network(name: "shop_front", address: "172.21.0.9", isSharedWithNode: true),
        Container.Network(name: "shop_late", address: "172.22.0.9", isSharedWithNode: true),
    ]

    @Test(arguments: [
        (nil, "172.21.0.9"), ("apus.network", "172.22.0.9"), ("traefik.docker.network", "172.22.0.9"),
    ])
    func theLabelledOrSharedNetworkIsUsed(label: String?, address: String) throws {
        for name in ["late", "shop_late"] {
            let labels = label.map { [$0: name] } ?? [:]
            let container = Container.web(1, Self.host.merging(labels) { first, _ in first }, networks: Self.networks)
            #expect(try backends(container) == ["service web of shop: \(address):8000"])
        }
    }

    @Test func anUnreachableContainerIsReported() throws {
        let apart = try LabelResult(.web(1, Self.host, networks: [Self.networks[0]]))
        #expect(
            apart.diagnostics == [
                "container shop-web-1: error: is in networks that this node is not in (shop_back); "
                    + "attach the container and Apus to the same network"
            ]
        )
        let label = Self.host.merging(["apus.network": "front"]) { first, _ in first }
        let wrong = try LabelResult(.web(1, label, networks: [Self.networks[0]]))
        #expect(
            wrong.diagnostics == [
                "container shop-web-1: error: apus.network: "
                    + "names no network of the container; its networks are shop_back"
            ]
        )
    }

    // MARK: Ports

    @Test func thePortIsExposedOrSetByALabel() throws {
        let several = try LabelResult(.web(1, Self.host, ports: [80, 443]))
        #expect(several.fragment.contains("172.18.0.1:80}"))
        #expect(
            several.diagnostics == [
                "container shop-web-1: warning: apus.pool.port: "
                    + "is missing: using the first of the ports 80, 443; add this label to choose one"
            ]
        )
        let none = try LabelResult(.web(1, Self.host, ports: []))
        #expect(none.fragment.contains("respond: {status: 503}"))
        #expect(
            none.diagnostics == [
                "container shop-web-1: error: apus.pool.port: "
                    + "is missing: the container exposes no port; add this label with its port"
            ]
        )
        let explicitPort = try LabelResult(
            .web(1, Self.host.merging(["apus.pool.port": "443"]) { $1 }, ports: [80, 443])
        )
        #expect(explicitPort.fragment.contains("172.18.0.1:443}") && explicitPort.diagnostics == [])
    }
}
