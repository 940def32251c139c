import Testing

@testable import Proxy

@Suite struct UpstreamHTTP2StateMachineTests {
    @Test func exchangesShareAConnectionUpToItsLimit() {
        var machine = UpstreamHTTP2StateMachine(most: 3)
        #expect(machine.hasRoom)
        machine.streamBegan()
        machine.opened()
        machine.streamBegan()
        machine.limited(to: 2)
        #expect(!machine.hasRoom)
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.hasRoom && machine.isUsed)
        // A backend that allows more changes nothing.
        machine.limited(to: 100)
        machine.streamBegan()
        machine.streamBegan()
        #expect(!machine.hasRoom)
    }

    @Test func anIdleConnectionIsKeptWhereItMayBe() {
        var machine = UpstreamHTTP2StateMachine(most: 3)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: true) == .keep)
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: false) == .close)
        #expect(!machine.hasRoom)
    }

    @Test func aConnectionThatLeavesFinishesWhatItHas() {
        var machine = UpstreamHTTP2StateMachine(most: 3)
        machine.opened()
        machine.streamBegan()
        machine.streamBegan()
        #expect(machine.leave() == .none)
        #expect(!machine.hasRoom)
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.streamEnded(keepsIdle: true) == .close)
        #expect(machine.leave() == .none)
    }

    @Test func aBrokenConnectionAsksForNothingMore() {
        var machine = UpstreamHTTP2StateMachine(most: 3)
        machine.streamBegan()
        machine.closed()
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.state == .closed && !machine.hasRoom)
        machine.opened()
        #expect(machine.state == .closed)
    }

    @Test func aConnectionHasSoManyStreamsInAll() {
        var machine = UpstreamHTTP2StateMachine(most: 3, streamsLeft: 2)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: true) == .keep)
        machine.streamBegan()
        #expect(!machine.hasRoom)
        #expect(machine.streamEnded(keepsIdle: true) == .close)
    }

    @Test func untilTheBackendSaysMoreItsLastLimitHolds() {
        func room(most: Int, lastLimit: Int? = nil) -> Int {
            var machine = UpstreamHTTP2StateMachine(most: most, lastLimit: lastLimit)
            while machine.hasRoom { machine.streamBegan() }
            return machine.streams
        }
        #expect(room(most: 50) == 50)
        #expect(room(most: 50, lastLimit: 2) == 2)
        // The library has its own initial limit.
        #expect(room(most: 200) == 100)
        #expect(room(most: 200, lastLimit: 150) == 100)
    }
}
