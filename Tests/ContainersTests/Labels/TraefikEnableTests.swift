import Testing

@testable import Containers

@Suite struct TraefikEnableTests {
    private static let routers: [String: String] = [
        "traefik.http.routers.a.rule": "Host(`a.test`)", "traefik.http.routers.a.entrypoints": "web",
        "traefik.http.routers.b.rule": "Host(`b.test`)", "traefik.http.routers.b.entrypoints": "web",
    ]

    @Test func eachRouterWithoutTheLabelIsHiddenAndReportedOnce() throws {
        let result = try LabelResult(.web(1, Self.routers), .web(2, Self.routers), exposesByDefault: false)
        #expect(result.fragments == [] && result.diagnostics.count == 2)
        for (line, router) in zip(result.diagnostics, ["a", "b"]) {
            #expect(line.hasPrefix("container shop-web-2: warning: traefik.http.routers.\(router): "))
            #expect(line.contains("traefik.enable=true") && line.contains("docker.exposed_by_default"))
        }
    }

    @Test(arguments: [
        ("traefik.enable", "true", 2), ("apus.enable", "true", 2), ("traefik.enable", "false", 0),
        ("apus.route.match.host", "c.test", 1),
    ])
    func anExplicitLabelNeedsNoReport(label: String, value: String, routes: Int) throws {
        let result = try LabelResult(.web(Self.routers.merging([label: value]) { $1 }), exposesByDefault: false)
        #expect(result.routes.count == routes && result.diagnostics + result.differences == [])
    }

    @Test func exposedByDefaultServesWithoutAWarning() throws {
        let docker = try load(
            "{listeners: {a: {address: '0.0.0.0:80'}}, docker: {listener: a, exposed_by_default: true}}"
        ).docker
        let result = try LabelResult(.web(Self.routers), exposesByDefault: docker?.exposesByDefault == true)
        #expect(result.routes.count == 2 && result.diagnostics + result.differences == [])
    }
}
