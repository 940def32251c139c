/// A scenario that the demo plays.
enum DemoScenario: String, CaseIterable {
    /// A backend fails some requests while it passes its health checks.
    case sick
    /// A backend's weight is changed through one node.
    case weight
    /// A backend is drained through one node.
    case drain
    /// A node is killed under load and started again.
    case kill
    /// Backends with a small `max_connections` get the same traffic through clustered and standalone nodes.
    case limits
    /// The same traffic is sent to clustered and to standalone nodes.
    case comparison

    var title: String {
        switch self {
        case .sick: "a sick backend"
        case .weight: "a weight change"
        case .drain: "a drain"
        case .kill: "kill -9 of a node"
        case .limits: "the comparison of connection limits"
        case .comparison: "the comparison with standalone nodes"
        }
    }

    /// The minimum time that the scenario needs.
    var minDuration: Duration {
        switch self {
        case .sick: .seconds(6)
        case .weight: .milliseconds(1_000)
        case .drain: .milliseconds(1_000)
        // A member is suspected within a second, and declared dead 1.5 to 6 seconds later.
        case .kill: .milliseconds(9_000)
        case .limits: .milliseconds(5_000)
        case .comparison: .milliseconds(2_400)
        }
    }

    /// The scenario's preferred duration, long enough for a viewer to follow it.
    var preferredDuration: Duration {
        switch self {
        case .sick: .seconds(9)
        case .weight: .seconds(6)
        case .drain: .seconds(6)
        case .kill: .seconds(13)
        case .limits: .seconds(10)
        case .comparison: .seconds(22)
        }
    }
}
