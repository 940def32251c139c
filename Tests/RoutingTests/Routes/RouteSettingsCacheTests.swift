import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite("Shared route settings")
struct RouteSettingsCacheTests {
    private let options = CopyOnWrite(
        Route.Options(requestHeaders: .init(set: [.init(name: "x-real-ip", value: "${client_ip}")]))
    )

    private func route(_ number: Int, _ change: (inout Route) -> Void = { _ in }) -> Route {
        var route = Route(
            match: Route.Match(hosts: [.exact("h\(number).test")], path: .prefix("/a\(number)")),
            pool: number
        )
        route.options = options
        route.limitCounterName = "ingress \(number)"
        change(&route)
        return route
    }

    @Test("routes that differ only in host, path and pool share templates and settings")
    func shared() throws {
        let actions = try Router([route(0), route(1)]).groups[0].actions
        #expect(actions[0].templates != nil && actions[0].templates === actions[1].templates)
        #expect(actions[0].settings === actions[1].settings)
        #expect(actions.map { if case .pool(let pool) = $0.target { pool } else { -1 } } == [0, 1])
    }

    @Test("routes that use the matched path do not share settings")
    func paths() throws {
        let changes: [(inout Route) -> Void] = [
            { $0.rewrite.path = .prefix("/b") }, { $0.requestHeaders.set[0].value = "${1}" },
        ]
        for change in changes {
            var routes = [route(0, change), route(1)]
            routes[1].options = routes[0].options
            let actions = try Router(routes).groups[0].actions
            #expect(actions[0].templates !== actions[1].templates && actions[0].settings !== actions[1].settings)
        }
    }

    @Test("any other difference prevents sharing")
    func apart() throws {
        let changes: [(inout Route) -> Void] = [
            { $0.timeouts.response = .seconds(7) }, { $0.allowedUpgradeProtocols = [] },
            { $0.requestHeaders.remove = ["x"] }, { $0.responseSettings.interceptedStatuses = [500...599] },
            { $0.target = .respond(.init()) },
        ]
        for change in changes {
            let actions = try Router([route(0), route(1, change)]).groups[0].actions
            #expect(actions[0].templates !== actions[1].templates && actions[0].settings !== actions[1].settings)
        }
    }
}
