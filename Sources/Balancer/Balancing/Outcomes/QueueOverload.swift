/// Detects that requests wait in a pool's queue for longer than their clients do.
///
/// A long queue alone is no proof, since patient clients are best served in order.
package struct QueueOverload: Sendable {
    /// The total time that abandoned and timed-out requests must have spent in the queue.
    private static let minWastedTime: Duration = .milliseconds(300)
    private static let window: Duration = .seconds(5)

    /// When the overload ends without further proof, or nil if there is none.
    package var endsAt: Duration?
    private var wastedTime: Duration = .zero
    private var countedSince: Duration = .zero
    private var provenAt: Duration?

    package init() {}

    /// Adds the queue time of requests that got no response, and returns true on proof, at most once a second.
    package mutating func addWastedTime(_ time: Duration, now: Duration) -> Bool {
        if now - countedSince > Self.window { (wastedTime, countedSince) = (.zero, now) }
        wastedTime += time
        guard wastedTime >= Self.minWastedTime, provenAt.map({ now - $0 >= .seconds(1) }) ?? true else { return false }
        (wastedTime, countedSince, provenAt) = (.zero, now, now)
        return true
    }

    /// Begins or extends the overload after proof from any member, and returns whether it is new.
    package mutating func extend(now: Duration) -> Bool {
        defer { endsAt = now + Self.window }
        return endsAt == nil
    }
}
