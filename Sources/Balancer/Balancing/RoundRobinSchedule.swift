import Base

/// The precomputed backend sequence for one period of smooth weighted round robin.
///
/// After `t` requests, a backend with share `f` has received `t * f` of them to within less than one, which is optimal
/// (Tijdeman, "The chairman assignment problem", 1980). Every whole period is thus exact, and a high-weight backend's
/// requests are spread out as in nginx. A selection costs one lookup and writes only a cursor, so all event loops can
/// share the schedule.
struct RoundRobinSchedule: Sendable {
    /// The backend at each step of one round-robin period, as an index into the weights.
    ///
    /// The period is the sum of the weights divided by their GCD.
    let backendSequence: [UInt32]

    /// Computes one period in O(sum of weights * log(count)).
    ///
    /// Each weight must be at least 1.
    init(weights: [Int]) {
        let divisor = weights.reduce(0, Int.greatestCommonDivisor)
        guard weights.count > 1, divisor > 0 else {
            backendSequence = weights.isEmpty ? [] : [0]
            return
        }
        var builder = RoundRobinScheduleBuilder(weights: weights.map { $0 / divisor })
        backendSequence = builder.build()
    }
}

/// Builds a weighted round-robin schedule by giving each step to the eligible backend with the earliest deadline.
///
/// Let `slack = 2 * count - 2` and `total` be the sum of weights. A backend of weight `w` that was scheduled `k` times
/// is eligible once `steps so far + 1 >= (k + 1/slack) * total / w`, and its deadline is `(k + 1 - 1/slack) * total /
/// w`.
private struct RoundRobinScheduleBuilder {
    let weights: [Int]
    let totalWeight: Int
    let deadlineSlackDenominator: Int
    /// How many times each backend has been scheduled so far.
    var pickCounts: [Int]
    /// For each step, the head of a linked list of the backends that become eligible then.
    ///
    /// A backend is in at most one list.
    var firstEligibleBackendByStep: [Int]
    var nextInEligibleListByBackend: [Int]
    /// A binary heap of the backends eligible for the next round-robin turn, ordered by deadline.
    var deadlineHeap: [Int] = []

    init(weights: [Int]) {
        self.weights = weights
        totalWeight = weights.reduce(0, +)
        deadlineSlackDenominator = 2 * weights.count - 2
        pickCounts = Array(repeating: 0, count: weights.count)
        firstEligibleBackendByStep = Array(repeating: -1, count: totalWeight)
        nextInEligibleListByBackend = Array(repeating: -1, count: weights.count)
        deadlineHeap.reserveCapacity(weights.count)
        // Insert in reverse, so that each linked list ends up in backend order.
        for position in weights.indices.reversed() { scheduleEligibility(ofBackend: position, notBefore: 0) }
    }

    mutating func build() -> [UInt32] {
        var backendSequence: [UInt32] = []
        backendSequence.reserveCapacity(totalWeight)
        for turn in 0..<totalWeight {
            var position = firstEligibleBackendByStep[turn]
            while position >= 0 {
                pushOntoDeadlineHeap(position)
                position = nextInEligibleListByBackend[position]
            }
            // Tijdeman's theorem guarantees that at least one backend is eligible at every step.
            let chosen = popEarliestDueBackend()
            backendSequence.append(UInt32(chosen))
            pickCounts[chosen] += 1
            if pickCounts[chosen] < weights[chosen] { scheduleEligibility(ofBackend: chosen, notBefore: turn + 1) }
        }
        return backendSequence
    }

    /// Queues the backend at `position` for the step at which it next becomes eligible, but no sooner than `earliestStep`.
    private mutating func scheduleEligibility(ofBackend position: Int, notBefore earliestStep: Int) {
        let numerator = (pickCounts[position] * deadlineSlackDenominator + 1) * totalWeight
        let denominator = weights[position] * deadlineSlackDenominator
        let turn = max(earliestStep, (numerator + denominator - 1) / denominator - 1)
        nextInEligibleListByBackend[position] = firstEligibleBackendByStep[turn]
        firstEligibleBackendByStep[turn] = position
    }

    /// Whether `backend` is due before `otherBackend`.
    ///
    /// Ties go to the lower index.
    private func isDue(_ backend: Int, before otherBackend: Int) -> Bool {
        let left = ((pickCounts[backend] + 1) * deadlineSlackDenominator - 1) * weights[otherBackend]
        let right = ((pickCounts[otherBackend] + 1) * deadlineSlackDenominator - 1) * weights[backend]
        return left == right ? backend < otherBackend : left < right
    }

    private mutating func pushOntoDeadlineHeap(_ backendPosition: Int) {
        deadlineHeap.append(backendPosition)
        var child = deadlineHeap.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard isDue(deadlineHeap[child], before: deadlineHeap[parent]) else { return }
            deadlineHeap.swapAt(child, parent)
            child = parent
        }
    }

    private mutating func popEarliestDueBackend() -> Int {
        deadlineHeap.swapAt(0, deadlineHeap.count - 1)
        let earliest = deadlineHeap.removeLast()
        var parent = 0
        while true {
            var least = parent
            for child in 2 * parent + 1...2 * parent + 2 where child < deadlineHeap.count {
                if isDue(deadlineHeap[child], before: deadlineHeap[least]) { least = child }
            }
            if least == parent { return earliest }
            deadlineHeap.swapAt(parent, least)
            parent = least
        }
    }
}
