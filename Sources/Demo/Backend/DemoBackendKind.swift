package enum DemoBackendKind: String, CaseIterable, Sendable {
    case steady
    case slow
    case weak
    case flaky

    /// What a person should know about it.
    var behaviour: String {
        switch self {
        case .steady: "40 ms, 8 at a time"
        case .slow: "80 ms, 8 at a time"
        case .weak: "slows with load; max 3"
        case .flaky: "40 ms; fails 2 s of 5"
        }
    }

    /// Its share of the work relative to the others.
    var weight: Int { self == .weak ? 1 : 2 }

    /// Requests it should have at a time, at most; nil for any number.
    var connectionsMax: Int? { self == .weak ? 3 : nil }
}
