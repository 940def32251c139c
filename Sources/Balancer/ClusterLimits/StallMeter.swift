/// Measures the time that a link loses to recurring stalls of either end, which the shortest round trip does not show.
struct StallMeter {
    private static let window: Microseconds = 12_000_000
    /// The number of stalls within the window from which they count as recurring.
    private static let recurringCount: Int = 3

    /// The longest duration that recurs, which one or two pauses do not raise.
    private(set) var recurringDuration: Microseconds = 0
    /// How long a message sent at a random time has waited on average.
    private(set) var meanWait: Microseconds = 0
    /// The ``meanWait`` if no stall had been longer than ``recurringDuration``.
    private(set) var recurringWait: Microseconds = 0
    private var stalls: [(end: Microseconds, duration: Microseconds)] = []

    /// Records a delay that has lasted until now; overlapping delays are one stall.
    mutating func record(_ delay: Microseconds, now: Microseconds) {
        var longest: (end: Microseconds, duration: Microseconds) = (now, delay)
        while let last = stalls.last, now - delay < last.end {
            if last.duration > longest.duration { longest = last }
            stalls.removeLast()
        }
        stalls.append(longest)
    }

    /// Forgets old stalls and recomputes the results.
    mutating func update(now: Microseconds) {
        stalls.removeAll { now - $0.end > Self.window }
        // Nobody waits for a peer that has become unreachable.
        let durations: [Microseconds] = stalls.map { min($0.duration, LimitTiming.unreachableTimeout) }.sorted(by: >)
        // The chance of meeting a stall is its share of the window, and half of it then remains on average.
        func wait(cappedAt cap: Microseconds) -> Microseconds {
            durations.reduce(0) { $0 + min($1, cap) * min($1, cap) } / (2 * Self.window)
        }
        recurringDuration = durations.dropFirst(Self.recurringCount - 1).first ?? 0
        (meanWait, recurringWait) = (wait(cappedAt: .max), wait(cappedAt: recurringDuration))
    }
}
