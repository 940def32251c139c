import Balancing
import Base
import Testing

@testable import Proxy

@Suite struct AdaptiveConnectionLimitTests {
    @Test func limit_stays_at_the_maximum_with_enough_memory() {
        var ceiling = AdaptiveConnectionLimit(minimum: 2, maximum: 1_000)
        for memory in [0.1, 0.5, 0.89, 0.3] { ceiling.update(memory: memory, connections: 900) }
        #expect(ceiling.value == 1_000)
    }

    @Test func limit_drops_while_memory_use_grows() {
        var ceiling = AdaptiveConnectionLimit(minimum: 2, maximum: 1_000)
        ceiling.update(memory: 0.9, connections: 500)
        #expect(ceiling.value == 450)
        // Freed memory is reused without being returned to the OS.
        for _ in 0..<50 { ceiling.update(memory: 0.9, connections: 450) }
        #expect(ceiling.value == 450)
        ceiling.update(memory: 0.92, connections: 450)
        #expect(ceiling.value == 405)
        // Nothing changes between the two watermarks.
        ceiling.update(memory: 0.85, connections: 400)
        #expect(ceiling.value == 405)
    }

    @Test func limit_recovers_gradually() {
        var ceiling = AdaptiveConnectionLimit(minimum: 4, maximum: 100)
        ceiling.update(memory: 0.95, connections: 10)
        #expect(ceiling.value == 9)
        var values: [Int] = []
        for _ in 0..<20 {
            ceiling.update(memory: 0.5, connections: 9)
            values.append(ceiling.value)
        }
        #expect(values.first == 13 && values.last == 100 && values == values.sorted())
        // The next shortage starts afresh.
        ceiling.update(memory: 0.9, connections: 100)
        #expect(ceiling.value == 90)
    }

    @Test(arguments: 0..<20)
    func limit_stays_between_minimum_and_maximum(seed: Int) {
        var random = FastGenerator(seed: UInt64(seed))
        let most = 1 + random.below(10_000)
        var ceiling = AdaptiveConnectionLimit(minimum: 8, maximum: most)
        for _ in 0..<500 {
            ceiling.update(memory: Double(random.below(200)) / 100, connections: random.below(most + 1))
            #expect((min(8, most)...most).contains(ceiling.value))
        }
    }
}
