/// Smooth weighted round robin, computed for one period: which backend has each turn.
///
/// In the first `t` turns of a period a backend of share `f` has had its `t * f` turns to within less than one, which
/// is the best possible: Tijdeman, "The chairman assignment problem", 1980. So every whole period is exact, and the
/// turns of a heavy backend are spread out as nginx spreads them. A turn costs one lookup; nothing is computed and
/// nothing but a cursor is written while balancing, so all event loops can share it.
struct RoundRobinSchedule: Sendable {
    /// The backend at each step of one round-robin period, as an index into the weights.
    ///
    /// The period is the sum of the weights divided by their GCD.
    let backendSequence: [UInt32]

    /// Computes one period in O(sum of weights * log(count)).
    ///
    /// Each weight must be at least 1.
    init(weights: [Int]) {
        let divisor = weights.reduce(0, Self.greatestCommonDivisor)
        guard weights.count > 1, divisor > 0 else {
            backendSequence = weights.isEmpty ? [] : [0]
            return
        }
        var builder = Builder(weights: weights.map { $0 / divisor })
        backendSequence = builder.build()
    }

    private static func greatestCommonDivisor(_ first: Int, _ second: Int) -> Int {
        second == 0 ? first : greatestCommonDivisor(second, first % second)
    }
}

/// The schedule under construction.
///
/// Each turn goes to the backend with the earliest deadline among those whose next turn is "released". With `slack = 2 * count -
/// 2` and `total` the sum of weights, the turn `k` (from 0) of weight `w` is released once `turns so far + 1 >= (k + 1/slack) *
/// total / w`, and due by `(k + 1 - 1/slack) * total / w`.
private struct Builder {
    let weights: [Int]
    let total: Int
    let slack: Int
    /// How many times each backend has been scheduled so far.
    var pickCounts: [Int]
    /// For each step, the head of a linked list of the backends that become eligible then.
    ///
    /// A backend is in at most one list.
    var releaseListHeads: [Int]
    var nextReleased: [Int]
    /// A binary heap of released backends, ordered by deadline.
    var heap: [Int] = []

    init(weights: [Int]) {
        self.weights = weights
        total = weights.reduce(0, +)
        slack = 2 * weights.count - 2
        pickCounts = Array(repeating: 0, count: weights.count)
        releaseListHeads = Array(repeating: -1, count: total)
        nextReleased = Array(repeating: -1, count: weights.count)
        heap.reserveCapacity(weights.count)
        // Insert in reverse, so that each linked list ends up in backend order.
        for position in weights.indices.reversed() { release(position, from: 0) }
    }

    mutating func build() -> [UInt32] {
        var backendSequence: [UInt32] = []
        backendSequence.reserveCapacity(total)
        for turn in 0..<total {
            var position = releaseListHeads[turn]
            while position >= 0 {
                push(position)
                position = nextReleased[position]
            }
            // Tijdeman's theorem guarantees that at least one backend is eligible at every step.
            let chosen = popEarliest()
            backendSequence.append(UInt32(chosen))
            pickCounts[chosen] += 1
            if pickCounts[chosen] < weights[chosen] { release(chosen, from: turn + 1) }
        }
        return backendSequence
    }

    /// Queues the backend at `position` for the step at which it next becomes eligible, but no sooner than `earliest`.
    private mutating func release(_ position: Int, from earliest: Int) {
        let numerator = (pickCounts[position] * slack + 1) * total
        let denominator = weights[position] * slack
        let turn = max(earliest, (numerator + denominator - 1) / denominator - 1)
        nextReleased[position] = releaseListHeads[turn]
        releaseListHeads[turn] = position
    }

    /// Whether `first` is due before `second`.
    ///
    /// Ties go to the lower index.
    private func isEarlier(_ first: Int, _ second: Int) -> Bool {
        let left = ((pickCounts[first] + 1) * slack - 1) * weights[second]
        let right = ((pickCounts[second] + 1) * slack - 1) * weights[first]
        return left == right ? first < second : left < right
    }

    private mutating func push(_ position: Int) {
        heap.append(position)
        var child = heap.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard isEarlier(heap[child], heap[parent]) else { return }
            heap.swapAt(child, parent)
            child = parent
        }
    }

    private mutating func popEarliest() -> Int {
        heap.swapAt(0, heap.count - 1)
        let earliest = heap.removeLast()
        var parent = 0
        while true {
            var least = parent
            for child in 2 * parent + 1...2 * parent + 2 where child < heap.count {
                if isEarlier(heap[child], heap[least]) { least = child }
            }
            if least == parent { return earliest }
            heap.swapAt(parent, least)
            parent = least
        }
    }
}
