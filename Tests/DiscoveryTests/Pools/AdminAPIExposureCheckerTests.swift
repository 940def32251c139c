import ApusConfiguration
import Base
import ConfigurationReader
import TestTraits
import Testing

@testable import Discovery

@Suite("Backends that lead to the admin API", .sockets)
struct AdminAPIExposureCheckerTests {
    /// Whether a pool uses an address from its backend list; the host `app.test` resolves to 127.0.0.1.
    private func isUsed(
        _ address: String,
        admin: String = "address: '127.0.0.1:9901'",
        poolKeys: String = "",
        checkTarget: HealthCheck.Target? = nil,
        instances: Int = 1,
        source: (inout Pool) -> Void = { $0.origin = "ingress shop/web" }
    ) throws -> Bool {
        let yaml = """
            admin: {\(admin)}
            listeners: {web: {address: "127.0.0.1:1", pool: main}}
            pools: {main: {backends: [{file: /list}]\(poolKeys)}}
            """
        var configuration = try Configuration.load(yaml: yaml, file: "") { _ in nil }
        source(&configuration.pools[0])
        var entry = BackendListEntry(name: "a", address: try Endpoint.parseBackend(address))
        entry.checkTarget = checkTarget
        let loopback = try #require(ScopedIPAddress("127.0.0.1"))
        let results: [Discovery.StateMachine.CompletedLookup] = [
            .file("/list", .found([entry], lifetime: .zero)), .host("app.test", .found([loopback], lifetime: .zero)),
        ]
        var state = Discovery.StateMachine()
        state.apply(configuration, at: .now)
        for result in results {
            _ = state.recomputePoolBackends(at: .now)
            _ = state.recordLookupResult(result, at: .now, jitter: 0)
        }
        state.forbidAdminPortsAsBackends(instanceCount: instances)
        _ = state.recomputePoolBackends(at: .now)
        return !state.publishDiscoveredBackends(in: configuration).pools[0].backends.isEmpty
    }

    @Test(
        "only the node's own pools reach an admin port without a token",
        arguments: ["127.0.0.1:9901", "[::ffff:127.0.0.1]:9901", "app.test:9901"]
    )
    func port(address: String) throws {
        #expect(try !isUsed(address))
        #expect(try !isUsed(address, source: { $0.isFromRollout = true }))
        #expect(try isUsed(address, source: { _ in }))
        #expect(try isUsed(address, admin: "address: '127.0.0.1:9901', token_file: /tokens"))
    }

    @Test("a wildcard admin address covers the host's interfaces and no other host")
    func wildcard() throws {
        let admin = "address: '0.0.0.0:9901'"
        #expect(try !isUsed("127.0.0.2:9901", admin: admin))
        #expect(LocalAddressProbe.isLocal(try #require(ScopedIPAddress("::ffff:127.0.0.1"))))
        #expect(try isUsed("203.0.113.77:9901", admin: admin))
    }

    @Test("the ports of health checks and of other instances are covered")
    func otherPorts() throws {
        #expect(try isUsed("127.0.0.1:9902"))
        #expect(try !isUsed("127.0.0.1:9902", instances: 2))
        #expect(try !isUsed("127.0.0.1:80", poolKeys: ", health_check: {path: /, port: 9901}"))
        let check = ", health_check: {}"
        #expect(try isUsed("127.0.0.1:80", poolKeys: check, checkTarget: .port(8_008)))
        #expect(try !isUsed("app.test:80", poolKeys: check, checkTarget: .port(9_901)))
        #expect(try !isUsed("127.0.0.2:80", poolKeys: check, checkTarget: .address(.ip("127.0.0.1", port: 9_901))))
    }

    @Test("admin sockets are covered despite a token, through links and before they exist")
    func sockets() throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        try directory.link("link", to: "admin.sock")
        let admin = "address: 'unix:\(directory.path)/admin.sock', token_file: /tokens"
        for name in ["admin.sock", "./admin.sock", "admin-2.sock", "link"] {
            #expect(try !isUsed("unix:\(directory.path)/\(name)", admin: admin), "\(name)")
        }
        #expect(try isUsed("unix:\(directory.path)/admin-app.sock", admin: admin))
    }
}
