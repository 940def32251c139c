import Routing
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct TCPStreamStateMachineTests {
    /// Returns a stream with a connected backend.
    private func open() -> TCPStreamStateMachine {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        machine.connectStarted()
        #expect(machine.connected() == .none)
        #expect(machine.phase == .open)
        return machine
    }

    @Test func each_side_half_closes_independently() {
        for first in [TCPStreamStateMachine.Side.client, .backend] {
            var machine = self.open()
            machine.bytesForwarded()
            #expect(machine.halfClosed(first, isWithinConnectTimeout: true) == .finish(first.other))
            #expect(machine.halfClosed(first, isWithinConnectTimeout: true) == .none)
            #expect(machine.halfClosed(first.other, isWithinConnectTimeout: true) == .finish(first))
            // Once both directions have ended, even a close with an error needs no action.
            #expect(machine.closed(first, withError: true, isWithinConnectTimeout: false) == .none)
            #expect(machine.closed(first.other, withError: false, isWithinConnectTimeout: false) == .none)
        }
    }

    @Test func error_on_one_side_resets_the_other() {
        for side in [TCPStreamStateMachine.Side.client, .backend] {
            var machine = self.open()
            machine.bytesForwarded()
            #expect(machine.closed(side, withError: true, isWithinConnectTimeout: true) == .reset(side.other))
            #expect(machine.phase == .finished)
            #expect(machine.closed(side.other, withError: true, isWithinConnectTimeout: true) == .none)
        }
    }

    @Test func close_after_the_peers_half_close_is_clean() {
        var machine = self.open()
        machine.bytesForwarded()
        #expect(machine.halfClosed(.backend, isWithinConnectTimeout: false) == .finish(.client))
        #expect(machine.closed(.client, withError: false, isWithinConnectTimeout: false) == .finish(.backend))
        #expect(machine.closed(.backend, withError: false, isWithinConnectTimeout: false) == .none)
    }

    @Test func close_after_half_close_lets_the_peer_linger() {
        var machine = self.open()
        machine.bytesForwarded()
        #expect(machine.halfClosed(.client, isWithinConnectTimeout: false) == .finish(.backend))
        #expect(machine.closed(.client, withError: true, isWithinConnectTimeout: false) == .linger(.backend))
    }

    @Test func early_client_half_close_is_propagated_on_connect() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        #expect(machine.halfClosed(.client, isWithinConnectTimeout: false) == .none)
        machine.connectStarted()
        #expect(machine.connected() == .finish(.backend))
        // The backend closes in response to the client's half-close, so there is no retry.
        #expect(machine.halfClosed(.backend, isWithinConnectTimeout: true) == .finish(.client))
    }

    @Test(arguments: [false, true]) func retries_follow_the_configured_conditions(onReset: Bool) {
        var rules = RetryRules()
        (rules.retriesOnConnectFailure, rules.retriesOnConnectionReset) = (!onReset, onReset)
        var machine = TCPStreamStateMachine()
        machine.connectStarted()
        #expect(machine.canRetry(under: rules) != onReset)
        _ = machine.connected()
        #expect(machine.canRetry(under: rules) == onReset)
        rules.maxAttempts = 1
        #expect(!machine.canRetry(under: rules))
    }

    @Test func connect_failures_are_retried_up_to_the_limit() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        for attempt in 1...RetryRules.defaultMaxAttempts {
            machine.connectStarted()
            #expect(machine.closed(.backend, withError: true, isWithinConnectTimeout: false) == .retry)
            #expect(machine.canRetry(under: RetryRules()) == (attempt < RetryRules.defaultMaxAttempts))
        }
    }

    @Test func immediate_backend_close_is_retried() {
        for isClosed in [false, true] {
            func end(_ machine: inout TCPStreamStateMachine, isEarly: Bool) -> TCPStreamStateMachine.Action {
                isClosed
                    ? machine.closed(.backend, withError: true, isWithinConnectTimeout: isEarly)
                    : machine.halfClosed(.backend, isWithinConnectTimeout: isEarly)
            }
            let expectedAction: TCPStreamStateMachine.Action = isClosed ? .reset(.client) : .finish(.client)
            var early = self.open()
            #expect(end(&early, isEarly: true) == .retry)
            #expect(early.phase == .pickingBackend)
            var late = self.open()
            #expect(end(&late, isEarly: false) == expectedAction)
            var touched = self.open()
            touched.bytesForwarded()
            #expect(end(&touched, isEarly: true) == expectedAction)
        }
    }

    @Test func client_close_cancels_the_connect() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        machine.connectStarted()
        #expect(machine.closed(.client, withError: false, isWithinConnectTimeout: false) == .reset(.backend))
        #expect(machine.phase == .finished)
    }

    @Test func events_are_ignored_after_an_abort() {
        var machine = self.open()
        machine.markFinished()
        #expect(machine.halfClosed(.client, isWithinConnectTimeout: false) == .none)
        #expect(machine.closed(.client, withError: true, isWithinConnectTimeout: false) == .none)
        #expect(machine.closed(.backend, withError: true, isWithinConnectTimeout: false) == .none)
    }
}
