import NIOCore

/// The node-level settings and services that pools depend on.
package struct PoolEnvironment: Sendable {
    /// The node's name, unique in the cluster.
    package var nodeName: String
    package var zone: String?
    /// Whether other nodes balance over the same backends.
    package var isClustered: Bool
    /// Called when a backend is unreachable.
    package var onConnectFailure: ConnectFailureHandler
    /// The monotonic clock used for health state.
    var now: @Sendable () -> Duration
    let checkScheduler = LazyCheckScheduler()

    package init(
        nodeName: String,
        zone: String?,
        isClustered: Bool,
        onConnectFailure: @escaping ConnectFailureHandler = { _, _ in },
        now: @escaping @Sendable () -> Duration = { PoolSupervisor.now }
    ) {
        self.nodeName = nodeName
        self.zone = zone
        self.isClustered = isClustered
        self.onConnectFailure = onConnectFailure
        self.now = now
    }
}

/// Creates the node's health check scheduler when the first pool needs it.
///
/// Confined to the control event loop.
final class LazyCheckScheduler: @unchecked Sendable {
    private var scheduler: HealthCheckScheduler?

    func scheduler(on eventLoop: any EventLoop) -> HealthCheckScheduler {
        let scheduler = self.scheduler ?? HealthCheckScheduler(eventLoop: eventLoop)
        self.scheduler = scheduler
        return scheduler
    }
}

extension PoolSupervisor {
    /// The callbacks through which a supervisor reaches the worker event loops.
    package struct EventLoopCallbacks {
        /// Sends a snapshot to all event loops.
        package var publish: (PoolSnapshot) -> Void
        /// Wakes queued requests so that they check again for a backend with a free connection slot.
        package var wakeQueuedRequests: () -> Void
        /// Closes the remaining TCP streams of a removed backend.
        package var endStreams: (SharedBackend) -> Void
        /// Retires connections to addresses that a backend no longer has.
        package var addressesChanged: (SharedBackend) -> Void
        /// Closes a backend's idle connections and reports on the control loop whether there were any.
        package var closeIdleConnections: (SharedBackend, @escaping @Sendable (Bool) -> Void) -> Void

        package init(
            publish: @escaping (PoolSnapshot) -> Void,
            wakeQueuedRequests: @escaping () -> Void,
            endStreams: @escaping (SharedBackend) -> Void = { _ in },
            addressesChanged: @escaping (SharedBackend) -> Void = { _ in },
            closeIdleConnections: @escaping (SharedBackend, @escaping @Sendable (Bool) -> Void) -> Void = { $1(false) }
        ) {
            self.publish = publish
            self.wakeQueuedRequests = wakeQueuedRequests
            self.endStreams = endStreams
            self.addressesChanged = addressesChanged
            self.closeIdleConnections = closeIdleConnections
        }
    }
}
