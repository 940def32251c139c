import NIOConcurrencyHelpers
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct ReadinessRouteTests {
    @Test(arguments: ["", #", response_headers: {set: {x-path: "${path}"}}"#])
    func the_status_follows_the_readiness_of_the_instance(settings: String) throws {
        let harness = try ProxyHarness(
            web: "routes: [{match: {path: /up}, respond: readiness\(settings)}, {respond: {}}]"
        )
        defer { harness.end() }
        for isReady in [true, false] {
            harness.server.readinessResponder.update(isInstanceReady: isReady, isHostReady: true)
            let probe = try harness.roundTrip("/up")
            #expect(probe.status == (isReady ? 200 : 503) && probe.response.contains("no-store"))
            #expect(try harness.roundTrip("/").status == 200)
        }
        #expect(harness.worker.listeners[0].metrics.configuredFailures == 1)
    }

    @Test func each_route_has_its_own_series_of_probes() throws {
        let harness = try ProxyHarness(
            web:
                "routes: [{match: {path: /a}, respond: readiness}, {match: {path: /b}, respond: readiness}, {respond: {}}]"
        )
        defer { harness.end() }
        let probes = NIOLockedValueBox<[ReadinessProbe]>([])
        harness.server.readinessResponder.observeProbes { probe in probes.withLockedValue { $0.append(probe) } }
        for path in ["/a", "/b", "/a", "/"] { try harness.roundTrip(path) }
        #expect(probes.withLockedValue { [$0.count, Set($0).count] } == [3, 2])
    }
}
