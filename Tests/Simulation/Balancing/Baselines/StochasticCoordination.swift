import Balancing
import Base

/// Stochastic coordination (Goren, Vargaftik, Moses: "Stochastic Coordination in Heterogeneous Load Balancing Systems",
/// PODC 2021).
///
/// From the same counts all nodes compute the same probabilities, chosen so that what all of them send until the next counts is
/// as even as random draws can make it. Each node then draws its backends independently. That prevents herding, but gives up what
/// a node knows exactly: its own requests since the last counts.
///
/// In the paper all nodes see exact counts. Here the counts of the others are outdated: how many of the reported requests are
/// still in flight is estimated, as is what the others have sent since.
struct StochasticCoordination: Sendable {
    private struct ReceivedReport: Sendable {
        var load: PublishedLoad
        var at: Double
    }

    private var weights: [Int]
    private let interval: Double
    private var own: [Int]
    private var reports: [Int: ReceivedReport] = [:]
    /// Cumulative probabilities of the backends, not normalized.
    private var cumulative: [Double] = []
    private var arrivals = 0
    private var arrivalRate = 0.0
    /// The smoothed time that requests are in flight, in seconds: over all backends, and in ``holds`` at each.
    private var hold = 0.0
    private var holds: [Double]

    /// Creates an idle node.
    ///
    /// `interval` is the number of seconds between its reports.
    init(weights: [Int], interval: Double) {
        self.weights = weights
        self.interval = interval
        own = weights.map { _ in 0 }
        holds = weights.map { _ in 0 }
        computeProbabilities(at: 0)
    }

    /// Computes the probabilities that minimize the expected squared distance from the water level.
    ///
    /// With `a` requests to come, probabilities p and in flight q, the derivative of the sum over backends of `((q + a p - level
    /// w)^2 + a p (1 - p)) / w` is zero where `p = (k w - 2 q - 1) / 2 (a - 1)`, and k makes the positive ones sum to 1.
    private mutating func computeProbabilities(at now: Double) {
        let (left, unseen) = estimate(at: now)
        let floors = left.indices.map { 2 * (left[$0] + Double(own[$0])) + 1 }
        let order = weights.indices.filter { weights[$0] > 0 }
            .sorted { floors[$0] * Double(weights[$1]) < floors[$1] * Double(weights[$0]) }
        var (sumFloors, sumWeights, level) = (0.0, 0, 0.0)
        for backend in order {
            if sumWeights > 0, level * Double(weights[backend]) <= floors[backend] { break }
            sumFloors += floors[backend]
            sumWeights += weights[backend]
            // The small addend makes sure that at least one backend has a probability above 0.
            level = (2 * unseen + 0.001 + sumFloors) / Double(sumWeights)
        }
        var sum = 0.0
        cumulative = weights.indices.map { backend in
            if weights[backend] > 0 { sum += max(0, level * Double(weights[backend]) - floors[backend]) }
            return sum
        }
    }

    /// Estimates how many of the others' reported requests are still in flight at each backend, and how many they have in flight
    /// that they have not reported yet.
    private func estimate(at now: Double) -> (left: [Double], unseen: Double) {
        var left = weights.map { _ in 0.0 }
        var unseen = 0.0
        for member in reports.values {
            let age = now - member.at
            for backend in left.indices where member.load.inFlight[backend] > 0 {
                left[backend] += Double(member.load.inFlight[backend]) * shareLeft(after: age, of: holds[backend])
            }
            unseen += member.load.arrivalRate * hold * (1 - shareLeft(after: age, of: hold))
        }
        return (left, unseen)
    }

    /// About `exp(-age / mean)`; its error of a few percent is smaller than the uncertainty of the mean.
    private func shareLeft(after age: Double, of mean: Double) -> Double {
        guard mean > 0 else { return 1 }
        var share = 1 / (1 + age / mean / 16)
        for _ in 0..<4 { share *= share }
        return share
    }
}

extension StochasticCoordination: DispatchPolicy {
    mutating func pick(random: inout FastRandomGenerator, at now: Double) -> Int? {
        let draw = Double(random.next() &>> 11) * 0x1p-53 * (cumulative.last ?? 0)
        guard let backend = cumulative.firstIndex(where: { draw < $0 }) else { return nil }
        own[backend] += 1
        arrivals += 1
        return backend
    }

    mutating func complete(_ backend: Int, hold: Double, at now: Double) {
        own[backend] -= 1
        self.hold += 0.01 * (hold - self.hold)
        if holds[backend] == 0 { holds[backend] = self.hold }
        holds[backend] += 0.05 * (hold - holds[backend])
    }

    mutating func publish(at now: Double) -> PublishedLoad {
        arrivalRate += min(1, interval) * (Double(arrivals) / interval - arrivalRate)
        arrivals = 0
        return PublishedLoad(inFlight: own, arrivalRate: arrivalRate)
    }

    mutating func receive(_ load: PublishedLoad, from member: Int, at now: Double) {
        reports[member] = ReceivedReport(load: load, at: now)
    }

    mutating func refresh(at now: Double) {
        computeProbabilities(at: now)
    }

    mutating func setMembers(_ live: [Int], at now: Double) {
        reports = reports.filter { live.contains($0.key) }
    }

    mutating func setWeights(_ weights: [Int], at now: Double) {
        self.weights = weights
        computeProbabilities(at: now)
    }
}
