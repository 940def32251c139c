import NIOCore

/// What pools need to know of the node that they run on.
package struct PoolSurroundings: Sendable {
    /// The node's name, unique in the cluster.
    package var nodeName: String
    package var zone: String?
    /// Whether other nodes balance over the same backends.
    package var isClustered: Bool
    /// Called with backends that no connection reaches.
    package var connectFailures: ConnectFailures
    /// The time that health is measured in: the monotonic clock's.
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

/// The pace of health checks, which there is from the first pool on that needs it.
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
    /// The way to the event loops.
    package struct Loops {
        /// Hands a snapshot to all of them.
        package var publish: (PoolSnapshot) -> Void
        /// Lets requests that wait look for room.
        package var offerRoom: () -> Void
        /// Ends the streams that a backend still has which has left the pool.
        package var endStreams: (BackendShared) -> Void
        /// Parts with connections to addresses that a backend has left.
        package var moved: (BackendShared) -> Void
        /// Closes connections to a backend that are kept without a request; reports on the control loop whether there were any.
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
