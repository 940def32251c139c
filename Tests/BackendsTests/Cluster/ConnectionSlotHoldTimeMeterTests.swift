import Balancing
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct ConnectionSlotHoldTimeMeterTests {
    @Test(arguments: [(10, false, 0, 1_000), (2, false, 0, 0), (10, true, 0, 0), (10, false, 1, 200_000)])
    func only_many_short_successes_give_a_short_hold_time(requests: Int, areFailures: Bool, running: Int, mean: Int) {
        var holdTime = ConnectionSlotHoldTimeMeter()
        let load = BackendLoad()
        holdTime.sample([load], now: 1_000_000)
        for _ in 0..<requests + running { load.incrementInFlight() }
        for _ in 0..<requests { load.recordCompletion(nanoseconds: 1_000_000, isFailure: areFailures) }
        holdTime.sample([load], now: 3_000_000)
        #expect(holdTime.meanHoldTime == mean)
    }
}
