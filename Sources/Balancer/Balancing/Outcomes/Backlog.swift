import Base

/// Predicts response times from the requests in flight on this node, by Little's law.
///
/// A growing queue shows here at once, but in the response times only after requests have passed through it.
struct Backlog: Sendable {
    /// The time constant of `rate`, in seconds.
    private static let memory: Double = 1.5

    private(set) var inFlight: Double = 0
    /// The usual number of requests that end per second.
    private(set) var usualRate: Double = 0
    private var rate: Double = 0
    private var usualInFlight: Double = 0
    /// The seconds of samples that the usual values rest on.
    private var usualSeconds: Double = 0

    /// Whether requests end at well over half the usual rate.
    var hasUsualTraffic: Bool { rate >= 0.6 * usualRate }

    mutating func record(inFlight: Int, ended: Double, after seconds: Double) {
        self.inFlight = Double(inFlight)
        guard seconds > 0 else { return }
        rate += (ended / seconds - rate) * (1 - Math.exp(-seconds / Self.memory))
    }

    /// Adds the latest sample to the usual values, and keeps the fraction `kept` of the earlier ones.
    mutating func updateBaseline(ended: Double, after seconds: Double, keeping kept: Double) {
        guard seconds > 0 else { return }
        usualSeconds = usualSeconds * kept + seconds
        usualInFlight += (inFlight - usualInFlight) * seconds / usualSeconds
        usualRate += (ended - usualRate * seconds) / usualSeconds
    }

    /// Adds the values of another backend.
    mutating func add(_ other: Backlog) {
        (inFlight, usualInFlight) = (inFlight + other.inFlight, usualInFlight + other.usualInFlight)
        (rate, usualRate) = (rate + other.rate, usualRate + other.usualRate)
    }

    /// Returns how many times longer than `usualTime` microseconds a new request will take, or 0 if that is unknown.
    func slowdown(usualTime: Double, queued: Int = 0) -> Double {
        guard usualRate > 0, usualTime > 0 else { return 0 }
        // Tunnels and downloads stay in flight after their response head, so only the change counts.
        let usualStay: Double = max(usualInFlight / usualRate, usualTime / 1e6)
        // Backends can do at least their usual work, so a lull is no slowdown.
        return (inFlight + Double(queued)) / max(rate, usualRate) / usualStay
    }
}
