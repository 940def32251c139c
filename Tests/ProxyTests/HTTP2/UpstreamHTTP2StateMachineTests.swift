import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct UpstreamHTTP2StateMachineTests {
    @Test func exchangesShareAConnectionUpToItsLimit() {
        var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: 3)
        #expect(machine.canOpenAnotherStream)
        machine.streamBegan()
        machine.opened()
        machine.streamBegan()
        machine.setStreamLimit(to: 2)
        #expect(!machine.canOpenAnotherStream)
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .none)
        #expect(machine.canOpenAnotherStream && machine.hasCompletedStream)
        // A backend that allows more changes nothing.
        machine.setStreamLimit(to: 100)
        machine.streamBegan()
        machine.streamBegan()
        #expect(!machine.canOpenAnotherStream)
    }

    @Test func idleConnectionIsKeptIfAllowed() {
        var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: 3)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .keep)
        machine.streamBegan()
        #expect(machine.streamEnded(keepOpenIfIdle: false) == .close)
        #expect(!machine.canOpenAnotherStream)
    }

    @Test func drainingConnectionFinishesItsStreams() {
        var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: 3)
        machine.opened()
        machine.streamBegan()
        machine.streamBegan()
        #expect(machine.drain() == .none)
        #expect(!machine.canOpenAnotherStream)
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .none)
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .close)
        #expect(machine.drain() == .none)
    }

    @Test func closedConnectionNeedsNoFurtherAction() {
        var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: 3)
        machine.streamBegan()
        machine.closed()
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .none)
        #expect(machine.state == .closed && !machine.canOpenAnotherStream)
        machine.opened()
        #expect(machine.state == .closed)
    }

    @Test func connectionClosesWhenStreamIDsRunOut() {
        var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: 3, remainingStreamIDs: 2)
        machine.opened()
        machine.streamBegan()
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .keep)
        machine.streamBegan()
        #expect(!machine.canOpenAnotherStream)
        #expect(machine.streamEnded(keepOpenIfIdle: true) == .close)
    }

    @Test func lastKnownLimitAppliesUntilSettingsArrive() {
        func streamCapacity(most: Int, lastLimit: Int? = nil) -> Int {
            var machine = UpstreamHTTP2StateMachine(configuredMaxStreams: most, lastAdvertisedLimit: lastLimit)
            while machine.canOpenAnotherStream { machine.streamBegan() }
            return machine.streamCount
        }
        #expect(streamCapacity(most: 50) == 50)
        #expect(streamCapacity(most: 50, lastLimit: 2) == 2)
        // The library has its own initial limit.
        #expect(streamCapacity(most: 200) == 100)
        #expect(streamCapacity(most: 200, lastLimit: 150) == 100)
    }
}
