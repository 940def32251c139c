import Base
import Statistics
import TestTraits
import Testing

@testable import Control

/// The report that 0.7.0 sends to other members and returns from `/v1/cluster`.
@Suite("Backward compatibility of reports", .sockets)
struct ReleasedReportTests {
    private static let packed = """
        d80406040402f4036401d900000003617069116c656173745f636f6e6e656374696f6e7303d80406040402f40364024600000003\
        6f6e65066170703a38300b31302e302e302e313a3830016102757000000502280106000000046c622d325a0000d80406040402f4\
        036400003204736c6f7700000000000008510000000374776f0012756e69783a2f72756e2f74776f2e736f636b0004646f776e0a\
        737461747573203530330c010164000106000000046c622d3100010000000000000064000001000000077374616e646279000b63\
        6f6e7461696e65722061000000010000d80406000000100154000000037765620b302e302e302e303a3434330468747470011e01\
        02000019323020617420612074696d6520627920636c69656e745f6970011900000006474554202f610361706908392070657220\
        31733c000000000001200000000c6c697374656e6572207765620c2f6574632f7765622e70656d80a4a7da0600011c00000080e2\
        cfaa06066e6f746963650f6261636b656e6420697320646f776e01200000000b636f6e7461696e65722061056572726f720d756e\
        6b6e6f776e206c6162656c00010500000064c8010304011b0000000672656c6f6164056572726f720c696e76616c69642066696c\
        6500
        """

