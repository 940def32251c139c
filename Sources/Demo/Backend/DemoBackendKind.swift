package enum DemoBackendKind: String, CaseIterable, Sendable {
    case steady
    case slow
    case weak
    case flaky

    /// A short description for display.
    var behaviorDescription: String {
        switch self {
        case .steady: "40 ms, 8 concurrent"
        case .slow: "80 ms, 8 concurrent"
        case .weak: "slows with load; max 3"
        case .flaky: "40 ms; fails 2 s of 5"
        }
    }

    /// The backend's load balancing weight.
    var weight: Int { self == .weak ? 1 : 2 }

    /// The concurrency limit, or nil for none.
    var maxConnections: Int? { self == .weak ? 3 : nil }
}
