/// How far this node trusts its own failure detection: Lifeguard's local health multiplier (Dadgar and others, 2018).
///
/// A node that is slow, starved or cut off sees everybody else fail. Each sign of that raises the multiplier, which makes
/// its probes rarer and its timeouts longer; each success lowers it.
struct LocalHealth: Sendable, Equatable {
    private let maxMultiplier: Int
    private var score = 0

    /// Creates a healthy state whose multiplier is capped at `max`.
    init(maxMultiplier: Int) {
        self.maxMultiplier = Swift.max(1, maxMultiplier)
    }

    /// The factor for the probe period and timeouts: 1 is healthy.
    var multiplier: Int { score + 1 }

    /// Records that a probe succeeded, or was skipped because the member was seen recently.
    mutating func recordSuccess() {
        if score > 0 { score -= 1 }
    }

    /// Records `count` failures that may be this node's fault: a failed probe or send, a missing nack or an accusation.
    mutating func recordFailure(_ count: Int = 1) {
        score = Swift.min(maxMultiplier - 1, score + Swift.max(0, count))
    }
}
