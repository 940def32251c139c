import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

/// A request must be parsed once for all routes.
///
/// Parsing it for each of a thousand would exhaust the budget before the last route.
@Suite struct RoutingCostTests {
    private static let count = 1_000

    private func target(
        _ match: (String) -> Route.Match,
        line: String = "POST / HTTP/1.1",
        headers: [String] = [],
        body: String? = nil,
        budget: RuleMatchingCPUBudget = RuleMatchingCPUBudget()
    ) throws -> RouteTarget {
        let router = try Router((0..<Self.count).map { Route(match: match("t\($0)"), pool: $0) })
        let target = Sample.withRequest(line: line, headers: headers) { parser, raw in
            guard let body else { return router.target(for: RequestView(parser, raw), body: .unusable, budget: budget) }
            return withBytes(body) {
                router.target(for: RequestView(parser, raw), body: .whole($0), budget: budget)
            }
        }
        return try #require(target)
    }

    private let last = RouteTarget.pool(RoutingCostTests.count - 1)
    private let padding = (0..<1_000).map { "k\($0)" }

    @Test func a_document_is_read_once() throws {
        let members = self.padding.map { "\"\($0)\":1" }.joined(separator: ",")
        let target = try self.target(
            {
                Route.Match(
                    body: Route.Body(selector: .json(pointer: ["tenant"]), test: .text($0), maxBodyBytes: 1 << 16)
                )
            },
            body: "{\(members),\"tenant\":\"t999\"}"
        )
        #expect(target == self.last)
    }

    @Test func a_form_is_read_once() throws {
        let target = try self.target(
            { Route.Match(body: Route.Body(selector: .form(name: "tenant"), test: .text($0), maxBodyBytes: 1 << 16)) },
            headers: ["Content-Type: application/x-www-form-urlencoded"],
            body: self.padding.map { "\($0)=1&" }.joined() + "tenant=t999"
        )
        #expect(target == self.last)
    }

    @Test func cookies_are_read_once() throws {
        let target = try self.target(
            { Route.Match(cookies: [Route.NamedValue(name: "tenant", value: .exact($0))]) },
            headers: ["Cookie: " + self.padding.map { "\($0)=1; " }.joined() + "tenant=t999"]
        )
        #expect(target == self.last)
    }

    @Test func a_query_is_read_once() throws {
        let target = try self.target(
            { Route.Match(query: [Route.NamedValue(name: "tenant", value: .exact($0))]) },
            line: "GET /?" + self.padding.map { "\($0)=1&" }.joined() + "tenant=t999 HTTP/1.1"
        )
        #expect(target == self.last)
    }

    @Test func an_exhausted_budget_yields_no_route() throws {
        let budget = RuleMatchingCPUBudget()
        budget.reset(usedNanoseconds: RuleMatchingCPUBudget.maxCPUNanoseconds + 1)
        let target = try self.target(
            { Route.Match(cookies: [Route.NamedValue(name: "tenant", value: .exact($0))]) },
            headers: ["Cookie: tenant=t1"],
            budget: budget
        )
        #expect(target == .ambiguous)
    }
}
