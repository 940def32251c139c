/// The traffic of a backend, a pool or a node: requests, failures, durations, and requests in flight.
///
/// It has either counts since the start, or rates per minute, which ``perMinute(since:seconds:)`` computes from two counts. Nodes
/// exchange the latter, so that they can be summed up. One without durations is small, as thousands of idle backends need it.
package struct Tally: Sendable, Equatable {
    /// Upper bounds of durations in microseconds; longer durations are counted after the last bound.
    ///
    /// They must not change, since nodes exchange counts by these bounds.
    package static let bounds: [UInt32] = [
        500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000,
        10_000_000, 30_000_000, 60_000_000,
    ]

    /// What JSON has instead of durations by bound, in microseconds; 0 where it is not known.
    private struct Stated: Equatable {
        var median: UInt32 = 0
        var slowest: UInt32 = 0
    }

    /// The number by which the packed form calls the first bound.
    private static let firstPacked = 3

    package var requests: UInt32 = 0
    package var failures: UInt32 = 0
    /// Requests under way.
    package var inFlight: UInt32 = 0
    private var stated = Stated()
    /// Requests by bound, and one number more for all above; empty where all are 0.
    private var durations: [UInt32] = []

    package init() {}

    /// States counts; of large ones the lower 32 bits, which is enough for differences.
    ///
    /// - Parameters:
    ///   - requests: Requests.
    ///   - failures: Those of them that failed.
    ///   - inFlight: Requests under way now.
    ///   - durations: Requests by bound, and one number more for all above; empty where nobody measures.
    package init(requests: UInt64, failures: UInt64, inFlight: Int, durations: [UInt64] = []) {
        self.requests = UInt32(truncatingIfNeeded: requests)
        self.failures = UInt32(truncatingIfNeeded: failures)
        self.inFlight = UInt32(clamping: inFlight)
        guard !durations.isEmpty else { return }
        self.durations = Self.durations { $0 < durations.count ? UInt32(truncatingIfNeeded: durations[$0]) : 0 }
    }

    /// Durations as they are kept; `count` gives that of each bound.
    private static func durations(_ count: (Int) -> UInt32) -> [UInt32] {
        let indices = 0..<bounds.count + 1
        return indices.contains { count($0) != 0 } ? indices.map(count) : []
    }

    private func count(of bound: Int) -> UInt32 { durations.isEmpty ? 0 : durations[bound] }

    package static func + (one: Tally, other: Tally) -> Tally {
        var sum = one
        sum += other
        return sum
    }

    package static func += (sum: inout Tally, other: Tally) {
        sum.requests &+= other.requests
        sum.failures &+= other.failures
        sum.inFlight &+= other.inFlight
        // Only durations by bound can be added.
        sum.stated = Stated()
        if !other.durations.isEmpty { sum.durations = durations { [sum] in sum.count(of: $0) &+ other.durations[$0] } }
    }

    /// The traffic per minute between two counts.
    ///
    /// - Parameters:
    ///   - earlier: The count before.
    ///   - seconds: The time between them.
    /// - Returns: The traffic; the requests in flight are the present ones.
    package func perMinute(since earlier: Tally, seconds: Double) -> Tally {
        let scale = 60 / max(seconds, 0.001)
        func rate(_ count: UInt32, _ before: UInt32) -> UInt32 {
            // A count that is lower than before has started from zero.
            let added = (count &- before) >> 31 == 0 ? count &- before : count
            return UInt32(min(Double(added) * scale, 4e9).rounded())
        }
        var result = Tally()
        result.requests = rate(requests, earlier.requests)
        result.failures = rate(failures, earlier.failures)
        result.inFlight = inFlight
        if durations != earlier.durations {
            result.durations = Self.durations { rate(count(of: $0), earlier.count(of: $0)) }
        }
        return result
    }

    /// Rates as JSON has them; the durations in seconds.
    package init(
        requestsPerSecond: Double,
        failuresPerSecond: Double = 0,
        inFlight: UInt32 = 0,
        median: Double? = nil,
        slowest: Double? = nil
    ) {
        func number(_ value: Double) -> UInt32 { UInt32(min(max(0, value), 4e9).rounded()) }
        self.requests = number(requestsPerSecond * 60)
        self.failures = number(failuresPerSecond * 60)
        self.inFlight = inFlight
        stated.median = number((median ?? 0) * 1_000_000)
        stated.slowest = number((slowest ?? 0) * 1_000_000)
    }

    /// Seconds that half of the requests stay below; nil while nobody knows.
    package var median: Double? { duration(of: 0.5) ?? Self.seconds(stated.median) }
    /// Seconds that 99 % of the requests stay below; nil while nobody knows.
    package var slowest: Double? { duration(of: 0.99) ?? Self.seconds(stated.slowest) }

    private static func seconds(_ microseconds: UInt32) -> Double? {
        microseconds == 0 ? nil : Double(microseconds) / 1_000_000
    }

    /// The duration that a part of the requests does not exceed.
    ///
    /// - Parameter part: The part, such as 0.99.
    /// - Returns: Seconds, straight between the two bounds around it; nil without requests whose duration is known.
    package func duration(of part: Double) -> Double? {
        let counts = durations.map { Double($0) }
        let all = counts.reduce(0, +)
        guard all > 0 else { return nil }
        var rest = all * part
        for (index, count) in counts.enumerated() where count > 0 {
            guard rest > count else {
                let from = index == 0 ? 0 : Double(Self.bounds[index - 1])
                let to = Double(Self.bounds[min(index, Self.bounds.count - 1)])
                return (from + (to - from) * rest / count) / 1_000_000
            }
            rest -= count
        }
        return Self.bounds.last.map { Double($0) / 1_000_000 }
    }
}

extension Tally: Packable {
    /// Writes or reads it: few bytes, since the durations of one subject lie close together.
    package mutating func pack(_ packer: inout Packer) {
        packer.number(&requests)
        packer.number(&failures)
        packer.number(&inFlight)
        var first: UInt32 = 0
        var count: UInt32 = 0
        if let low = durations.firstIndex(where: { $0 != 0 }), let high = durations.lastIndex(where: { $0 != 0 }) {
            first = UInt32(Self.firstPacked + low)
            count = UInt32(high - low + 1)
        }
        packer.number(&first)
        packer.number(&count)
        guard count > 0 else { return }
        let low = Int(first) - Self.firstPacked
        guard low >= 0, low + Int(count) <= Self.bounds.count + 1 else { return packer.fail() }
        if packer.isReading { durations = Array(repeating: 0, count: Self.bounds.count + 1) }
        for bound in low..<low + Int(count) {
            var number = durations[bound]
            packer.number(&number)
            if packer.isReading { durations[bound] = number }
        }
        if durations.allSatisfy({ $0 == 0 }) { durations = [] }
    }
}
