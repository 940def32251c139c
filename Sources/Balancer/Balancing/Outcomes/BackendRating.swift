import Base

/// How a backend's recent responses compare with those of the other backends in its pool.
package struct BackendRating: Sendable, Equatable {
    package enum Grade: Int, Sendable {
        case healthy
        /// Fails more often than the others, but takes the requests that they have no capacity for.
        case degraded
        /// Has not shown that it serves requests as the others do, and so gets no more than its configured share.
        case unproven
        /// Fails nearly all requests.
        case failing

        /// Whether such a backend is better than waiting for a slot at another.
        var takesOverflow: Bool { self == .healthy || self == .degraded }
    }

    /// The lowest factor, which leaves a backend enough requests to show that it has recovered.
    package static let minFactor: Double = 0.02

    package var grade: Grade = .healthy
    /// The fraction of its share of requests that the backend gets because of its failures.
    package var failureFactor: Float = 1
    /// The weight multiplier for the backend's response time under `least_time`.
    package var speedFactor: Float = 1

    package init() {}

    /// Rounds a factor up to one of a few steps, so that small changes do not rebuild the selection table.
    static func step(_ factor: Double) -> Float {
        Float(factor <= minFactor ? minFactor : Math.exp2((2 * Math.log2(factor)).rounded(.up) / 2))
    }
}
