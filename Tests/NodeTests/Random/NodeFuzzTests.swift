import Base
import Routing
import TestGenerators
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Harness

/// Fuzzes clustered nodes with random configurations on loopback.
///
/// Enabled only in long runs.
@Suite(.sockets) struct NodeFuzzTests {
    /// Keys that this test sets itself, and keys that need services it does not run: name servers, CAs, collectors,
    /// container engines, and TLS or PROXY protocol peers.
    private static let others: Set<String> = [
        "include", "node", "admin", "metrics", "health", "drain", "log", "resolver", "cluster", "certificates",
        "traces", "docker", "rollout", "listeners.ban", "listeners.routes.ban", "listeners.accept_from",
        "listeners.protocol", "listeners.tls", "listeners.socket", "listeners.accept_proxy", "listeners.sessions",
        "listeners.openid", "listeners.routes.openid", "listeners.jwt", "listeners.routes.jwt", "pools.tls",
        "pools.send_proxy", "pools.protocol",
        "pools.backends.srv",
        "pools.backends.url", "pools.backends.interval", "pools.backends.timeout", "pools.backends.max_size",
        "pools.backends.headers", "pools.backends.tls", "pools.backends.addresses", "pools.health_check.port",
        "pools.health_check.type", "pools.health_check.tls", "pools.backends.check_port",
        "pools.backends.check_address",
    ]

    @Test func requestsToRandomNodesComplete() async throws {
        let all = Monitor(RandomNodeScenario.Counters())
        // No iterations in normal runs, because each takes seconds.
        try await checkProperty(0) { generator in
            let counters = try await Self.play(&generator)
            all.update { $0.add(counters) }
        }
        let sum = all.now
        // A single seed is too small a sample.
        if sum.requested > 10_000 {
            #expect(sum.reached * 5 > sum.requested, "a fifth of the requests have to reach a backend: \(sum)")
        }
        if sum.requested > 0 { print(sum) }
    }

    private static func play(_ generator: inout FuzzInputGenerator) async throws -> RandomNodeScenario.Counters {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let counters = Monitor(RandomNodeScenario.Counters())
        let seed = generator.next()
        let backends = try (0..<5).map { number in
            try Backend { connection in
                var generator = FuzzInputGenerator(seed: seed &+ UInt64(number) << 32 &+ UInt64(connection.index))
                try Self.response(connection, &generator, counters)
            }
        }
        defer { for backend in backends { backend.stop() } }
        var host = try FuzzEnvironment(backends: backends.map(\.address), directory: directory.path)
        host.excludedKeys = Self.others
        host.durations = ["100ms", "500ms", "1s"]
        var drafts = RandomConfigurationGenerator(host: host, checkRegex: RegularExpression.compilationError)
        let files = try (0..<3).map { _ in try drafts.make(&generator) }
        for file in files { try Self.expectOwn(file.configuration, backends) }
        let play = try RandomNodeScenario(files, in: directory, counters, &generator)
        do {
            try await play.run()
        } catch {
            counters.update { $0.errors.append("\(error)") }
        }
        let result = counters.now
        try #require(result.errors == [], "\(files.map(\.draft.document).joined(separator: "---\n"))")
        return result
    }

    /// Checks that a configuration points only at this test's backends.
    private static func expectOwn(_ configuration: Configuration, _ backends: [Backend]) throws {
        let own = Set(backends.map(\.endpoint))
        for pool in configuration.pools {
            try #require(pool.backends.allSatisfy { own.contains($0.address) })
            try #require(pool.backendSources.allSatisfy { if case .file = $0.kind { true } else { false } })
        }
        try #require(configuration.tracing == nil && configuration.acme == nil && configuration.cluster == nil)
        try #require(configuration.resolver.nameServers.isEmpty && configuration.docker == nil)
        let any = Endpoint.ip("127.0.0.1", port: 0)
        try #require(configuration.listeners.allSatisfy { $0.address == any && $0.systemdSocketName == nil })
    }

    private static func response(
        _ connection: BackendConnection,
        _ generator: inout FuzzInputGenerator,
        _ counters: Monitor<RandomNodeScenario.Counters>
    ) throws {
        while let request = try connection.stream.readRequest() {
            if request["x-number"] != nil { counters.update { $0.reached += 1 } }
            let response = RandomResponse.random(to: request.method, &generator)
            for chunk in response.chunks { try connection.send(chunk) }
            switch response.end {
            case .keptAlive: break
            case .closed: return
            case .stalled:
                connection.stream.setDeadline(milliseconds: 300)
                return connection.waitForEnd()
            case .reset: return connection.reset()
            }
        }
    }
}
