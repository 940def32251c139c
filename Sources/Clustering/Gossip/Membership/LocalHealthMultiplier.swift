/// Lifeguard's local health multiplier (Dadgar et al., 2018), which measures how reliable this node's failure detection
/// is.
///
/// To a slow, CPU-starved or partitioned node, all other members appear to fail. Each sign of that raises the
/// multiplier, which lengthens the probe interval and timeouts; each successful probe lowers it.
struct LocalHealthMultiplier: Sendable, Equatable {
    private let maxMultiplier: Int
    private var failureScore = 0

    /// Creates a multiplier of 1 (healthy) that can rise to `maxMultiplier`.
    init(maxMultiplier: Int) {
        self.maxMultiplier = Swift.max(1, maxMultiplier)
    }

    /// The factor for the probe period and timeouts: 1 is healthy.
    var multiplier: Int { failureScore + 1 }

    /// Records that a probe succeeded, or was skipped because the member was seen recently.
    mutating func recordSuccess() {
        if failureScore > 0 { failureScore -= 1 }
    }

    /// Records `count` signs that this node itself may be unhealthy.
    ///
    /// The signs include a failed probe or send, no reply to an indirect ping request, and being suspected by a peer.
    mutating func recordFailure(_ count: Int = 1) {
        failureScore = Swift.min(maxMultiplier - 1, failureScore + Swift.max(0, count))
    }
}
