import Balancing
import Base
import Testing

@testable import Proxy

@Suite struct AdaptiveConnectionLimitTests {
    @Test func with_enough_memory_all_places_are_there() {
        var ceiling = AdaptiveConnectionLimit(least: 2, most: 1_000)
        for memory in [0.1, 0.5, 0.89, 0.3] { ceiling.look(memory: memory, connections: 900) }
        #expect(ceiling.value == 1_000)
    }

    @Test func it_comes_down_as_long_as_memory_gets_less() {
        var ceiling = AdaptiveConnectionLimit(least: 2, most: 1_000)
        ceiling.look(memory: 0.9, connections: 500)
        #expect(ceiling.value == 450)
        // Freed memory is reused without being returned to the OS.
        for _ in 0..<50 { ceiling.look(memory: 0.9, connections: 450) }
        #expect(ceiling.value == 450)
        ceiling.look(memory: 0.92, connections: 450)
        #expect(ceiling.value == 405)
        // Nothing changes between the two watermarks.
        ceiling.look(memory: 0.85, connections: 400)
        #expect(ceiling.value == 405)
    }

    @Test func it_goes_up_again_step_by_step() {
        var ceiling = AdaptiveConnectionLimit(least: 4, most: 100)
        ceiling.look(memory: 0.95, connections: 10)
        #expect(ceiling.value == 9)
        var values: [Int] = []
        for _ in 0..<20 {
            ceiling.look(memory: 0.5, connections: 9)
            values.append(ceiling.value)
        }
        #expect(values.first == 13 && values.last == 100 && values == values.sorted())
        // The next shortage starts afresh.
        ceiling.look(memory: 0.9, connections: 100)
        #expect(ceiling.value == 90)
    }

    @Test(arguments: 0..<20)
    func some_are_always_taken_and_never_too_many(seed: Int) {
        var random = FastGenerator(seed: UInt64(seed))
        let most = 1 + random.below(10_000)
        var ceiling = AdaptiveConnectionLimit(least: 8, most: most)
        for _ in 0..<500 {
            ceiling.look(memory: Double(random.below(200)) / 100, connections: random.below(most + 1))
            #expect((min(8, most)...most).contains(ceiling.value))
        }
    }
}
