import TestTraits
import Testing

@testable import Proxy
@testable import Routing

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ExchangeStateMachineTests {
    typealias Machine = ExchangeStateMachine

    private func machine(
        idempotent: Bool = true,
        body: Bool = false,
        keepAlive: Bool = true,
        http10: Bool = false
    ) -> Machine {
        var machine = Machine()
        machine.requestBegan(isIdempotent: idempotent, hasBody: body, keepAlive: keepAlive, isHTTP10: http10)
        return machine
    }

    @Test func sequential_exchanges_on_a_keep_alive_connection() {
        var machine = Machine()
        #expect(!machine.isActive)
        for reused in [false, true] {
            machine.requestBegan(isIdempotent: true, hasBody: true, keepAlive: true, isHTTP10: false)
            #expect(machine.isActive && machine.request == .receivingBody && machine.response == .pending)
            machine.upstreamAttached(reused: reused)
            #expect(machine.upstream == .attached(reused: reused))
            machine.markBodyNotReplayable()
            #expect(!machine.isReplayable)
            machine.requestEnded()
            #expect(machine.request == .complete)
            let head = machine.responseHeadReceived(
                status: 200,
                keepAlive: true,
                isCloseDelimited: false,
                draining: false
            )
            #expect(head == .forward(close: false))
            #expect(machine.response == .receivingBody)
            #expect(machine.responseEnded(hasUnreadInput: false) == .init(keepUpstream: true, downstream: .keep))
            #expect(!machine.isActive && machine.upstream == .none && machine.response == .complete)
        }
    }

    @Test func request_fails_over_from_a_down_backend_only_when_safe() {
        func leaves(idempotent: Bool = true, body: Bool = false, after step: (inout Machine) -> Void = { _ in }) -> Bool
        {
            var machine = machine(idempotent: idempotent, body: body)
            machine.upstreamAttached(reused: true)
            step(&machine)
            let before = machine.upstream
            let leaves = machine.tryFailOverFromDownBackend()
            #expect(machine.upstream == (leaves ? .none : before))
            return leaves
        }
        #expect(leaves())
        #expect(leaves(body: true) { $0.requestEnded() })
        #expect(!leaves(idempotent: false))
        #expect(!leaves(body: true))
        #expect(
            !leaves(body: true) {
                $0.markBodyNotReplayable()
                $0.requestEnded()
            }
        )
        #expect(
            !leaves {
                _ = $0.responseHeadReceived(status: 200, keepAlive: true, isCloseDelimited: false, draining: false)
            }
        )
        #expect(!leaves { $0.requestQueued() })
        #expect(!leaves { for _ in 1..<RetryRules.defaultMaxAttempts { $0.upstreamAttached(reused: false) } })
    }

    @Test func new_request_resets_the_state() {
        var machine = machine(idempotent: false, body: true, keepAlive: false, http10: true)
        for _ in 0..<RetryRules.defaultMaxAttempts { machine.connectStarted() }
        machine.markBodyNotReplayable()
        _ = machine.responseHeadReceived(status: 200, keepAlive: true, isCloseDelimited: false, draining: true)
        _ = machine.responseEnded(hasUnreadInput: false)
        machine.requestBegan(isIdempotent: true, hasBody: false, keepAlive: true, isHTTP10: false)
        #expect(machine.isReplayable && !machine.closeAfterResponse && machine.request == .complete)
        machine.upstreamAttached(reused: true)
        #expect(machine.attemptFailed(.closed) == .retryOnNewConnection)
        machine.upstreamAttached(reused: false)
        let interim = machine.responseHeadReceived(
            status: 103,
            keepAlive: true,
            isCloseDelimited: false,
            draining: false
        )
        #expect(interim == .forwardInterim)
        #expect(machine.localResponseBegan(forcesClose: false, isDraining: false) == false)
        #expect(machine.responseEnded(hasUnreadInput: false) == .init(keepUpstream: false, downstream: .keep))
    }

    // MARK: Attempts

    @Test(arguments: [true, false], [true, false])
    func connect_failure_is_retried_for_any_request(idempotent: Bool, sentWithoutCopy: Bool) {
        var machine = machine(idempotent: idempotent, body: true)
        if sentWithoutCopy { machine.markBodyNotReplayable() }
        machine.connectStarted()
        #expect(machine.upstream == .connecting)
        #expect(machine.attemptFailed(.connect(.connectionRefused)) == .retryOnOtherBackend)
        #expect(machine.upstream == .none)
    }

    struct Closed: CustomTestStringConvertible {
        var idempotent: Bool
        var replayable: Bool
        var reused: Bool
        var action: ExchangeStateMachine.FailureAction
        var testDescription: String { "idempotent \(idempotent), replayable \(replayable), reused \(reused)" }
    }

    static let closed = [
        Closed(idempotent: true, replayable: true, reused: true, action: .retryOnNewConnection),
        Closed(idempotent: true, replayable: true, reused: false, action: .retryOnOtherBackend),
        Closed(idempotent: true, replayable: false, reused: true, action: .respond(.connectionTerminated)),
        Closed(idempotent: true, replayable: false, reused: false, action: .respond(.connectionTerminated)),
        Closed(idempotent: false, replayable: true, reused: true, action: .respond(.connectionTerminated)),
        Closed(idempotent: false, replayable: true, reused: false, action: .respond(.connectionTerminated)),
        Closed(idempotent: false, replayable: false, reused: true, action: .respond(.connectionTerminated)),
        Closed(idempotent: false, replayable: false, reused: false, action: .respond(.connectionTerminated)),
    ]

    @Test(arguments: closed)
    func closed_connection_is_retried_only_for_repeatable_requests(row: Closed) {
        var machine = machine(idempotent: row.idempotent, body: true)
        machine.upstreamAttached(reused: row.reused)
        if !row.replayable { machine.markBodyNotReplayable() }
        #expect(machine.attemptFailed(.closed) == row.action)
        #expect(machine.upstream == .none)
    }

    @Test func refused_stream_is_retried_for_any_method() {
        var machine = machine(idempotent: false, body: true)
        machine.upstreamAttached(reused: false)
        #expect(machine.attemptFailed(.refused) == .retryOnNewConnection)
        machine.upstreamAttached(reused: false)
        machine.markBodyNotReplayable()
        #expect(machine.attemptFailed(.refused) == .respond(.connectionTerminated))
    }

    @Test func retired_connections_count_as_attempts_only_beyond_their_limit() {
        var machine = machine(idempotent: false, body: true)
        let actions = (0..<200).map { _ in
            machine.upstreamAttached(reused: false)
            return machine.attemptFailed(.retired)
        }
        #expect(actions.firstIndex(of: .respond(.connectionTerminated)) == 103)
    }

    @Test func new_connection_closing_after_a_stale_one_retries_another_backend() {
        var machine = machine()
        machine.upstreamAttached(reused: true)
        #expect(machine.attemptFailed(.closed) == .retryOnNewConnection)
        machine.connectStarted()
        machine.upstreamAttached(reused: false)
        #expect(machine.attemptFailed(.closed) == .retryOnOtherBackend)
    }

    @Test func attempts_have_a_limit() {
        for failure in [Machine.AttemptFailure.connect(.connectTimeout), .closed] {
            var machine = machine()
            for attempt in 1...RetryRules.defaultMaxAttempts {
                machine.connectStarted()
                // Connecting and attaching are one attempt.
                if failure == .closed { machine.upstreamAttached(reused: false) }
                let last = Machine.FailureAction.respond(failure.reason)
                #expect(
                    machine.attemptFailed(failure)
                        == (attempt < RetryRules.defaultMaxAttempts ? .retryOnOtherBackend : last)
                )
            }
        }
    }

    @Test func leased_connections_count_as_attempts() {
        var machine = machine()
        for attempt in 1...RetryRules.defaultMaxAttempts {
            machine.upstreamAttached(reused: true)
            let isLast = attempt == RetryRules.defaultMaxAttempts
            // A close counts as a stale connection only once.
            let next = attempt == 1 ? Machine.FailureAction.retryOnNewConnection : .retryOnOtherBackend
            #expect(machine.attemptFailed(.closed) == (isLast ? .respond(.connectionTerminated) : next))
        }
    }

    @Test func stream_reset_is_not_a_stale_connection() {
        var machine = machine()
        machine.upstreamAttached(reused: true)
        #expect(machine.attemptFailed(.reset) == .retryOnOtherBackend)
        var order = self.machine(idempotent: false)
        order.upstreamAttached(reused: true)
        #expect(order.attemptFailed(.reset) == .respond(.connectionTerminated))
    }

    @Test func queueing_is_not_an_attempt() {
        var machine = machine()
        for _ in 0..<(2 * RetryRules.defaultMaxAttempts) {
            machine.requestQueued()
            #expect(machine.upstream == .queued)
            machine.upstreamDetached()
            #expect(machine.upstream == .none)
        }
        machine.connectStarted()
        #expect(machine.attemptFailed(.connect(.connectionRefused)) == .retryOnOtherBackend)
    }

    @Test func error_reason_is_the_last_failure() {
        #expect(Machine.AttemptFailure.connect(.backendUnreachable).reason == .backendUnreachable)
        #expect(Machine.AttemptFailure.closed.reason == .connectionTerminated)
    }

    // MARK: Heads

    @Test func interim_heads_are_forwarded_for_http_1_1() {
        for status in [100, 102, 103, 199] {
            var machine = machine()
            machine.upstreamAttached(reused: true)
            let action = machine.responseHeadReceived(
                status: status,
                keepAlive: true,
                isCloseDelimited: false,
                draining: true
            )
            #expect(action == .forwardInterim)
            #expect(machine.response == .pending && !machine.closeAfterResponse)
            // Part of the response was forwarded, so the request must not be retried.
            #expect(machine.attemptFailed(.closed) == .respond(.connectionTerminated))
        }
    }

    @Test func interim_heads_are_dropped_for_http_1_0() {
        var machine = machine(http10: true)
        #expect(
            machine.responseHeadReceived(status: 100, keepAlive: true, isCloseDelimited: false, draining: false)
                == .dropInterim
        )
        #expect(
            machine.responseHeadReceived(status: 204, keepAlive: true, isCloseDelimited: false, draining: false)
                == .forward(close: false)
        )
    }

    @Test func unrequested_upgrade_is_invalid() {
        var machine = machine()
        #expect(
            machine.responseHeadReceived(status: 101, keepAlive: true, isCloseDelimited: false, draining: false)
                == .invalid
        )
    }

    @Test func requested_upgrade_is_accepted() {
        var machine = machine()
        machine.upgradeRequested()
        machine.upstreamAttached(reused: true)
        let early = machine.responseHeadReceived(status: 103, keepAlive: true, isCloseDelimited: false, draining: false)
        #expect(early == .forwardInterim)
        let head = machine.responseHeadReceived(status: 101, keepAlive: true, isCloseDelimited: false, draining: false)
        #expect(head == .upgrade)
        // The backend may still have switched to the wrong protocol.
        #expect(machine.request == .complete && machine.response == .pending && !machine.isTunnel)
        #expect(machine.localResponseBegan(forcesClose: false, isDraining: false) == false)
    }

    @Test(arguments: [true, false], [true, false])
    func a_tunnel_ends_with_both_connections(clientFinishes: Bool, backendFinishes: Bool) {
        var machine = machine()
        machine.upgradeRequested()
        machine.upstreamAttached(reused: true)
        _ = machine.responseHeadReceived(status: 101, keepAlive: true, isCloseDelimited: false, draining: false)
        machine.tunnelOpened()
        #expect(machine.isTunnel && machine.isActive && machine.request == .tunnel && machine.response == .tunnel)
        let goesElsewhere = machine.tryFailOverFromDownBackend()
        #expect(!goesElsewhere)
        if clientFinishes { machine.requestEnded() }
        #expect(machine.response == .tunnel)
        if backendFinishes { machine.backendHalfClosed() }
        #expect(machine.isActive && machine.request == (clientFinishes ? .complete : .tunnel))
        let end = machine.responseEnded(hasUnreadInput: false)
        #expect(end == .init(keepUpstream: false, downstream: clientFinishes ? .close : .linger))
        #expect(machine.isTunnel && !machine.isActive)
    }

    @Test func upgrade_request_does_not_carry_over() {
        var machine = machine()
        machine.upgradeRequested()
        machine.upstreamAttached(reused: false)
        let rejection = machine.responseHeadReceived(
            status: 426,
            keepAlive: true,
            isCloseDelimited: false,
            draining: false
        )
        #expect(rejection == .forward(close: false))
        #expect(machine.responseEnded(hasUnreadInput: false) == .init(keepUpstream: true, downstream: .keep))
        machine.requestBegan(isIdempotent: true, hasBody: false, keepAlive: true, isHTTP10: false)
        machine.upstreamAttached(reused: true)
        #expect(
            machine.responseHeadReceived(status: 101, keepAlive: true, isCloseDelimited: false, draining: false)
                == .invalid
        )
    }

    @Test func interim_heads_have_a_limit() {
        var machine = machine()
        for _ in 0..<Machine.maxInterimResponses {
            let action = machine.responseHeadReceived(
                status: 103,
                keepAlive: true,
                isCloseDelimited: false,
                draining: false
            )
            #expect(action == .forwardInterim)
        }
        #expect(
            machine.responseHeadReceived(status: 103, keepAlive: true, isCloseDelimited: false, draining: false)
                == .invalid
        )
    }

    // MARK: Ends

    @Test(arguments: 0..<64)
    func keep_alive_depends_on_the_whole_exchange(bits: Int) {
        func bit(_ index: Int) -> Bool { bits >> index & 1 == 1 }
        let (client, backend, byClosing) = (bit(0), bit(1), bit(2))
        let (draining, unfinished, unread) = (bit(3), bit(4), bit(5))
        var machine = machine(body: true, keepAlive: client)
        machine.upstreamAttached(reused: false)
        if !unfinished { machine.requestEnded() }
        let head = machine.responseHeadReceived(
            status: 200,
            keepAlive: backend,
            isCloseDelimited: byClosing,
            draining: draining
        )
        let close = !client || byClosing || draining || unfinished
        #expect(head == .forward(close: close))
        let end = machine.responseEnded(hasUnreadInput: unread)
        #expect(end.keepUpstream == (backend && !unfinished))
        #expect(end.downstream == (!close ? .keep : unfinished || unread ? .linger : .close))
    }

    @Test func connection_close_holds_if_the_body_ends_during_the_response() {
        var machine = machine(body: true)
        machine.upstreamAttached(reused: false)
        let head = machine.responseHeadReceived(status: 413, keepAlive: true, isCloseDelimited: false, draining: false)
        #expect(head == .forward(close: true))
        machine.requestEnded()
        #expect(machine.responseEnded(hasUnreadInput: false) == .init(keepUpstream: true, downstream: .close))
    }

    @Test(arguments: [true, false], [true, false])
    func local_responses_signal_connection_close(closing: Bool, draining: Bool) {
        for (body, ended) in [(false, false), (true, false), (true, true)] {
            var machine = machine(body: body)
            if ended { machine.requestEnded() }
            let isUnfinished = body && !ended
            let close = closing || draining || isUnfinished
            #expect(machine.localResponseBegan(forcesClose: closing, isDraining: draining) == close)
            let end = machine.responseEnded(hasUnreadInput: false)
            #expect(end == .init(keepUpstream: false, downstream: !close ? .keep : isUnfinished ? .linger : .close))
        }
        var machine = machine(keepAlive: false)
        #expect(machine.localResponseBegan(forcesClose: closing, isDraining: draining) == true)
    }

    @Test func an_aborted_exchange_ends_its_connection() {
        var machine = machine(body: true)
        machine.upstreamAttached(reused: true)
        machine.aborted()
        #expect(!machine.isActive && machine.upstream == .none && machine.response == .complete)
        #expect(machine.closeAfterResponse)
    }
}
