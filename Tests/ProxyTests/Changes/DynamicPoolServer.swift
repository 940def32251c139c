import Base
import Gossip
import Health
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import Statistics

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import Proxy

/// A data plane with a single pool `main`, whose backends a test changes.
struct DynamicPoolServer: Sendable {
    let server: ProxyServer
    private let pool: Pool

    /// Calls `body` with a server that has a listener `web` and these initial backends.
    ///
    /// `keys` holds extra pool keys, each preceded by a comma. `more` holds extra sections.
    static func run(
        _ backends: [Pool.Backend],
        listener: String = "",
        keys: String = "",
        more: String = "",
        isReady: Bool = true,
        failedToConnect: @escaping ConnectFailureHandler = { _, _ in },
        _ body: (DynamicPoolServer) async throws -> Void
    ) async throws {
        // On a busy machine, a client may not run until long after its connection is accepted.
        let patient = ", pool: main, timeouts: {head: 10m, idle: 10m}"
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0"\(listener.isEmpty ? patient : listener)}}
            pools:
              main: {backends: ["127.0.0.1:9"]\(keys)}
            \(more)
            """
        var configuration = try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        configuration.pools[0].backends = backends
        let group = MultiThreadedEventLoopGroup.singleton
        let server = try ProxyServer(
            configuration: configuration,
            nodeName: "lb-1",
            // One event loop: all connections to a backend are kept in one place.
            workerFactory: .dedicatedThreads(count: 1),
            controlLoop: group.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            stickyKeyLoader: { _ in try DynamicPoolServer.stickyKeys() },
            onBackendConnectFailure: failedToConnect,
            seed: 1
        )
        try await server.bindListeners()
        await server.start()
        while isReady, !server.areAllPoolsReady { await Task.yield() }
        try await server.beginAccepting()
        let changing = DynamicPoolServer(server: server, pool: configuration.pools[0])
        let result: Result<Void, any Error>
        do { result = .success(try await body(changing)) } catch { result = .failure(error) }
        await server.shutdown()
        try result.get()
    }

    /// Keys for the pool's sticky cookies.
    static func stickyKeys() throws -> [String: KeyRing] {
        guard let key = ClusterKey(bytes: Array(0..<32)), let ring = KeyRing([key]) else { throw ChannelError.eof }
        return ["main": ring]
    }

    var endpoint: Endpoint { self.server.listenerAddresses.first?.address ?? .unix("/nonexistent") }

    func client() async throws -> TextClient { try await TextClient(to: self.endpoint) }

    /// Replaces the pool's backends.
    func change(_ backends: [Pool.Backend]) async {
        var pool = self.pool
        pool.backends = backends
        await self.server.updateBackends([pool])
    }

    /// The report on the pool.
    func report() async throws -> PoolReport {
        guard let pool = await self.server.report().pools.first else { throw ChannelError.eof }
        return pool
    }

    /// Returns the report for a backend, or nil if there is none of that name.
    func report(_ backend: String) async throws -> BackendReport? {
        try await self.report().backends.first { $0.name == backend }
    }

    /// Waits until a backend is in a state, and the event loop knows it.
    func until(_ backend: String, is state: BackendReport.State) async throws {
        while try await self.report(backend)?.state != state { await Task.yield() }
        _ = await self.server.pingWorkers()
    }

    /// Reads or changes the pool's supervisor on its event loop.
    func supervise<Value: Sendable>(_ body: @escaping @Sendable (PoolSupervisor) -> Value) async throws -> Value {
        guard let supervisor = self.server.state.withLockedValue({ $0.supervisors.first }) else {
            throw ChannelError.eof
        }
        return try await self.server.controlLoop.submit { body(supervisor) }.get()
    }
}
