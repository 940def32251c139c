import NIOCore
import Testing

@testable import Demo

@Suite("The demo's request arrivals")
struct PoissonRequestScheduleTests {
    /// Returns the first 1,000 arrivals at most.
    private func take(count: Int?, seed: Int) -> (times: [NIODeadline], nodes: [Int?]) {
        var arrivals = PoissonRequestSchedule(
            requestsPerSecond: 30,
            count: count,
            seed: seed,
            start: .uptimeNanoseconds(1)
        )
        let targets = LoadGeneratorTargets(shares: [100, 0, 0])
        var result: (times: [NIODeadline], nodes: [Int?]) = ([], [])
        while let time = arrivals.nextRequestTime, result.times.count < 1_000 {
            #expect(arrivals.takeNodeOrderForDueRequest(now: time - .nanoseconds(1), targets: targets) == nil)
            result.times.append(time)
            result.nodes.append(arrivals.takeNodeOrderForDueRequest(now: time, targets: targets)?.first)
        }
        return result
    }

    @Test("the same seed repeats the times and nodes")
    func repeatable() {
        let (first, second) = (take(count: 50, seed: 1), take(count: 50, seed: 1))
        #expect(first.times == second.times && first.nodes == second.nodes)
        #expect(first.times != take(count: 50, seed: 2).times)
    }

    @Test("a batch ends after its count and spreads evenly over the nodes")
    func batch() {
        let nodes = take(count: 900, seed: 1).nodes
        #expect(nodes.count == 900)
        for node in 0..<3 { #expect((250...350).contains(nodes.count { $0 == node })) }
    }

    @Test("endless traffic follows the nodes' shares")
    func endless() {
        #expect(take(count: nil, seed: 1).nodes == Array(repeating: 0, count: 1_000))
    }
}
