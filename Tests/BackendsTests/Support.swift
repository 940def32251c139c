import Base
import Logging
import NIOCore
import NIOEmbedded
import TestSupport

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader

extension Sample {
    static func backend(_ name: String, _ address: Endpoint, maxConnections: Int? = nil) -> Pool.Backend {
        Pool.Backend(name: name, address: address, weight: 1, maxConnections: maxConnections)
    }

    static func pool(_ backends: [Pool.Backend], queueLimit: Int = 4) -> Pool {
        var pool = Pool(name: "api")
        pool.backends = backends
        pool.queue.maxQueuedRequests = queueLimit
        return pool
    }

    /// Creates a clustered pool's supervisor from one line of YAML, on an embedded event loop.
    static func supervisor(
        _ keys: String,
        origin: String? = nil,
        zone: String? = nil,
        previous: PoolSupervisor? = nil,
        publish: @escaping (PoolSnapshot) -> Void = { _ in },
        closeGradually: @escaping (LongLivedKind, SharedBackendState, GradualClose) -> Task<Void, Never>? = { _, _, _ in
            nil
        }
    ) throws -> PoolSupervisor {
        let yaml = "{listeners: {web: {address: \"127.0.0.1:0\", pool: main}}, pools: {main: {\(keys)}}}"
        var pool = try Configuration.load(yaml: yaml, file: "test.yaml", checkRegex: { _ in nil }).pools[0]
        pool.origin = origin
        return PoolSupervisor(
            sharedPool: SharedPoolState(
                configuration: pool,
                loops: 1,
                isClustered: true,
                previous: previous?.sharedPool
            ),
            dependencies: PoolSupervisorDependencies(nodeName: "own", zone: zone, isClustered: true),
            eventLoop: EmbeddedEventLoop(),
            logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }),
            seed: 1,
            previous: previous,
            loopCallbacks: .init(publishSnapshot: publish, wakeQueuedRequests: {}, closeGradually: closeGradually)
        )
    }
}

extension PoolSupervisor {
    /// Runs pending event loop tasks without advancing time.
    func runPendingTasks() { (self.eventLoop as? EmbeddedEventLoop)?.run() }

    func advanceTime(by time: TimeAmount) { (self.eventLoop as? EmbeddedEventLoop)?.advanceTime(by: time) }
}
