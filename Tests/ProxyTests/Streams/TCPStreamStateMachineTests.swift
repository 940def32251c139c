import Testing

@testable import Proxy

@Suite struct TCPStreamStateMachineTests {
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
            #expect(machine.halfClosed(first, isEarly: true) == .finish(first.other))
            #expect(machine.halfClosed(first, isEarly: true) == .none)
            #expect(machine.halfClosed(first.other, isEarly: true) == .finish(first))
            // Once both directions have ended, even a close with an error needs no action.
            #expect(machine.closed(first, isBroken: true, isEarly: false) == .none)
            #expect(machine.closed(first.other, isBroken: false, isEarly: false) == .none)
        }
    }

    @Test func error_on_one_side_resets_the_other() {
        for side in [TCPStreamStateMachine.Side.client, .backend] {
            var machine = self.open()
            machine.bytesForwarded()
            #expect(machine.closed(side, isBroken: true, isEarly: true) == .reset(side.other))
            #expect(machine.phase == .finished)
            #expect(machine.closed(side.other, isBroken: true, isEarly: true) == .none)
        }
    }

    @Test func close_after_the_peers_half_close_is_clean() {
        var machine = self.open()
        machine.bytesForwarded()
        #expect(machine.halfClosed(.backend, isEarly: false) == .finish(.client))
        #expect(machine.closed(.client, isBroken: false, isEarly: false) == .finish(.backend))
        #expect(machine.closed(.backend, isBroken: false, isEarly: false) == .none)
    }

    @Test func close_after_half_close_lets_the_peer_linger() {
        var machine = self.open()
        machine.bytesForwarded()
        #expect(machine.halfClosed(.client, isEarly: false) == .finish(.backend))
        #expect(machine.closed(.client, isBroken: true, isEarly: false) == .linger(.backend))
    }

    @Test func early_client_half_close_is_propagated_on_connect() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        #expect(machine.halfClosed(.client, isEarly: false) == .none)
        machine.connectStarted()
        #expect(machine.connected() == .finish(.backend))
        // The backend closes in response to the client's half-close, so there is no retry.
        #expect(machine.halfClosed(.backend, isEarly: true) == .finish(.client))
    }

    @Test func connect_failures_are_retried_up_to_the_limit() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        for attempt in 1...TCPStreamStateMachine.maxAttempts {
            machine.connectStarted()
            #expect(machine.closed(.backend, isBroken: true, isEarly: false) == .retry)
            #expect(machine.canTryAnotherBackend == (attempt < TCPStreamStateMachine.maxAttempts))
        }
    }

    @Test func immediate_backend_close_is_retried() {
        for isClosed in [false, true] {
            func end(_ machine: inout TCPStreamStateMachine, isEarly: Bool) -> TCPStreamStateMachine.Action {
                isClosed
                    ? machine.closed(.backend, isBroken: true, isEarly: isEarly)
                    : machine.halfClosed(.backend, isEarly: isEarly)
            }
            let given: TCPStreamStateMachine.Action = isClosed ? .reset(.client) : .finish(.client)
            var early = self.open()
            #expect(end(&early, isEarly: true) == .retry)
            #expect(early.phase == .pickingBackend)
            var late = self.open()
            #expect(end(&late, isEarly: false) == given)
            var touched = self.open()
            touched.bytesForwarded()
            #expect(end(&touched, isEarly: true) == given)
        }
    }

    @Test func client_close_cancels_the_connect() {
        var machine = TCPStreamStateMachine()
        machine.preambleCompleted()
        machine.connectStarted()
        #expect(machine.closed(.client, isBroken: false, isEarly: false) == .reset(.backend))
        #expect(machine.phase == .finished)
    }

    @Test func events_are_ignored_after_an_abort() {
        var machine = self.open()
        machine.abandoned()
        #expect(machine.halfClosed(.client, isEarly: false) == .none)
        #expect(machine.closed(.client, isBroken: true, isEarly: false) == .none)
        #expect(machine.closed(.backend, isBroken: true, isEarly: false) == .none)
    }
}
