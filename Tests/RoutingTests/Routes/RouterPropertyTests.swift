import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Routing

@Suite struct RouterPropertyTests {
    @Test func the_first_route_that_matches_wins_fuzz() async throws {
        try await checkProperty(120) { inputGenerator in
            var generator = RouteGenerator(seed: inputGenerator.below(1 << 40))
            // With the longer lists some hosts have many routes and others few.
            let count = 1 + inputGenerator.below(inputGenerator.element([10, 30, 100]))
            try self.compare(generator.routes(count), &generator, requests: 60)
        }
    }

    @Test(arguments: 1_000..<1_008)
    func hundreds_of_routes_match_the_reference(seed: Int) throws {
        var generator = RouteGenerator(seed: seed)
        try self.compare(generator.routes(600), &generator, requests: 120)
    }

    /// Shared routes are not copied for each host.
    @Test func tables_grow_with_routes_and_hosts_and_not_with_their_product() throws {
        let paths = (0..<300).map { Route(match: Route.Match(path: .prefix(normalizing: "/p\($0)")), pool: $0) }
        let hosts = (0..<300).map { Route(match: Route.Match(hosts: [.exact("h\($0).a.test")]), pool: $0) }
        let wildcards: [Route.Host] = [.wildcard(suffix: "test"), .wildcard(suffix: "a.test")]
        let below = Route(match: Route.Match(hosts: wildcards), pool: 0)
        #expect(try Router(paths + hosts + [below]).groups[0].routeIndex.hostRoutePairCount == 602)
        let names = (0..<300).map { TCPListenerRoute(sniPatterns: [.exact("h\($0).test")], poolIndex: $0) }
        let protocols = (0..<300).map { TCPListenerRoute(alpnProtocols: ["p\($0)"], poolIndex: $0) }
        #expect(TCPRouter(names + protocols).routeLists.count == 600)
    }

    private func compare(_ routes: [Route], _ generator: inout RouteGenerator, requests: Int) throws {
        let router = try Router(routes)
        for _ in 0..<requests {
            let request = generator.request()
            let text = request.text
            guard let target = Sample.withRequest(text, { router.target(for: RequestView($0, $1), body: .unusable) })
            else {
                throw NoRequest(text: text)
            }
            let expected = NaiveRouter.pool(routes, for: request)
            try #require(
                target == expected.map(RouteTarget.pool) ?? .none,
                "\(text) \(routes.count < 10 ? "\(routes)" : "")"
            )
        }
    }

    private struct NoRequest: Error {
        let text: String
    }
}
