import Testing

@testable import Proxy

@Suite struct TCPStreamStateMachineTests {
    /// Returns a stream with a connected backend.
    private func open() -> TCPStreamStateMachine {
        var machine = TCPStreamStateMachine()
        machine.arrived()
        machine.connecting()
        #expect(machine.connected() == .none)
        #expect(machine.phase == .open)
        return machine
    }

    @Test func each_side_ends_its_sending_on_its_own() {
        for first in [TCPStreamStateMachine.Side.client, .backend] {
            var machine = self.open()
            machine.passed()
            #expect(machine.ended(first, isEarly: true) == .finish(first.other))
            #expect(machine.ended(first, isEarly: true) == .none)
            #expect(machine.ended(first.other, isEarly: true) == .finish(first))
            // Once both directions have ended, even a close with an error needs no action.
            #expect(machine.closed(first, isBroken: true, isEarly: false) == .none)
            #expect(machine.closed(first.other, isBroken: false, isEarly: false) == .none)
        }
    }

    @Test func a_break_is_passed_on() {
        for side in [TCPStreamStateMachine.Side.client, .backend] {
            var machine = self.open()
            machine.passed()
            #expect(machine.closed(side, isBroken: true, isEarly: true) == .reset(side.other))
            #expect(machine.phase == .over)
            #expect(machine.closed(side.other, isBroken: true, isEarly: true) == .none)
        }
    }

    @Test func a_connection_that_ends_behind_its_finish_has_ended_in_order() {
        var machine = self.open()
        machine.passed()
        #expect(machine.ended(.backend, isEarly: false) == .finish(.client))
        #expect(machine.closed(.client, isBroken: false, isEarly: false) == .finish(.backend))
        #expect(machine.closed(.backend, isBroken: false, isEarly: false) == .none)
    }

    @Test func whoever_has_said_all_and_goes_leaves_the_other_to_read_it() {
        var machine = self.open()
        machine.passed()
        #expect(machine.ended(.client, isEarly: false) == .finish(.backend))
        #expect(machine.closed(.client, isBroken: true, isEarly: false) == .linger(.backend))
    }

    @Test func a_client_that_has_ended_before_its_backend_is_there_is_told_to_it() {
        var machine = TCPStreamStateMachine()
        machine.arrived()
        #expect(machine.ended(.client, isEarly: false) == .none)
        machine.connecting()
        #expect(machine.connected() == .finish(.backend))
        // The backend closes in response to the client's half-close, so there is no retry.
        #expect(machine.ended(.backend, isEarly: true) == .finish(.client))
    }

    @Test func a_backend_that_is_not_reached_gives_way_to_others_a_few_times() {
        var machine = TCPStreamStateMachine()
        machine.arrived()
        for attempt in 1...TCPStreamStateMachine.attemptsMax {
            machine.connecting()
            #expect(machine.closed(.backend, isBroken: true, isEarly: false) == .retry)
            #expect(machine.mayTryAgain == (attempt < TCPStreamStateMachine.attemptsMax))
        }
    }

    @Test func a_backend_that_ends_at_once_and_says_nothing_gives_way_too() {
        for isClosed in [false, true] {
            func end(_ machine: inout TCPStreamStateMachine, isEarly: Bool) -> TCPStreamStateMachine.Action {
                isClosed
                    ? machine.closed(.backend, isBroken: true, isEarly: isEarly)
                    : machine.ended(.backend, isEarly: isEarly)
            }
            let given: TCPStreamStateMachine.Action = isClosed ? .reset(.client) : .finish(.client)
            var early = self.open()
            #expect(end(&early, isEarly: true) == .retry)
            #expect(early.phase == .seeking)
            var late = self.open()
            #expect(end(&late, isEarly: false) == given)
            var touched = self.open()
            touched.passed()
            #expect(end(&touched, isEarly: true) == given)
        }
    }

    @Test func a_client_that_goes_before_it_is_served_ends_the_attempt() {
        var machine = TCPStreamStateMachine()
        machine.arrived()
        machine.connecting()
        #expect(machine.closed(.client, isBroken: false, isEarly: false) == .reset(.backend))
        #expect(machine.phase == .over)
    }

    @Test func nothing_follows_the_nodes_own_end() {
        var machine = self.open()
        machine.abandoned()
        #expect(machine.ended(.client, isEarly: false) == .none)
        #expect(machine.closed(.client, isBroken: true, isEarly: false) == .none)
        #expect(machine.closed(.backend, isBroken: true, isEarly: false) == .none)
    }
}
