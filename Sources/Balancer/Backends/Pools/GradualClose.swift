/// Each kind is paced separately, since its clients reconnect to different backends.
package enum LongLivedKind: CaseIterable, Sendable {
    case webSocket, tcpStream
}

/// The period over which a drain closes long-lived connections, so that their clients do not all reconnect at once.
package struct GradualClose: Hashable, Sendable {
    /// The time of the drain's deadline, since an origin that the caller defines.
    package var deadline: Duration
    package var length: Duration

    /// Creates the last third of a drain that lasts for `drainTime`.
    package init(deadline: Duration, drainTime: Duration) {
        self.deadline = deadline
        self.length = drainTime / 3
    }

    package var start: Duration { self.deadline - self.length }
}
