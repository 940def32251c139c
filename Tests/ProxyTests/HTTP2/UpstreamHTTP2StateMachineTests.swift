import Testing

@testable import Proxy

@Suite struct UpstreamHTTP2StateMachineTests {
    @Test func exchangesShareAConnectionUpToItsLimit() {
        var machine = UpstreamHTTP2StateMachine(maxStreams: 3)
        #expect(machine.hasCapacity)
        machine.streamBegan()
        machine.opened()
        machine.streamBegan()
        machine.setStreamLimit(to: 2)
        #expect(!machine.hasCapacity)
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.hasCapacity && machine.hasCompletedStream)
        // A backend that allows more changes nothing.
        machine.setStreamLimit(to: 100)
        machine.streamBegan()
        machine.streamBegan()
        #expect(!machine.hasCapacity)
    }

    @Test func idleConnectionIsKeptIfAllowed() {
        var machine = UpstreamHTTP2StateMachine(maxStreams: 3)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: true) == .keep)
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: false) == .close)
        #expect(!machine.hasCapacity)
    }

    @Test func drainingConnectionFinishesItsStreams() {
        var machine = UpstreamHTTP2StateMachine(maxStreams: 3)
        machine.opened()
        machine.streamBegan()
        machine.streamBegan()
        #expect(machine.drain() == .none)
        #expect(!machine.hasCapacity)
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.streamEnded(keepsIdle: true) == .close)
        #expect(machine.drain() == .none)
    }

    @Test func closedConnectionNeedsNoFurtherAction() {
        var machine = UpstreamHTTP2StateMachine(maxStreams: 3)
        machine.streamBegan()
        machine.closed()
        #expect(machine.streamEnded(keepsIdle: true) == .none)
        #expect(machine.state == .closed && !machine.hasCapacity)
        machine.opened()
        #expect(machine.state == .closed)
    }

    @Test func connectionClosesWhenStreamIDsRunOut() {
        var machine = UpstreamHTTP2StateMachine(maxStreams: 3, remainingStreamIDs: 2)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepsIdle: true) == .keep)
        machine.streamBegan()
        #expect(!machine.hasCapacity)
        #expect(machine.streamEnded(keepsIdle: true) == .close)
    }

    @Test func lastKnownLimitAppliesUntilSettingsArrive() {
        func room(most: Int, lastLimit: Int? = nil) -> Int {
            var machine = UpstreamHTTP2StateMachine(maxStreams: most, lastLimit: lastLimit)
            while machine.hasCapacity { machine.streamBegan() }
            return machine.streamCount
        }
        #expect(room(most: 50) == 50)
        #expect(room(most: 50, lastLimit: 2) == 2)
        // The library has its own initial limit.
        #expect(room(most: 200) == 100)
        #expect(room(most: 200, lastLimit: 150) == 100)
    }
}
