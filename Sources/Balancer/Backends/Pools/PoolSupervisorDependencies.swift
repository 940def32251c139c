import NIOCore

/// The node-level settings and services that pools depend on.
package struct PoolSupervisorDependencies: Sendable {
    /// The node's name, unique in the cluster.
    package var nodeName: String
    package var zone: String?
    /// Whether other nodes balance over the same backends.
    package var isClustered: Bool
    /// Called when a backend is unreachable.
    package var onConnectFailure: ConnectFailureHandler
    /// The monotonic clock used for health state.
    var now: @Sendable () -> Duration
    let checkScheduler = LazyHealthCheckScheduler()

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
final class LazyHealthCheckScheduler: @unchecked Sendable {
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
        package var publishSnapshot: (PoolSnapshot) -> Void
        /// Wakes queued requests so that they check again for a backend with a free connection slot.
        package var wakeQueuedRequests: () -> Void
        /// Closes the remaining TCP streams of a removed backend.
        package var closeTCPStreams: (SharedBackendState) -> Void
        /// Closes the tunnels of a backend that is past its drain deadline.
        package var closeTunnels: (SharedBackendState) -> Void
        /// Starts to close a backend's long-lived connections over a period that is relative to the present.
        package var closeGradually: (LongLivedKind, SharedBackendState, GradualClose) -> Task<Void, Never>?
        /// Retires connections to addresses that a backend no longer has.
        package var onAddressesChanged: (SharedBackendState) -> Void
        /// Closes a backend's idle connections and reports on the control loop whether there were any.
        package var closeIdleConnections: (SharedBackendState, @escaping @Sendable (Bool) -> Void) -> Void

        package init(
            publishSnapshot: @escaping (PoolSnapshot) -> Void,
            wakeQueuedRequests: @escaping () -> Void,
            closeTCPStreams: @escaping (SharedBackendState) -> Void = { _ in },
            closeTunnels: @escaping (SharedBackendState) -> Void = { _ in },
            closeGradually: @escaping (LongLivedKind, SharedBackendState, GradualClose) -> Task<Void, Never>? = {
                _,
                _,
                _ in nil
            },
            onAddressesChanged: @escaping (SharedBackendState) -> Void = { _ in },
            closeIdleConnections: @escaping (SharedBackendState, @escaping @Sendable (Bool) -> Void) -> Void = {
                $1(false)
            }
        ) {
            self.publishSnapshot = publishSnapshot
            self.wakeQueuedRequests = wakeQueuedRequests
            self.closeTCPStreams = closeTCPStreams
            self.closeTunnels = closeTunnels
            self.closeGradually = closeGradually
            self.onAddressesChanged = onAddressesChanged
            self.closeIdleConnections = closeIdleConnections
        }
    }
}
