package enum DemoBackendKind: String, CaseIterable, Sendable {
    case steady
    case slow
    case weak
    case flaky

    /// A short description of the demo backend's behavior, for display.
    var behaviorDescription: String {
        switch self {
        case .steady: "40 ms, 8 workers"
        case .slow: "80 ms, 8 workers"
        case .weak: "slow if busy, max 3"
        case .flaky: "down 2 s every 5 s"
        }
    }

    /// The backend's load balancing weight.
    var weight: Int { self == .weak ? 1 : 2 }

    /// The backend's `max_connections` setting, or nil for no limit.
    var maxConnections: Int? { self == .weak ? 3 : nil }
}
