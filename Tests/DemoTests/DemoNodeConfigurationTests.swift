import ApusConfiguration
import Base
import ConfigurationReader
import Control
import Testing

@testable import Demo

@Suite("Configurations of the demo's nodes")
struct DemoNodeConfigurationTests {
    private func load(_ cluster: DemoNodeConfiguration.ClusterSection?, mode: DemoBackendMode = .normal) throws
        -> Configuration
    {
        let demo = DemoNodeConfiguration(
            nodeName: "node-2",
            backends: DemoBackendKind.allCases.enumerated().map { ($0.element, 8_001 + $0.offset) },
            adminSocket: "/tmp/demo/node-2.sock",
            stateDirectory: "/tmp/demo",
            cluster: cluster,
            backendMode: mode
        )
        return try Configuration.load(bytes: Array(demo.yaml.utf8), file: "node-2.yaml", checkRegex: { _ in nil })
    }

    @Test("a standalone configuration is valid and uses ephemeral ports")
    func alone() throws {
        let configuration = try load(nil)
        #expect(configuration.cluster == nil)
        #expect(configuration.listeners.map(\.address) == [.ip("127.0.0.1", port: 0)])
        #expect(configuration.adminAddress == .ip("127.0.0.1", port: 0))
        #expect(configuration.adminAccess.additionalListenAddresses == [.unix("/tmp/demo/node-2.sock")])
        let backends = try #require(configuration.pools.first).backends
        #expect(backends.map(\.name) == ["steady", "slow", "weak", "flaky"])
        #expect(backends.map(\.weight) == [2, 2, 1, 2])
        #expect(backends.map(\.maxConnections) == [nil, nil, 3, nil])
        #expect(backends.map(\.address) == (8_001...8_004).map { .ip("127.0.0.1", port: $0) })
    }

    @Test("limited backends have equal weights and one slot each")
    func limited() throws {
        let backends = try #require(try load(nil, mode: .limited).pools.first).backends
        #expect(backends.map(\.weight) == [1, 1, 1, 1])
        #expect(backends.map(\.maxConnections) == [1, 1, 1, 1])
    }

    @Test("a member's configuration has a key and seeds", arguments: [[], ["127.0.0.1:7001", "127.0.0.1:7002"]])
    func member(seeds: [String]) throws {
        let cluster = try #require(try load(.init(keyFile: "/tmp/demo/cluster.key", seeds: seeds)).cluster)
        #expect(cluster.security == .keyFile("/tmp/demo/cluster.key"))
        #expect(cluster.seedAddresses == seeds.compactMap { Endpoint(text: $0) })
        #expect(cluster.address == .ip("127.0.0.1", port: 0))
    }
}
