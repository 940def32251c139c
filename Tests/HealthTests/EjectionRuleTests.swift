import Health
import Testing

@Suite struct EjectionRuleTests {
    private struct Backend {
        let rule: EjectionRule
        var state = PassiveEjection()

        init(_ mode: EjectionRule.Mode) {
            rule = .init(
                mode,
                limits: .init(baseDuration: .seconds(10), maxDuration: .seconds(99), maxEjectedPercent: 50)
            )
        }

        /// Reaches the failure threshold, and returns the length of the ejection.
        mutating func fail(_ cause: PassiveEjection.Cause, _ words: String = "", at seconds: Int = 0) -> Duration? {
            let now = Duration.seconds(seconds)
            _ = state.endIfExpired(now: now)
            _ = rule.eject(&state, for: cause, lastSuccessAt: nil, pool: (2, 0), under: load(words), now: now)
            return state.ejectedUntil.map { $0 - now }
        }

        func returns(_ words: String, at seconds: Int) -> Bool {
            rule.endsEarly(state, under: load(words), now: .seconds(seconds))
        }

        private func load(_ text: String) -> EjectionRule.Load {
            let words = text.split(separator: " ")
            var load = EjectionRule.Load()
            (load.isStrained, load.isOverloaded) = (words.contains("strained"), words.contains("overloaded"))
            (load.isQueueing, load.isBusy) = (words.contains("queueing"), words.contains("busy"))
            load.inFlight = load.isBusy ? 10 : 0
            return load
        }
    }

    private static let cases: [(EjectionRule.Mode, PassiveEjection.Cause, String, Bool)] = [
        (.fixed, .statuses, "strained overloaded queueing busy", false), (.weighted, .statuses, "busy", false),
        (.weighted, .statuses, "strained", true), (.weighted, .responses, "queueing", true),
        (.affine, .statuses, "strained queueing", false), (.affine, .connections, "strained", false),
        (.affine, .refusedConnections, "strained", true), (.affine, .statuses, "strained overloaded", true),
    ]

    @Test(arguments: cases)
    func a_needed_backend_stays_or_returns(
        mode: EjectionRule.Mode,
        cause: PassiveEjection.Cause,
        load: String,
        isNeeded: Bool
    ) {
        var backend = Backend(mode)
        #expect((backend.fail(cause, load) == nil) == isNeeded)
        #expect(backend.fail(cause) == .seconds(10))
        #expect(backend.returns(load, at: 1) == isNeeded)
    }

    @Test(arguments: [EjectionRule.Mode.fixed, .affine]) func a_queue_shortens_only_default_times(
        mode: EjectionRule.Mode
    ) {
        var backend = Backend(mode)
        _ = backend.fail(.statuses)
        #expect(backend.returns("queueing", at: 3) == (mode == .affine))
    }

    @Test func brief_errors_move_no_keys_in_a_loaded_pool() {
        var backend = Backend(.affine)
        #expect([0, 2, 3].map { backend.fail(.statuses, "busy", at: $0) } == [nil, nil, .seconds(10)])
    }

    @Test(arguments: [(EjectionRule.Mode.weighted, "busy", 10), (.weighted, "", 20), (.fixed, "busy", 20)])
    func ejections_grow_unless_another_try_is_cheap(mode: EjectionRule.Mode, load: String, seconds: Int) {
        var backend = Backend(mode)
        _ = backend.fail(.statuses, load)
        #expect(backend.fail(.statuses, load, at: 10) == .seconds(seconds))
    }
}
