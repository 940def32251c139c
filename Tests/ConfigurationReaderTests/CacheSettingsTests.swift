import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct CacheSettingsTests {
    @Test func readsEveryKey() throws {
        let line = "cache: {ttl: {200: 1m, 410: 2s}, max_ttl: 1h, stale_while_revalidate: 3s, stale_if_error: 4s}"
        var expected = CacheSettings()
        (expected.ttl, expected.maxTTL) = ([200: .seconds(60), 410: .seconds(2)], .seconds(3_600))
        (expected.staleWhileRevalidate, expected.staleIfError) = (.seconds(3), .seconds(4))
        #expect(try load(Sample.listener(line)).listeners[0].responseSettings.cache == expected)
        #expect(try load(Sample.root("node: {cache_memory: 2MiB}")).node.cacheMemory == 2 << 20)
        #expect(try load(Sample.root("node: {cache_memory: auto}")) == load(Sample.minimal))
    }

    @Test func aRouteReplacesTheListenersSettings() throws {
        let listener = try load(Sample.listener("cache: {ttl: 1s}")).listeners[0].responseSettings
        func effective(_ keys: String) throws -> CacheSettings? {
            try load(Sample.routes("- {\(keys)}")).listeners[0].routes[0].responseSettings.inheriting(from: listener)
                .cache
        }
        #expect(try effective("pool: api")?.ttl == [200: .seconds(1)])
        #expect(try effective("pool: api, cache: true") == CacheSettings())
        #expect(try effective("pool: api, cache: off")?.isEnabled == false)
    }

    @Test(arguments: ["0.0.0.0/0", "::/0", "::ffff:0:0/96"]) func notEveryoneMayPurge(network: String) throws {
        #expect(try load(Sample.listener("purge_from: [10.0.2.0/24, unix]")).listeners[0].purgeClients.count == 2)
        #expect("\(failures(of: Sample.listener("purge_from: ['\(network)']")))".contains("this admits everyone"))
    }

    @Test(arguments: errorCases)
    func reportsErrors(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    static let errorCases = [
        ErrorCase(
            Sample.root("node: {cache_memory: 1GiB, max_memory: 1GiB}"),
            "8:22",
            "node.cache_memory: must be less than max_memory (1GiB), which includes the cache"
        ),
        ErrorCase(
            Sample.listener("cache: {ttl: {304: 1s}}"),
            "8:19",
            "listeners.web.cache.ttl.304: a 304 response applies to one request only and is never stored; remove it"
        ),
        ErrorCase(
            Sample.listener("cache: {ttl: {101: 1s}}"),
            "8:19",
            "listeners.web.cache.ttl.101: the key must be a status 200 to 599, or a class or range such as 2xx or 200-204"
        ),
        ErrorCase(
            Sample.listener("cache: true", "protocol: tcp"),
            "8:12",
            "listeners.web.cache: applies only to listeners with protocol: http; remove it"
        ),
    ]
}
