import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct RateLimitTests {
    @Test func allButTheNumberHasADefault() throws {
        #expect(try load(Sample.minimal).listeners[0].rateLimits.first == nil)
        let limit = try load(Sample.listener("rate_limit: {requests: 20}")).listeners[0].rateLimits.first
        #expect(limit == RateLimit(requestsPerPeriod: 20, period: .seconds(1), burst: 20, bucketKey: nil))
    }

    @Test func everyKeyIsReadForListenersAndRoutes() throws {
        let line = "rate_limit: {requests: 100, per: 1m, burst: 5, key: {header: X-User}}"
        let expected = RateLimit(requestsPerPeriod: 100, period: .seconds(60), burst: 5, bucketKey: .header("x-user"))
        #expect(try load(Sample.listener(line)).listeners[0].rateLimits.first == expected)
        #expect(try load(Sample.routes("- {pool: api, \(line)}")).listeners[0].routes[0].rateLimits.first == expected)
    }

    @Test func listenersAndTheNodeHaveConcurrencyLimits() throws {
        let listener = try load(Sample.listener("max_connections: 9", "max_requests: 8", "limits: {min_rate: 1KiB}"))
            .listeners[0]
        #expect(listener.maxConnections == 9 && listener.maxRequests == 8 && listener.limits.minBytesPerSecond == 1_024)
        let streams = try load(Sample.listener("protocol: tcp", "max_connections: 5")).listeners[0]
        #expect(streams.maxConnections == 5)
        let standard = try load(Sample.minimal)
        #expect(standard.listeners[0].maxConnections == nil && standard.listeners[0].limits.minBytesPerSecond == 0)
        let node = try load(Sample.root("node: {max_connections: 7, max_requests: 6, max_memory: 1GiB}")).node
        #expect(node.maxConnections == 7 && node.maxRequests == 6 && node.maxMemoryBytes == 1 << 30)
        let auto = try load(Sample.root("node: {max_connections: auto, max_memory: auto}"))
        #expect(auto == standard)
    }

    @Test(arguments: errorCases)
    func reportsErrors(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    static let errorCases = [
        ErrorCase(
            Sample.root("node: {max_memory: 1MiB}"),
            "8:20",
            "node.max_memory: must be 16MiB to 1048576GiB, got 1MiB"
        ),
        ErrorCase(
            Sample.listener("max_connections: 0"),
            "8:22",
            "listeners.web.max_connections: must be 1 to 10000000, got 0"
        ),
        ErrorCase(
            Sample.listener("rate_limit: {per: 1s}"),
            "8:17",
            "listeners.web.rate_limit.requests: required key is missing; the rate limit per period, such as 100"
        ),
        ErrorCase(
            Sample.listener("rate_limit: {requests: 0}"),
            "8:28",
            "listeners.web.rate_limit.requests: must be 1 to 1000000, got 0"
        ),
        ErrorCase(
            Sample.listener("rate_limit: {requests: 5, per: 10ms}"),
            "8:36",
            "listeners.web.rate_limit.per: must be 1s to 24h, got 10ms"
        ),
        ErrorCase(
            Sample.listener("rate_limit: {requests: 5, key: ip}"),
            "8:36",
            "listeners.web.rate_limit.key: must be client_ip, path, {header: NAME}, {cookie: NAME}"
                + " or a template such as \"${client_ip} ${host}\", got ip"
        ),
        ErrorCase(
            Sample.routes("- {redirect: {scheme: https}, rate_limit: {requests: 5}}"),
            "8:49",
            "listeners.web.routes[0].rate_limit: has no effect with redirect, which uses no backend; remove it"
        ),
    ]
}