    private static let json = #"""
        {"cache":{"bytes":100,"capacity":200,"entries":3,"evictions":4},"certificates":[{"expiry":1800000000,\#
        "file":"/etc/web.pem","user":"listener web"}],"faults":[{"level":"error","origin":"container a",\#
        "text":"unknown label"}],"listeners":[{"address":"0.0.0.0:443","kind":"http",\#
        "limit":"20 at a time by client_ip","name":"web","routes":[{"limit":"9 per 1s","match":"GET /a",\#
        "target":"api","traffic":{"failures_per_second":0,"in_flight":0,"requests_per_second":1}}],"tls":true,\#
        "traffic":{"failures_per_second":0.02,"in_flight":2,"requests_per_second":0.5}}],"members":[],\#
        "messages":[{"level":"notice","member":"lb-1","text":"backend is down","time":1700000000}],"node":"lb-1",\#
        "older":[],"pools":[{"algorithm":"least_connections","backends":[{"address":"10.0.0.1:80",\#
        "configured_weight":2,"down_seconds":0,"effective_weight":2.5,"entry":"app:80","in_flight_here":4,\#
        "keeps_sessions":false,"max_connections":8,"name":"one","state":"up","traffic":{"failures_per_second":0.1,\#
        "in_flight":4,"p50_seconds":0.0008,"p99_seconds":0.00241,"requests_per_second":10},"warmth":40,"weight":5,\#
        "weight_decision":{"expires_seconds":90,"origin":"lb-2"},"weight_reason":"slow","zone":"a"},\#
        {"address":"unix:/run/two.sock","configured_weight":1,"down_seconds":12,"drain_decision":{"origin":"lb-1"},\#
        "effective_weight":1,"idle_reason":"standby","in_flight_here":0,"keeps_sessions":true,"name":"two",\#
        "reason":"status 503","standby":true,"state":"down","traffic":{"failures_per_second":0,"in_flight":0,\#
        "requests_per_second":0},"warmth":100,"weight":1}],"max_connections":16,"name":"api","origin":"container a",\#
        "states":{"down":1,"up":1},"traffic":{"failures_per_second":0.1,"in_flight":4,"p50_seconds":0.0008,\#
        "p99_seconds":0.00241,"requests_per_second":10},"waiting":3}],"silent":[],"time":0,\#
        "traffic":{"failures_per_second":0.1,"in_flight":4,"p50_seconds":0.0008,"p99_seconds":0.00241,\#
        "requests_per_second":10}}
        """#

    private static let report: NodeReport = {
        var (one, two, pool) = (BackendReport(), BackendReport(), PoolReport())
        (one.name, one.configuredEntryName, one.address, one.zone) = ("one", "app:80", "10.0.0.1:80", "a")
        (one.state, one.weight, one.configuredWeight, one.slowStartPercent) = (.up, 5, 2, 40)
        one.weightOverride = .init(value: 5, originNode: "lb-2", secondsUntilExpiry: 90.75)
        one.drainOverride = .init(value: false, originNode: "lb-1")
        one.traffic = TrafficStats(requests: 600, failures: 6, inFlight: 4, durationBucketCounts: [0, 500, 100])
        (two.name, two.address, two.state) = ("two", "unix:/run/two.sock", .down)
        (two.weight, two.configuredWeight, two.servesStickySessions) = (1, 1, true)
        two.downStatus = .init(reason: "status 503", elapsedSeconds: 12.5)
        two.drainOverride = .init(value: true, originNode: "lb-1")
        (pool.name, pool.algorithm, pool.queuedRequestCount) = ("api", "least_connections", 3)
        (one.weightPercent, one.weightReason, two.isStandby) = (50, "slow", true)
        two.idleReason = "standby"
        (one.maxConnections, pool.maxConnections) = (8, 16)
        (pool.traffic, pool.backends) = (one.traffic, [one, two])
        (pool.configurationSource, pool.isUnrouted) = ("container a", true)
        (pool.failureWindow.requests, pool.failureWindow.failures) = (600, 6)
        var (route, listener, report) = (RouteReport(), ListenerReport(), NodeReport())
        (route.matchDescription, route.targetDescription, route.rateLimitDescription) = ("GET /a", "api", "9 per 1s")
        route.traffic = TrafficStats(requests: 60, failures: 0, inFlight: 0)
        (listener.name, listener.address, listener.protocolName) = ("web", "0.0.0.0:443", "http")
        (listener.usesTLS, listener.clientLimitDescription, listener.routes) = (
            true, "20 at a time by client_ip", [route]
        )
        listener.traffic = TrafficStats(requests: 30, failures: 1, inFlight: 2)
        (report.traffic, report.pools, report.listeners) = (pool.traffic, [pool], [listener])
        report.certificates = [
            .init(presentedBy: "listener web", file: "/etc/web.pem", expiryUnixSeconds: 1_800_000_000)
        ]
        report.recentLogMessages = [.init(unixSeconds: 1_700_000_000, level: "notice", text: "backend is down")]
        report.sourceDiagnostics = [.init(sourceName: "container a", level: .error, text: "unknown label")]
        var (problem, cache) = (NodeProblem(), CacheReport())
        (problem.kind, problem.level, problem.text) = (OpenEnum(.reload), .error, "invalid file")
        (cache.bytes, cache.capacity, cache.entries, cache.evictions) = (100, 200, 3, 4)
        (report.problems, report.cache) = ([problem], cache)
        return report
    }()

    /// New fields are appended to a record, so the current encoding may be longer.
    @Test("the release's packed report decodes to the same values and round-trips")
    func members() throws {
        let bytes = stride(from: 0, to: Self.packed.utf8.count, by: 2).compactMap { offset in
            UInt8(Self.packed.dropFirst(offset).prefix(2), radix: 16)
        }
        let received = try #require(BinaryPacker.decode(NodeReport.self, in: bytes))
        #expect(try Self.document(received) == Self.json)
        #expect(received.problems == Self.report.problems)
        #expect(received.pools.map(\.isUnrouted) == [true] && received.pools.map(\.failureWindow.failures) == [6])
        #expect(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(received)) == received)
    }

    @Test("/v1/cluster has the same keys and values")
    func cluster() throws {
        #expect(try Self.document(Self.report) == Self.json)
    }

    private static func document(_ report: NodeReport) throws -> String {
        var overview = ClusterOverview()
        (overview.respondingNode, overview.report) = ("lb-1", report)
        overview.report.beginClusterTotal(firstMember: "lb-1")
        return String(decoding: try JSONDocumentCodec.encode(overview).dropLast(), as: UTF8.self)
    }
}
