/// A snapshot of another Apus instance on the same host.
package struct Sibling: Sendable, Equatable {
    package var name: String
    /// Whether the instance reports that it is ready for traffic.
    package var isReady: Bool
    /// Whether the instance reports that it is draining.
    package var isDraining: Bool
    /// False while the instance is suspected but not yet declared dead.
    package var isAlive: Bool
    /// The time since the instance's last report, or since it was first seen.
    package var age: Duration
    /// Whether the last report is so old that the instance may be hung.
    package var isStale: Bool
}
