import Balancing
import Base
import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct TCPRouterTests {
    private func pool(_ router: TCPRouter, _ name: String?, _ protocols: String...) -> Int? {
        router.poolIndex(for: ClientHello(serverName: name, alpnProtocols: protocols))
    }

    @Test func the_first_route_that_matches_serves() {
        let router = TCPRouter([
            TCPListenerRoute(sniPatterns: [.exact("a.example")], alpnProtocols: ["h2"], poolIndex: 1),
            TCPListenerRoute(sniPatterns: [.wildcard(suffix: "b.example"), .exact("a.example")], poolIndex: 2),
            TCPListenerRoute(alpnProtocols: ["postgresql"], poolIndex: 3), TCPListenerRoute(poolIndex: 4),
        ])
        #expect(router.inspectsClientHello)
        #expect(self.pool(router, "a.example", "http/1.1", "h2") == 1)
        #expect(self.pool(router, "a.example", "http/1.1") == 2)
        #expect(self.pool(router, "x.y.b.example") == 2)
        #expect(self.pool(router, "b.example") == 4)
        #expect(self.pool(router, "c.example", "postgresql") == 3)
        #expect(self.pool(router, nil, "postgresql") == 3)
        #expect(self.pool(router, nil) == 4)
        #expect(router.poolIndex(for: nil) == 4)
    }

    @Test func without_a_catch_all_nothing_may_match() {
        let router = TCPRouter([TCPListenerRoute(sniPatterns: [.exact("a.example")], poolIndex: 0)])
        #expect(self.pool(router, "a.example") == 0)
        #expect(self.pool(router, "b.example") == nil && router.poolIndex(for: nil) == nil)
    }

    @Test func no_hello_is_awaited_unless_a_route_needs_it() {
        #expect(!TCPRouter([TCPListenerRoute(poolIndex: 7)]).inspectsClientHello)
        #expect(TCPRouter([TCPListenerRoute(poolIndex: 7)]).poolIndex(for: nil) == 7)
    }

    @Test func routes_match_client_addresses() throws {
        let office = Route.Client(ranges: [.network(bytes: [10, 0, 0, 0], prefix: 8)])
        let others = Route.Client(ranges: office.ranges, isNegated: true)
        let router = TCPRouter([
            TCPListenerRoute(clientAddress: office, poolIndex: 1),
            TCPListenerRoute(sniPatterns: [.exact("a")], clientAddress: others, poolIndex: 2),
            TCPListenerRoute(poolIndex: 3),
        ])
        let (inside, outside) = (try #require(IPAddress("10.1.2.3")), try #require(IPAddress("192.0.2.1")))
        #expect(router.poolIndex(for: ClientHello(serverName: "a"), from: inside) == 1)
        #expect(router.poolIndex(for: ClientHello(serverName: "a"), from: outside) == 2)
        #expect(router.poolIndex(for: nil, from: outside) == 3 && router.poolIndex(for: nil, from: nil) == 3)
        // Only clients whose route depends on the ClientHello must send one.
        #expect(!router.needsClientHello(of: inside) && router.needsClientHello(of: outside))
        let byClient = TCPRouter([
            TCPListenerRoute(clientAddress: office, poolIndex: 1), TCPListenerRoute(poolIndex: 2),
        ])
        #expect(!byClient.inspectsClientHello && !byClient.needsClientHello(of: outside))
    }

    @Test func clients_without_tls_may_have_a_route_of_their_own() {
        let router = TCPRouter([TCPListenerRoute(clientUsesTLS: true, poolIndex: 1), TCPListenerRoute(poolIndex: 2)])
        #expect(router.inspectsClientHello)
        #expect(self.pool(router, nil) == 1 && self.pool(router, "a.example") == 1 && router.poolIndex(for: nil) == 2)
        #expect(
            TCPRouter([TCPListenerRoute(clientUsesTLS: false, poolIndex: 1)]).poolIndex(
                for: ClientHello(serverName: nil)
            ) == nil
        )
    }

    private func covers(_ pattern: Route.Host, _ name: String) -> Bool {
        switch pattern {
        case .exact(let whole): name == whole
        case .wildcard(let suffix): name.hasSuffix("." + suffix)
        }
    }

    @Test(arguments: 0..<40)
    func the_index_matches_a_linear_search(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        let names = ["a", "b", "a.b", "b.b", "x.a.b", "a.x.b", "c.a.x.b", "x"]
        let patterns = names.map { Route.Host.exact($0) } + ["b", "a.b", "x.b", "a.x.b"].map { .wildcard(suffix: $0) }
        let protocols = ["h2", "http/1.1", "x"]
        for _ in 0..<50 {
            let routes = (0..<random.nextIntBelow(8)).map { pool in
                TCPListenerRoute(
                    sniPatterns: (0..<random.nextIntBelow(4)).map { _ in random.element(patterns) },
                    alpnProtocols: (0..<random.nextIntBelow(2)).map { _ in random.element(protocols) },
                    poolIndex: pool
                )
            }
            let router = TCPRouter(routes)
            for name in names {
                let offered = (0..<random.nextIntBelow(3)).map { _ in random.element(protocols) }
                let expected = routes.first { route in
                    (route.sniPatterns.isEmpty || route.sniPatterns.contains { self.covers($0, name) })
                        && (route.alpnProtocols.isEmpty || route.alpnProtocols.contains(where: offered.contains))
                }
                #expect(
                    router.poolIndex(for: ClientHello(serverName: name, alpnProtocols: offered)) == expected?.poolIndex
                )
            }
        }
    }
}
