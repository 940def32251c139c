import ApusConfiguration
import Testing

@testable import Proxy
@testable import Routing

/// The exchange state machine with custom retry rules.
@Suite struct RetryRulesTests {
    typealias Machine = ExchangeStateMachine

    private func machine(
        idempotent: Bool = true,
        body: Bool = false,
        _ change: (inout RetryRules) -> Void = { _ in }
    ) -> Machine {
        var machine = Machine()
        machine.requestBegan(isIdempotent: idempotent, hasBody: body, keepAlive: true, isHTTP10: false)
        var rules = RetryRules()
        change(&rules)
        machine.follow(rules)
        return machine
    }

    @Test func only_named_reasons_count() {
        var refused = self.machine { $0.onConnectFailure = false }
        refused.connecting()
        #expect(refused.attemptFailed(.connect(.connectionRefused)) == .answer(.connectionRefused))
        var reset = self.machine { $0.onReset = false }
        reset.attached(reused: false)
        #expect(reset.attemptFailed(.closed) == .answer(.connectionTerminated))
        reset = self.machine { $0.onConnectFailure = false }
        reset.attached(reused: false)
        #expect(reset.attemptFailed(.closed) == .retryElsewhere)
    }

    @Test(arguments: 1...5)
    func attempts_are_as_many_as_the_rules_say(attempts: Int) {
        var machine = self.machine { $0.attemptsMax = attempts }
        for attempt in 1...attempts {
            machine.connecting()
            machine.attached(reused: false)
            #expect(machine.canLeave == (attempt < attempts))
            let isLast = attempt == attempts
            #expect(machine.attemptFailed(.closed) == (isLast ? .answer(.connectionTerminated) : .retryElsewhere))
        }
    }

    @Test func a_stale_connection_costs_no_attempt() {
        var machine = self.machine {
            $0.attemptsMax = 1
            $0.onReset = false
        }
        machine.attached(reused: true)
        #expect(machine.attemptFailed(.closed) == .retryFresh)
        machine.connecting()
        machine.attached(reused: false)
        #expect(machine.attemptFailed(.closed) == .answer(.connectionTerminated))
    }

    @Test func the_pool_is_asked_only_about_requests_that_would_go_on() {
        var asked = 0
        func isAffordable() -> Bool {
            asked += 1
            return false
        }
        var machine = self.machine()
        machine.connecting()
        // No backend has processed this request.
        #expect(machine.attemptFailed(.connect(.connectTimeout), isAffordable: isAffordable()) == .retryElsewhere)
        machine.attached(reused: true)
        #expect(machine.attemptFailed(.closed, isAffordable: isAffordable()) == .retryFresh)
        #expect(asked == 0)
        machine.attached(reused: false)
        #expect(machine.attemptFailed(.closed, isAffordable: isAffordable()) == .answer(.connectionTerminated))
        #expect(asked == 1)
        var order = self.machine(idempotent: false)
        order.attached(reused: false)
        #expect(order.attemptFailed(.closed, isAffordable: isAffordable()) == .answer(.connectionTerminated))
        #expect(asked == 1)
    }

    @Test func a_post_reaches_a_second_backend_only_where_the_rules_allow_it() {
        for isAllowed in [false, true] {
            var machine = self.machine(idempotent: false) { $0.includesNonIdempotent = isAllowed }
            #expect(machine.isRepeatable == isAllowed)
            machine.attached(reused: false)
            #expect(machine.canLeave == isAllowed)
            #expect(machine.attemptFailed(.closed) == (isAllowed ? .retryElsewhere : .answer(.connectionTerminated)))
        }
    }

    @Test func a_backend_is_left_only_as_long_as_nobody_sees_it() {
        var machine = self.machine(body: true)
        #expect(!machine.canLeave)
        machine.connecting()
        #expect(!machine.canLeave)
        machine.attached(reused: false)
        // The rest of the body would have to be sent to both.
        #expect(!machine.canLeave)
        machine.requestEnded()
        #expect(machine.canLeave)
        var informed = machine
        _ = informed.responseHead(status: 103, keepAlive: true, endsByClosing: false, draining: false)
        #expect(!informed.canLeave)
        var answered = machine
        _ = answered.responseHead(status: 503, keepAlive: true, endsByClosing: false, draining: false)
        #expect(!answered.canLeave)
        machine.bodySentWithoutCopy()
        #expect(!machine.canLeave)
    }

    @Test func a_return_to_a_backend_that_has_the_request_is_no_attempt() {
        var machine = self.machine { $0.attemptsMax = 2 }
        machine.attached(reused: true)
        machine.detached()
        machine.connecting()
        machine.returned()
        // The connection no longer counts as reused, so its close is a failure. Both attempts are spent.
        #expect(machine.upstream == .attached(reused: false) && !machine.canLeave)
        #expect(machine.attemptFailed(.closed) == .answer(.connectionTerminated))
    }

    @Test func the_next_request_has_the_usual_rules_again() {
        var machine = self.machine(idempotent: false) {
            $0.attemptsMax = 1
            $0.includesNonIdempotent = true
            $0.looksAtAnswers = true
        }
        machine.aborted()
        machine.requestBegan(isIdempotent: false, hasBody: false, keepAlive: true, isHTTP10: false)
        #expect(machine.rules == RetryRules() && !machine.isRepeatable)
    }

    @Test func a_plan_follows_from_the_configuration() {
        var retries = RetrySettings.defaults
        #expect(RetryPolicy(retries).rules == RetryRules())
        retries.statuses = [502, 503]
        retries.attempts = 2
        retries.includesNonIdempotent = true
        let plan = RetryPolicy(retries)
        #expect(plan.rules.looksAtAnswers && plan.rules.includesNonIdempotent && plan.rules.attemptsMax == 2)
        #expect([200, 429, 500, 502, 503, 504].filter(plan.isReason(status:)) == [502, 503])
        retries.statuses = []
        retries.perTryTimeout = .milliseconds(20)
        #expect(RetryPolicy(retries).rules.looksAtAnswers && RetryPolicy(retries).tryTimeout == 20_000_000)
    }
}
