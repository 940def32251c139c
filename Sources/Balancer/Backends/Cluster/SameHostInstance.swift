/// A snapshot of another Apus instance on the same host.
package struct SameHostInstance: Sendable, Equatable {
    package var name: String
    /// Whether the instance reports that it is ready for traffic.
    package var isReady: Bool
    /// Whether the instance reports that it is draining.
    package var isDraining: Bool
    /// False while the failure detector suspects that the instance has failed but has not yet declared it dead.
    package var isAlive: Bool
    /// The time since the instance's last report, or since it was first seen.
    package var timeSinceLastReport: Duration
    /// Whether the instance's last load report is so old that its process may be hung.
    package var isReportOverdue: Bool
}
