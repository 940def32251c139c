import Synchronization
import TestSupport
import TestTraits
import Testing

@testable import Base

@Suite(.sockets, .timeLimit(.minutes(3))) struct TickerTests {
    private final class Counter: Sendable {
        private let count = Atomic(0)
        var value: Int { self.count.load(ordering: .relaxed) }
        @discardableResult func next() -> Int { self.count.add(1, ordering: .relaxed).newValue }
    }

    @Test("a wait ends at the first check that holds", arguments: [Duration.milliseconds(1), Ticker.resolution])
    func waitsForCondition(interval: Duration) async {
        let checks = Counter()
        let isMet = await Ticker.wait(every: interval) { checks.next() == 3 }
        #expect(isMet)
        _ = await Ticker.wait(every: Ticker.resolution)
        #expect(checks.value == 3)
    }

    @Test("a long interval skips ticks, and cancellation does not wait for it")
    func longInterval() async {
        let task = Task { await Ticker.wait(every: .seconds(86_400)) }
        for _ in 0..<2 { _ = await Ticker.wait(every: Ticker.resolution) }
        Ticker.pollNow()
        task.cancel()
        #expect(await task.value == false)
    }

    @Test("polling does not deepen the stack")
    func stackStaysLevel() {
        let depth = StackDepth()
        let waiter = Ticker.Waiter(ticksPerPoll: 1) {
            depth.record()
            return false
        }
        for _ in 0..<200_000 { waiter.poll() }
        #expect(depth.count == 200_000 && depth.growth == 0)
    }

    @Test("a job runs on demand, and never after its task has ended")
    func job() async {
        let runs = Counter()
        let task = Task { await Ticker.run(every: Ticker.resolution) { runs.next() } }
        _ = await Ticker.wait(every: Ticker.resolution) { runs.value > 0 }
        let before = runs.value
        Ticker.pollNow()
        #expect(runs.value > before)
        task.cancel()
        await task.value
        let total = runs.value
        Ticker.pollNow()
        #expect(runs.value == total)
    }
}
