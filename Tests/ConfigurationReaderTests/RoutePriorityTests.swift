import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("The queue_priority of a route") struct RoutePriorityTests {
    private func yaml(route: String, pool: String = "backends: ['10.0.0.1:80']") -> String {
        "listeners: {web: {address: '0.0.0.0:80', routes: [{\(route)}]}}\npools: {web: {\(pool)}}"
    }

    @Test(arguments: [
        ("backends: ['10.0.0.1:80']", 1), ("backends: ['10.0.0.1:80'], max_connections: 8", 0),
        ("backends: [{address: '10.0.0.1:80', max_connections: 8}]", 0),
        ("backends: [{address: '10.0.0.1:80', max_connections: 8}, '10.0.0.2:80']", 1),
        ("backends: [{address: '10.0.0.1:80', max_connections: 8}, {address: '10.0.0.2:80', backup: true}]", 0),
        ("backends: [{srv: _http._tcp.example.com}]", 1),
        ("backends: [{srv: _http._tcp.example.com, max_connections: 8}]", 0), ("backends: [{file: /etc/web.list}]", 0),
    ])
    func a_pool_without_a_limit_causes_a_warning(pool: String, count: Int) throws {
        var warnings: [String] = []
        let configuration = try Configuration.load(
            yaml: yaml(route: "pool: web, queue_priority: low", pool: pool),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        #expect(configuration.listeners[0].routes[0].queuePriority == .low)
        #expect(warnings.count { $0.contains("queue_priority") && $0.contains("set 'max_connections'") } == count)
    }

    @Test(arguments: [
        ("pool: web, queue_priority: 1", "high"), ("respond: {status: 200}, queue_priority: high", "has no effect"),
    ])
    func mistakes_are_errors(route: String, hint: String) {
        #expect(failures(of: yaml(route: route)).contains { $0.contains("queue_priority") && $0.contains(hint) })
    }
}
