import Testing

@testable import Proxy

@Suite struct GoAwayStateMachineTests {
    @Test func requestsStopTheWaitForOne() {
        var machine = GoAwayStateMachine()
        #expect(machine.streamBegan() == .stopWaiting)
        #expect(machine.streamBegan() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.streamEnded() == .awaitRequest)
    }

    @Test func anIdleConnectionEnds() {
        var machine = GoAwayStateMachine()
        #expect(machine.deadlinePassed() == .end)
        #expect(machine.deadlinePassed() == .close)
    }

    @Test func aDrainSaysTwiceThatItEnds() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.drain() == .announceEnd)
        #expect(machine.drain() == .none)
        // This request was in transit when the GOAWAY was sent.
        #expect(machine.streamBegan() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.deadlinePassed() == .refuse)
        #expect(machine.streamEnded() == .end)
        #expect(machine.deadlinePassed() == .close)
    }

    @Test func aDrainWithoutRequestsWaitsForThoseOnTheirWay() {
        var machine = GoAwayStateMachine()
        #expect(machine.drain() == .announceEnd)
        #expect(machine.deadlinePassed() == .end)
    }

    @Test func refusingLetsFinishWhatIsThere() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.refuse() == .refuse)
        #expect(machine.refuse() == .none)
        #expect(machine.streamEnded() == .end)
    }

    @Test func aClientThatEndsIsStillAnswered() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.inputClosed() == .none)
        #expect(machine.streamEnded() == .end)
        #expect(machine.inputClosed() == .close)
        var idle = GoAwayStateMachine()
        #expect(idle.inputClosed() == .close)
    }

    @Test func aFailureEndsItOnce() {
        var machine = GoAwayStateMachine()
        _ = machine.streamBegan()
        #expect(machine.failed() == .end)
        #expect(machine.failed() == .none)
        #expect(machine.streamEnded() == .none)
        #expect(machine.deadlinePassed() == .close)
    }
}
