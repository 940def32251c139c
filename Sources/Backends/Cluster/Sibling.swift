/// Another instance of this node's host, as the cluster knows it at a moment.
package struct Sibling: Sendable, Equatable {
    package var name: String
    /// Whether it says that it should receive traffic.
    package var isReady: Bool
    /// Whether it says that it takes no new work.
    package var isDraining: Bool
    /// Whether it answers; false for a member that is suspected and not yet given up.
    package var isAlive: Bool
    /// Time since its last report; since it was first seen when there was none.
    package var age: Duration
    /// Whether its last report is so old that it may hang.
    package var isStale: Bool
}
