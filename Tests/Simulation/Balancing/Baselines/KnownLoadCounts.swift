import Balancing
import Base

/// What one node knows about the load: its own exact counts, and those of the others as they last reported them.
struct KnownLoadCounts: Sendable {
    /// This node's requests in flight at each backend.
    private(set) var own: [Int]
    /// The others' requests in flight at each backend: the sum of their last reports.
    private(set) var others: [Int]
    private var reported: [Int: [Int]] = [:]

    init(backends: Int) {
        own = Array(repeating: 0, count: backends)
        others = own
    }

    /// Counts a request at the backend that was picked for it, if any.
    mutating func assign(_ backend: Int?) -> Int? {
        if let backend { own[backend] += 1 }
        return backend
    }

    mutating func complete(_ backend: Int) {
        own[backend] -= 1
    }

    mutating func receive(_ counts: [Int], from member: Int) {
        forget(member)
        reported[member] = counts
        for backend in counts.indices { others[backend] += counts[backend] }
    }

    /// Drops the reports of members that are not in `living`.
    mutating func retain(_ live: [Int]) {
        for member in reported.keys where !live.contains(member) { forget(member) }
    }

    private mutating func forget(_ member: Int) {
        guard let last = reported.removeValue(forKey: member) else { return }
        for backend in last.indices { others[backend] -= last[backend] }
    }

    /// Whether one more request would load `first` less than `second` for their weights, by the sum of all known counts.
    func isLessLoaded(_ first: Int, than second: Int, weights: [Int]) -> Bool {
        (own[first] + others[first] + 1) * weights[second] < (own[second] + others[second] + 1) * weights[first]
    }

    /// The backend with the least `(in flight + 1) / weight`, by the sum of all known counts.
    ///
    /// Backends with equal values have equal chances.
    func leastLoaded(weights: [Int], random: inout FastRandomGenerator) -> Int? {
        var best: Int?
        var ties = 1
        for backend in weights.indices where weights[backend] > 0 {
            guard let least = best, !isLessLoaded(backend, than: least, weights: weights) else {
                best = backend
                ties = 1
                continue
            }
            guard !isLessLoaded(least, than: backend, weights: weights) else { continue }
            ties += 1
            if random.nextIntBelow(ties) == 0 { best = backend }
        }
        return best
    }
}
