import Base

/// Detects that requests wait in a pool's queue for longer than their clients do.
///
/// Neither a long queue nor a few impatient clients are proof, since patient clients are best served in order.
package struct QueueOverload: Sendable {
    /// The fractions of requests that must be lost to the queue for an overload to begin, and to continue.
    private static let (minLostToBegin, minLostToContinue): (Double, Double) = (0.3, 0.1)
    /// The number of latest requests from which that fraction is taken.
    private static let sampleCount: Double = 32
    private static let window: Duration = .seconds(5)

    /// When the overload ends without further proof, or nil if there is none.
    package var endsAt: Duration?
    private var lostFraction: Double = 0
    private var served: Int = 0
    private var provenAt: Duration?

    package init() {}

    package mutating func addServed(_ count: Int) { served &+= count }

    /// Adds requests that timed out in the queue or whose clients left, and returns true on proof, at most once a second.
    package mutating func addLost(_ lost: Int, now: Duration) -> Bool {
        let total: Double = Double(lost) + Double(served)
        lostFraction += (Double(lost) / total - lostFraction) * (1 - Math.exp(-total / Self.sampleCount))
        served = 0
        guard lostFraction >= (endsAt == nil ? Self.minLostToBegin : Self.minLostToContinue),
            provenAt.map({ now - $0 >= .seconds(1) }) ?? true
        else { return false }
        provenAt = now
        return true
    }

    /// Begins or extends the overload after proof from any member, and returns whether it is new.
    package mutating func extend(now: Duration) -> Bool {
        defer { endsAt = now + Self.window }
        return endsAt == nil
    }
}
