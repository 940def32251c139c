import ApusConfiguration
import Backends
import Certificates
import Gossip
import Logging
import NIOCore

/// Creates pool supervisors and connects them to the event loops.
struct PoolSupervisorFactory: Sendable {
    let workers: [Worker]
    let post: SnapshotPublisher
    let controlLoop: any EventLoop
    let surroundings: PoolEnvironment
    let logger: Logger

    /// Creates a supervisor without starting it.
    ///
    /// It inherits the state of unchanged backends from `previous`, in which case this must be called on the control
    /// loop.
    func make(
        _ pool: Pool,
        tls: BackendTLS?,
        seed: UInt64,
        stickyKeys: KeyRing?,
        previous: PoolSupervisor?
    ) -> PoolSupervisor {
        let shared = SharedPool(
            pool: pool,
            loops: self.workers.count,
            isClustered: self.surroundings.isClustered,
            stickyKeys: stickyKeys,
            tls: tls,
            previous: previous?.shared,
            connectFailures: self.surroundings.connectFailures
        )
        let (workers, post) = (self.workers, self.post)
        let supervisor = PoolSupervisor(
            shared: shared,
            surroundings: self.surroundings,
            eventLoop: self.controlLoop,
            logger: self.logger,
            seed: seed,
            previous: previous,
            loops: PoolSupervisor.EventLoopCallbacks(
                publish: { post.publish($0, for: shared) },
                offerRoom: {
                    guard shared.waiting > 0, let worker = workers.first else { return }
                    worker.eventLoop.execute { worker.offerRoom(in: shared) }
                },
                endStreams: { backend in
                    for worker in workers { worker.eventLoop.execute { worker.streams.end(at: backend) } }
                },
                moved: { backend in
                    for worker in workers { worker.eventLoop.execute { worker.backendMoved(backend, of: shared) } }
                },
                closeKept: { [controlLoop] backend, done in
                    let counts = workers.map { worker in
                        worker.eventLoop.submit { worker.closeKept(to: backend, of: shared) }
                    }
                    EventLoopFuture.whenAllSucceed(counts, on: controlLoop).whenComplete { result in
                        done((try? result.get())?.contains { $0 > 0 } ?? false)
                    }
                }
            )
        )
        shared.onFailures { [weak supervisor, controlLoop] backend, last in
            controlLoop.execute { [weak supervisor] in supervisor?.failuresReached(backend: backend, last) }
        }
        return supervisor
    }
}
