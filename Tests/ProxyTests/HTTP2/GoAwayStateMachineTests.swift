import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct GoAwayStateMachineTests {
    @Test func streamsSuspendTheIdleTimer() {
        var machine = GoAwayStateMachine()
        #expect(machine.streamBegan() == .cancelIdleTimer)
        #expect(machine.streamBegan() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.streamEnded() == .awaitRequest)
    }

    @Test func anIdleConnectionEnds() {
        var machine = GoAwayStateMachine()
        #expect(machine.deadlinePassed() == .end)
        #expect(machine.deadlinePassed() == .close)
    }

    @Test func drainSendsTwoGoAwayFrames() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.drain() == .sendGoAway)
        #expect(machine.drain() == .none)
        // This request was in transit when the GOAWAY was sent.
        #expect(machine.streamBegan() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.deadlinePassed() == .sendFinalGoAway)
        #expect(machine.streamEnded() == .end)
        #expect(machine.deadlinePassed() == .close)
    }

    @Test func idleDrainWaitsForRequestsInTransit() {
        var machine = GoAwayStateMachine()
        #expect(machine.drain() == .sendGoAway)
        #expect(machine.deadlinePassed() == .end)
    }

    @Test func finalGoAwayLetsOpenStreamsFinish() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.refuseNewStreams() == .sendFinalGoAway)
        #expect(machine.refuseNewStreams() == .none)
        #expect(machine.streamEnded() == .end)
    }

    @Test func halfClosedClientStillGetsResponses() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.inputClosed() == .sendFinalGoAway)
        #expect(machine.streamEnded() == .end)
        #expect(machine.inputClosed() == .close)
        var idle = GoAwayStateMachine()
        #expect(idle.inputClosed() == .close)
    }

    @Test func failureEndsTheConnectionOnce() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.connectionFailed() == .end)
        #expect(machine.connectionFailed() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.deadlinePassed() == .close)
    }
}
