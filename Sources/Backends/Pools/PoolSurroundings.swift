import NIOCore

/// The node-level settings and services that pools depend on.
package struct PoolSurroundings: Sendable {
    /// The node's name, unique in the cluster.
    package var nodeName: String
    package var zone: String?
    /// Whether other nodes balance over the same backends.
    package var isClustered: Bool
    /// Called when a backend is unreachable.
    package var connectFailures: ConnectFailures
    /// The monotonic clock used for health state.
    var now: @Sendable () -> Duration
    let checks = SharedPace()

    package init(
        nodeName: String,
        zone: String?,
        isClustered: Bool,
        connectFailures: @escaping ConnectFailures = { _, _ in },
        now: @escaping @Sendable () -> Duration = { PoolSupervisor.now }
    ) {
        self.nodeName = nodeName
        self.zone = zone
        self.isClustered = isClustered
        self.connectFailures = connectFailures
        self.now = now
    }
}

/// Creates the node's health check scheduler when the first pool needs it.
///
/// Confined to the control event loop.
final class SharedPace: @unchecked Sendable {
    private var pace: CheckPace?

    func pace(on eventLoop: any EventLoop) -> CheckPace {
        let pace = self.pace ?? CheckPace(eventLoop: eventLoop)
        self.pace = pace
        return pace
    }
}

extension PoolSupervisor {
    /// The callbacks through which a supervisor reaches the worker event loops.
    package struct Loops {
        /// Sends a snapshot to all event loops.
        package var publish: (PoolSnapshot) -> Void
        /// Makes queued requests check for a free slot.
        package var offerRoom: () -> Void
        /// Closes the remaining TCP streams of a removed backend.
        package var endStreams: (BackendShared) -> Void
        /// Retires connections to addresses that a backend no longer has.
        package var moved: (BackendShared) -> Void
        /// Closes a backend's idle connections and reports on the control loop whether there were any.
        package var closeKept: (BackendShared, @escaping @Sendable (Bool) -> Void) -> Void

        package init(
            publish: @escaping (PoolSnapshot) -> Void,
            offerRoom: @escaping () -> Void,
            endStreams: @escaping (BackendShared) -> Void = { _ in },
            moved: @escaping (BackendShared) -> Void = { _ in },
            closeKept: @escaping (BackendShared, @escaping @Sendable (Bool) -> Void) -> Void = { $1(false) }
        ) {
            self.publish = publish
            self.offerRoom = offerRoom
            self.endStreams = endStreams
            self.moved = moved
            self.closeKept = closeKept
        }
    }
}
