/// A fraction of its share that a demoted backend should get, and why; the largest claim decides.
struct TrafficClaim: Comparable {
    let factor: Double
    let reason: FailureEvidence.TrafficReason

    init(_ factor: Double, _ reason: FailureEvidence.TrafficReason) {
        (self.factor, self.reason) = (factor, reason)
    }

    static func < (one: TrafficClaim, other: TrafficClaim) -> Bool { one.factor < other.factor }
}
