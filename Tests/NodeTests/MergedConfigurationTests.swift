import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Harness
@testable import Node

/// The effective configuration when containers extend the file.
@Suite("The file and containers together", .sockets) struct MergedConfigurationTests {
    private static let file = """
        listeners: {web: {address: "127.0.0.1:0", pool: own}}
        pools: {own: {backends: ["10.0.0.1:80"]}}

        """

    /// The names of all backends, where a container has one at 10.1.0.1.
    private func backends(_ sections: String) throws -> [String] {
        let containers = try FakeContainerSource(["a": "pools: {app: {backends: ['10.1.0.1:80']}}"])
        let file = try configuration(Self.file + sections + "\nnode: {host: lb-1}")
        return MergedConfiguration(file, containers.now).effectiveConfiguration.pools.flatMap(\.backends).map(\.name)
    }

    @Test("containers with the same address on different hosts get distinct names")
    func hosts() throws {
        let cluster = "cluster: {insecure: true}\n"
        #expect(try backends("docker: {listener: web}") == ["10.0.0.1:80", "10.1.0.1:80"])
        #expect(try backends(cluster + "docker: {listener: web}") == ["10.0.0.1:80", "lb-1/10.1.0.1:80"])
    }

    @Test("containers of an engine that the file no longer names add nothing")
    func engines() throws {
        let containers = try FakeContainerSource([
            "a": "{listeners: {web: {routes: [{match: {host: a.test}, respond: {status: 200}}]}}}"
        ])
        let file = try configuration(Self.file + "docker: {listener: web}")
        let joined = MergedConfiguration(file, containers.now)
        #expect(joined.effectiveConfiguration.listeners[0].routeGroups.joined().count == 2)
        let other = try configuration(Self.file + "docker: {socket: /other.sock, listener: web}")
        #expect(joined.with(fileConfiguration: other).effectiveConfiguration == other)
        #expect(
            joined.with(fileConfiguration: other).with(fileConfiguration: file).effectiveConfiguration
                == joined.effectiveConfiguration
        )
    }

    @Test("an engine failure is a warning, and its last containers are kept")
    func trouble() throws {
        let containers = try FakeContainerSource([
            "a": "{listeners: {web: {routes: [{match: {host: a.test}, respond: {status: 200}}]}}}"
        ])
        let file = try configuration(Self.file + "docker: {listener: web}")
        containers.fail("did not respond")
        let joined = MergedConfiguration(file, containers.now)
        #expect(joined.effectiveConfiguration.listeners[0].routeGroups.joined().count == 2)
        #expect(joined.dynamicSourceErrors.map(\.description) == ["docker: warning: did not respond"])
    }
}
