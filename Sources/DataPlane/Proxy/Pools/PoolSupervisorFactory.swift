import ApusConfiguration
import Backends
import Gossip
import Logging
import NIOCore
import TLS

/// Creates the supervisors that track each pool's backends and their health and publish that state to the event loops.
struct PoolSupervisorFactory: Sendable {
    let workers: [Worker]
    let publisher: PoolSnapshotPublisher
    let controlLoop: any EventLoop
    let dependencies: PoolSupervisorDependencies
    let logger: Logger

    /// Creates the supervisor that tracks a pool's backends and their health, without starting it.
    ///
    /// It inherits the state of unchanged backends from `previous`, in which case this must be called on the control
    /// loop.
    func makeSupervisor(
        for pool: Pool,
        tls: PoolTLS,
        seed: UInt64,
        stickyKeys: KeyRing?,
        previous: PoolSupervisor?
    ) -> PoolSupervisor {
        let shared = SharedPoolState(
            configuration: pool,
            loops: self.workers.count,
            isClustered: self.dependencies.isClustered,
            stickyCookieKeys: stickyKeys,
            tls: tls,
            previous: previous?.sharedPool,
            onConnectFailure: self.dependencies.onConnectFailure
        )
        let (workers, publisher) = (self.workers, self.publisher)
        let supervisor = PoolSupervisor(
            sharedPool: shared,
            dependencies: self.dependencies,
            eventLoop: self.controlLoop,
            logger: self.logger,
            seed: seed,
            previous: previous,
            loopCallbacks: PoolSupervisor.EventLoopCallbacks(
                publishSnapshot: { publisher.publish($0, for: shared) },
                wakeQueuedRequests: {
                    guard shared.queuedRequestCount > 0, let worker = workers.first else { return }
                    worker.eventLoop.execute { worker.dispatchQueuedRequests(in: shared) }
                },
                closeTCPStreams: { backend in
                    for worker in workers { worker.eventLoop.execute { worker.tcpStreams.endStreams(to: backend) } }
                },
                closeTunnels: { backend in
                    for worker in workers { worker.eventLoop.execute { Tunnel.closeAll(to: backend, on: worker) } }
                },
                closeGradually: { kind, backend, period in
                    let closer = LongLivedConnectionCloser(workers: workers, kind: kind, backend: backend)
                    return Task { await closer.close(over: period) }
                },
                onAddressesChanged: { backend in
                    for worker in workers {
                        worker.eventLoop.execute { worker.backendAddressesChanged(backend, of: shared) }
                    }
                },
                closeIdleConnections: { [controlLoop] backend, done in
                    let counts = workers.map { worker in
                        worker.eventLoop.submit { worker.closeIdleConnections(to: backend, of: shared) }
                    }
                    EventLoopFuture.whenAllSucceed(counts, on: controlLoop).whenComplete { result in
                        done((try? result.get())?.contains { $0 > 0 } ?? false)
                    }
                }
            )
        )
        shared.setFailureThresholdHandler { [weak supervisor, controlLoop] backend, last in
            controlLoop.execute { [weak supervisor] in
                supervisor?.failureThresholdReached(backend: backend, lastFailure: last)
            }
        }
        return supervisor
    }
}

extension PoolSupervisorFactory {
    /// Creates a factory for pool supervisors that publish backend state to `workers`.
    init(_ workers: [Worker], _ environment: PoolSupervisorDependencies, controlLoop: any EventLoop, logger: Logger) {
        self.init(
            workers: workers,
            publisher: PoolSnapshotPublisher(to: workers),
            controlLoop: controlLoop,
            dependencies: environment,
            logger: logger
        )
    }
}

extension PoolSupervisorDependencies {
    /// Creates the node-level settings that pools depend on from the configuration.
    init(
        _ configuration: Configuration,
        nodeName: String,
        onFailure: @escaping ConnectFailureHandler,
        now: @escaping @Sendable () -> Duration
    ) {
        self.init(
            nodeName: nodeName,
            zone: configuration.node.zone,
            isClustered: configuration.cluster != nil,
            onConnectFailure: onFailure,
            now: now
        )
    }
}
