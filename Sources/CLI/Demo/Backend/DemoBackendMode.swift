/// The behavior of all demo backends, sent as a line on their stdin.
enum DemoBackendMode: String {
    /// Each demo backend shows its own simulated behavior, such as failing periodically or slowing down under load.
    case normal
    /// As ``normal``, but the flaky backend does not fail.
    case reliable
    /// As ``reliable``, but the flaky backend responds to every third request with 503.
    case sick
    /// For the `max_connections` scenario: all demo backends have the same few workers and a fixed service time.
    case limited

    /// The number of workers that each backend has in the `max_connections` scenario, which is also its
    /// `max_connections`.
    static let connectionLimit = 1
    /// The time in milliseconds that a backend takes per request in the `max_connections` scenario.
    static let limitScenarioServiceMilliseconds = 100

    /// A backend's short description for display.
    func behaviorDescription(of kind: DemoBackendKind) -> String {
        switch (self, kind) {
        case (.limited, _): "\(Self.limitScenarioServiceMilliseconds) ms, \(Self.connectionLimit) worker"
        case (.sick, .flaky): "fails 1 in 3"
        case (.reliable, .flaky): DemoBackendKind.steady.behaviorDescription
        default: kind.behaviorDescription
        }
    }
}
