import TestGenerators
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Proxy
@testable import Routing

/// Fuzzes nodes with random configurations built from all keys that the parser knows.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ProxyFuzzTests {
    /// Keys that do not affect exchanges, or that need sockets, name servers or certificates.
    private static let excludedKeys: Set<String> = [
        "include", "certificates", "cluster", "traces", "listeners.protocol", "listeners.tls", "listeners.socket",
        "listeners.accept_proxy", "pools.tls", "pools.send_proxy", "pools.backends.srv", "pools.backends.url",
        "pools.backends.file", "pools.backends.interval", "pools.backends.timeout", "pools.backends.max_size",
        "pools.backends.headers", "pools.backends.tls", "pools.backends.addresses", "resolver", "listeners.sessions",
        "listeners.jwt", "listeners.routes.jwt", "pools.health_check.tls",
    ]

    /// Configurations shared by runs with nearby seeds, since generating them is slower than running them.
    private struct ConfigurationCache {
        /// The number of consecutive seeds that share configurations.
        static let neighbours: UInt64 = 24
        private static let count: UInt64 = 12
        /// The first configuration's number, chosen so that many requests of the default run reach a backend.
        ///
        /// Each new configuration key changes what a number generates.
        private static let first: UInt64 = 138

        let host: FuzzEnvironment
        private var group: UInt64?
        private var configurations: [Configuration] = []

        init(_ host: FuzzEnvironment) { self.host = host }

        /// Returns some of the configurations for a seed.
        mutating func configurations(for seed: UInt64, _ generator: inout FuzzInputGenerator) throws -> [Configuration]
        {
            let group = seed / Self.neighbours
            if self.group != group {
                self.configurations = try (0..<Self.count).map { try self.make(Self.first + group * Self.count + $0) }
                self.group = group
            }
            return Array(self.configurations.shuffled(using: &generator).prefix(3))
        }

        private func make(_ number: UInt64) throws -> Configuration {
            var generator = FuzzInputGenerator(seed: number)
            var drafts = RandomConfigurationGenerator(host: self.host, checkRegex: RegularExpression.compilationError)
            let pools = ["a", "b", "c", "d"].shuffled(using: &generator).prefix(2 + generator.below(3))
            return try drafts.make(pools: Array(pools), &generator).configuration
        }
    }

    /// The drawn configurations change with each new key, so they may lack such a regex.
    @Test(arguments: [("/b", "/1-2b-3"), ("/ab", "/1a-2b-3"), ("/bc", "/1-2b-3c")])
    func unmatchedGroupsAreEmpty(path: String, rewritten: String) throws {
        let route = #"{match: {path_regex: "/(a)?(b)(c)?"}, rewrite: {path: "/1${1}-2${2}-3${3}"}, pool: spare}"#
        let requests = try ProxyHarness(web: "routes: [\(route), {pool: main}]").roundTrip(path).requests
        #expect(requests[3]?.hasPrefix("GET \(rewritten) HTTP/1.1\r\n") == true, "\(requests)")
    }

    @Test func requestsOfRandomConfigurationsComeToAnEnd() async throws {
        let directory = try TemporaryDirectory()
        var host = try FuzzEnvironment(backends: (1...5).map { "192.0.2.9:\($0)" }, directory: directory.path)
        host.excludedKeys = Self.excludedKeys
        var cache = ConfigurationCache(host)
        var all = ProxyFuzzer.Counters()
        try await checkProperty(ConfigurationCache.neighbours) { generator in
            var play = try ProxyFuzzer(try cache.configurations(for: generator.seed, &generator))
            try play.run(steps: 300, &generator)
            try #require(play.violations == [])
            all.add(play.counters)
        }
        // The ratio is meaningful only over many seeds.
        if all.requested > 500 { #expect(all.reached * 6 > all.requested, "a sixth has to reach a backend: \(all)") }
        withExtendedLifetime(directory) {}
    }
}
