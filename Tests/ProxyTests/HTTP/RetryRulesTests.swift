import ApusConfiguration
import TestTraits
import Testing

@testable import Proxy
@testable import Routing

/// The exchange state machine with custom retry rules.
@Suite(.sockets) struct RetryRulesTests {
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
        machine.apply(rules)
        return machine
    }

    @Test func only_configured_failures_are_retried() {
        var refused = self.machine { $0.retriesOnConnectFailure = false }
        refused.connectStarted()
        #expect(refused.attemptFailed(.connect(.connectionRefused)) == .respond(.connectionRefused))
        var reset = self.machine { $0.retriesOnConnectionReset = false }
        reset.upstreamAttached(reused: false)
        #expect(reset.attemptFailed(.closed) == .respond(.connectionTerminated))
        reset = self.machine { $0.retriesOnConnectFailure = false }
        reset.upstreamAttached(reused: false)
        #expect(reset.attemptFailed(.closed) == .retryOnOtherBackend)
    }

    @Test(arguments: 1...5)
    func attempt_limit_follows_the_rules(attempts: Int) {
        var machine = self.machine { $0.maxAttempts = attempts }
        for attempt in 1...attempts {
            machine.connectStarted()
            machine.upstreamAttached(reused: false)
            #expect(machine.canFailOver == (attempt < attempts))
            let isLast = attempt == attempts
            #expect(machine.attemptFailed(.closed) == (isLast ? .respond(.connectionTerminated) : .retryOnOtherBackend))
        }
    }

    @Test func a_stale_connection_costs_no_attempt() {
        var machine = self.machine {
            $0.maxAttempts = 1
            $0.retriesOnConnectionReset = false
        }
        machine.upstreamAttached(reused: true)
        #expect(machine.attemptFailed(.closed) == .retryOnNewConnection)
        machine.connectStarted()
        machine.upstreamAttached(reused: false)
        #expect(machine.attemptFailed(.closed) == .respond(.connectionTerminated))
    }

    @Test func budget_is_checked_only_for_otherwise_retriable_requests() {
        var callCount = 0
        func isAffordable() -> Bool {
            callCount += 1
            return false
        }
        var machine = self.machine()
        machine.connectStarted()
        // No backend has processed this request.
        #expect(
            machine.attemptFailed(.connect(.connectTimeout), hasRetryBudget: isAffordable()) == .retryOnOtherBackend
        )
        machine.upstreamAttached(reused: true)
        #expect(machine.attemptFailed(.closed, hasRetryBudget: isAffordable()) == .retryOnNewConnection)
        #expect(callCount == 0)
        machine.upstreamAttached(reused: false)
        #expect(machine.attemptFailed(.closed, hasRetryBudget: isAffordable()) == .respond(.connectionTerminated))
        #expect(callCount == 1)
        var order = self.machine(idempotent: false)
        order.upstreamAttached(reused: false)
        #expect(order.attemptFailed(.closed, hasRetryBudget: isAffordable()) == .respond(.connectionTerminated))
        #expect(callCount == 1)
    }

    @Test func a_post_reaches_a_second_backend_only_where_the_rules_allow_it() {
        for isAllowed in [false, true] {
            var machine = self.machine(idempotent: false) { $0.retriesNonIdempotent = isAllowed }
            #expect(machine.isTreatedAsIdempotent == isAllowed)
            machine.upstreamAttached(reused: false)
            #expect(machine.canFailOver == isAllowed)
            #expect(
                machine.attemptFailed(.closed) == (isAllowed ? .retryOnOtherBackend : .respond(.connectionTerminated))
            )
        }
    }

    @Test func failover_is_allowed_only_while_invisible_to_the_client() {
        var machine = self.machine(body: true)
        #expect(!machine.canFailOver)
        machine.connectStarted()
        #expect(!machine.canFailOver)
        machine.upstreamAttached(reused: false)
        // The rest of the body would have to be sent to both.
        #expect(!machine.canFailOver)
        machine.requestEnded()
        #expect(machine.canFailOver)
        var informed = machine
        _ = informed.responseHeadReceived(status: 103, keepAlive: true, isCloseDelimited: false, draining: false)
        #expect(!informed.canFailOver)
        var responded = machine
        _ = responded.responseHeadReceived(status: 503, keepAlive: true, isCloseDelimited: false, draining: false)
        #expect(!responded.canFailOver)
        machine.markBodyNotReplayable()
        #expect(!machine.canFailOver)
    }

    @Test func falling_back_to_an_earlier_attempt_is_not_a_new_attempt() {
        var machine = self.machine { $0.maxAttempts = 2 }
        machine.upstreamAttached(reused: true)
        machine.upstreamDetached()
        machine.connectStarted()
        machine.fellBackToEarlierAttempt()
        // The connection no longer counts as reused, so its close is a failure. Both attempts are spent.
        #expect(machine.upstream == .attached(reused: false) && !machine.canFailOver)
        #expect(machine.attemptFailed(.closed) == .respond(.connectionTerminated))
    }

    @Test func next_request_resets_to_the_default_rules() {
        var machine = self.machine(idempotent: false) {
            $0.maxAttempts = 1
            $0.retriesNonIdempotent = true
            $0.retriesOnStatusOrTimeout = true
        }
        machine.aborted()
        machine.requestBegan(isIdempotent: false, hasBody: false, keepAlive: true, isHTTP10: false)
        #expect(machine.retryRules == RetryRules() && !machine.isTreatedAsIdempotent)
    }

    @Test func a_plan_follows_from_the_configuration() {
        var retries = RetrySettings.defaults
        #expect(RetryPolicy(retries).rules == RetryRules())
        retries.retriableStatuses = [502, 503]
        retries.maxAttempts = 2
        retries.retriesNonIdempotent = true
        let plan = RetryPolicy(retries)
        #expect(plan.rules.retriesOnStatusOrTimeout && plan.rules.retriesNonIdempotent && plan.rules.maxAttempts == 2)
        #expect([200, 429, 500, 502, 503, 504].filter(plan.isRetriable(status:)) == [502, 503])
        retries.retriableStatuses = []
        retries.perTryTimeout = .milliseconds(20)
        #expect(RetryPolicy(retries).rules.retriesOnStatusOrTimeout && RetryPolicy(retries).perTryTimeout == 20_000_000)
    }
}
