/// Something that the demo does and shows.
enum DemoAct: String, CaseIterable {
    /// A backend's weight is changed through one node.
    case weight
    /// A backend is drained through one node.
    case drain
    /// A node is killed under load and started again.
    case kill
    /// The same traffic with the cluster's view and without.
    case comparison

    var title: String {
        switch self {
        case .weight: "a weight change"
        case .drain: "a drain"
        case .kill: "kill -9 of a node"
        case .comparison: "the comparison with nodes that are no cluster"
        }
    }

    /// The least time in which it can be seen.
    var lengthMin: Duration {
        switch self {
        case .weight: .milliseconds(1_000)
        case .drain: .milliseconds(1_000)
        // A member is suspected within a second, and given up after 1.5 to 6 more.
        case .kill: .milliseconds(9_000)
        case .comparison: .milliseconds(2_400)
        }
    }

    /// The time in which it can be followed with ease.
    var length: Duration {
        switch self {
        case .weight: .seconds(6)
        case .drain: .seconds(6)
        case .kill: .seconds(13)
        case .comparison: .seconds(22)
        }
    }
}
