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

    @Test func a_low_request_rate_gives_only_a_smoothed_hold_time() {
        var holdTime = ConnectionSlotHoldTimeMeter()
        let load = BackendLoad()
        for second in 1...9 {
            load.incrementInFlight()
            load.recordCompletion(nanoseconds: 1_000_000, isFailure: false)
            holdTime.sample([load], now: second * 1_000_000)
        }
        #expect(holdTime.meanHoldTime == 0 && abs(holdTime.smoothedHoldTime - 1_000) <= 1)
        for second in 10...20 { holdTime.sample([load], now: second * 1_000_000) }
        #expect(holdTime.smoothedHoldTime == 0)
    }
}
