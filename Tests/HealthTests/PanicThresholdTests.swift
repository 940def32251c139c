import Health
import Testing

@Suite struct PanicThresholdTests {
    private func states(up: Int, down: Int) -> [BackendState] {
        Array(repeating: .up, count: up) + Array(repeating: .down, count: down)
    }

    @Test func is_off_by_default() {
        #expect(!PanicThreshold().isPanicMode(for: states(up: 0, down: 4)))
        #expect(PanicThreshold().usabilityOfBackends(in: states(up: 1, down: 2)) == [true, false, false])
    }

    /// The arguments are the up count, the down count, the threshold and whether panic is expected.
    @Test(arguments: [
        (2, 2, 50, false), (1, 3, 50, true), (0, 4, 99, true), (0, 4, 100, false), (3, 1, 0, true), (4, 0, 0, false),
        (0, 0, 0, false), (1, 2, 66, true), (1, 2, 67, false), (0, 1, -5, true), (0, 1, 1_000, false),
    ])
    func begins_when_more_than_the_threshold_is_down(up: Int, down: Int, threshold: Int, expected: Bool) {
        let states = states(up: up, down: down)
        let rule = PanicThreshold(maxDownPercent: threshold)
        #expect(rule.isPanicMode(for: states) == expected)
        #expect(rule.usabilityOfBackends(in: states) == states.map { expected || $0 == .up })
    }

    @Test func ejected_counts_as_down() {
        #expect(
            PanicThreshold(maxDownPercent: 50).usabilityOfBackends(in: [.up, .down, .ejected]) == [true, true, true]
        )
    }

    @Test func unchecked_backends_do_not_trigger_panic() {
        #expect(PanicThreshold(maxDownPercent: 0).usabilityOfBackends(in: [.unchecked, .unchecked]) == [false, false])
    }

    @Test func draining_backends_are_neither_counted_nor_used() {
        #expect(!PanicThreshold(maxDownPercent: 50).isPanicMode(for: [.draining, .draining, .up, .down]))
        #expect(
            PanicThreshold(maxDownPercent: 50).usabilityOfBackends(in: [.draining, .down, .down, .up]) == [
                false, true, true, true,
            ]
        )
    }
}
