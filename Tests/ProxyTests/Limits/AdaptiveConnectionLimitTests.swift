import Balancing
import Base
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct AdaptiveConnectionLimitTests {
    @Test func limit_stays_at_the_maximum_with_enough_memory() {
        var ceiling = AdaptiveConnectionLimit(minimum: 2, maximum: 1_000)
        for memory in [0.1, 0.5, 0.89, 0.3] { ceiling.update(memoryUsageFraction: memory, connectionCount: 900) }
        #expect(ceiling.currentLimit == 1_000)
    }

    @Test func limit_drops_while_memory_use_grows() {
        var ceiling = AdaptiveConnectionLimit(minimum: 2, maximum: 1_000)
        ceiling.update(memoryUsageFraction: 0.9, connectionCount: 500)
        #expect(ceiling.currentLimit == 450)
        // Freed memory is reused without being returned to the OS.
        for _ in 0..<50 { ceiling.update(memoryUsageFraction: 0.9, connectionCount: 450) }
        #expect(ceiling.currentLimit == 450)
        ceiling.update(memoryUsageFraction: 0.92, connectionCount: 450)
        #expect(ceiling.currentLimit == 405)
        // Nothing changes between 85% and 90%.
        ceiling.update(memoryUsageFraction: 0.85, connectionCount: 400)
        #expect(ceiling.currentLimit == 405)
        ceiling.update(memoryUsageFraction: 0.84, connectionCount: 400)
        #expect(ceiling.currentLimit == 810)
    }

    @Test func limit_recovers_within_five_updates() {
        var ceiling = AdaptiveConnectionLimit(minimum: 4, maximum: 500_000)
        ceiling.update(memoryUsageFraction: 0.95, connectionCount: 10)
        #expect(ceiling.currentLimit == 9)
        var values: [Int] = []
        for _ in 0..<5 {
            ceiling.update(memoryUsageFraction: 0.5, connectionCount: 9)
            values.append(ceiling.currentLimit)
        }
        #expect(values.first == 31_251 && values.last == 500_000 && values == values.sorted())
        // The next shortage starts afresh.
        ceiling.update(memoryUsageFraction: 0.9, connectionCount: 100)
        #expect(ceiling.currentLimit == 90)
    }

    @Test(arguments: 0..<20)
    func limit_stays_between_minimum_and_maximum(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        let most = 1 + random.nextIntBelow(10_000)
        var ceiling = AdaptiveConnectionLimit(minimum: 8, maximum: most)
        for _ in 0..<500 {
            ceiling.update(
                memoryUsageFraction: Double(random.nextIntBelow(200)) / 100,
                connectionCount: random.nextIntBelow(most + 1)
            )
            #expect((min(8, most)...most).contains(ceiling.currentLimit))
        }
    }
}
