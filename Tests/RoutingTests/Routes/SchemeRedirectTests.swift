import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite("Redirects to a scheme")
struct SchemeRedirectTests {
    private func targets(_ redirect: Route.Redirect, before others: Int = 0) throws -> [RouteTarget?] {
        var route = Route(match: Route.Match(), pool: 0)
        route.target = .redirect(redirect)
        let none = (0..<others).map { Route(match: Route.Match(path: .exact("/none/\($0)")), pool: 9) }
        let router = try Router(none + [route, Route(match: Route.Match(), pool: 1)])
        return [false, true].map { isSecure in
            Sample.withRequest(line: "GET / HTTP/1.1", host: "a", headers: []) {
                router.target(
                    for: RequestView($0, $1, client: EffectiveClientInfo(isSecure: isSecure)),
                    body: .unusable
                )
            }
        }
    }

    @Test("a scheme-only redirect skips clients that already use the scheme", arguments: [0, 20])
    func passesBy(others: Int) throws {
        #expect(try targets(Route.Redirect(scheme: "https"), before: others) == [.actions(0), .pool(1)])
        #expect(try targets(Route.Redirect(scheme: "https", port: 8443), before: others) == [.actions(0), .pool(1)])
        #expect(try targets(Route.Redirect(scheme: "http"), before: others) == [.pool(1), .actions(0)])
    }

    @Test("any other redirect applies to all clients")
    func takesAll() throws {
        for redirect in [
            Route.Redirect(scheme: "https", host: "b"), Route.Redirect(scheme: "https", path: .whole("/x")),
            Route.Redirect(scheme: "https", stripsQuery: true), Route.Redirect(port: 81),
        ] {
            #expect(try targets(redirect) == [.actions(0), .actions(0)])
        }
    }
}
