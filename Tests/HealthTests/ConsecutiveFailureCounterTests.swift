import Health
import Testing

@Suite struct ConsecutiveFailureCounterTests {
    @Test func is_reported_when_the_threshold_is_reached() {
        let streak = ConsecutiveFailureCounter()
        #expect((0..<3).map { _ in streak.recordFailureAndCheckThreshold(3) } == [false, false, true])
    }

    @Test func a_success_ends_it() {
        let streak = ConsecutiveFailureCounter()
        _ = streak.recordFailureAndCheckThreshold(3)
        _ = streak.recordFailureAndCheckThreshold(3)
        streak.recordSuccess()
        #expect(streak.count == 0)
        #expect((0..<3).map { _ in streak.recordFailureAndCheckThreshold(3) } == [false, false, true])
    }

    @Test func a_backend_that_goes_on_failing_is_reported_again() {
        let streak = ConsecutiveFailureCounter()
        let reports = (1...12).filter { _ in streak.recordFailureAndCheckThreshold(5) }
        #expect(reports == [5, 10])
    }

    @Test func a_success_is_taken_once_however_many_failures_come_before_and_after() {
        let streak = ConsecutiveFailureCounter()
        #expect(!streak.takeSucceededSinceLastCall())
        _ = streak.recordFailureAndCheckThreshold(3)
        #expect(!streak.takeSucceededSinceLastCall())
        streak.recordSuccess()
        _ = streak.recordFailureAndCheckThreshold(3)
        #expect(streak.takeSucceededSinceLastCall() && !streak.takeSucceededSinceLastCall() && streak.count == 1)
    }

    // MARK: Failures that a request may have caused

    /// Whether each failure, one per second, completed a streak of three.
    private func reports(_ streak: ConsecutiveFailureCounter, _ requests: [UInt64], window: Duration = .seconds(60))
        -> [Bool]
    {
        requests.enumerated().map { second, request in
            streak.recordFailure(
                requestHash: request,
                ignoringRepeatsWithin: window,
                threshold: 3,
                now: .seconds(second)
            )
        }
    }

    @Test func one_request_counts_once_however_often_it_fails() {
        let streak = ConsecutiveFailureCounter()
        #expect(!reports(streak, Array(repeating: 1, count: 50)).contains(true))
        #expect(streak.count == 1)
        #expect(reports(streak, [2, 1, 2, 3]) == [false, false, false, true])
    }

    @Test func it_counts_again_after_the_window() {
        #expect(
            reports(ConsecutiveFailureCounter(), [1, 1, 1, 1, 1], window: .seconds(2)) == [
                false, false, false, false, true,
            ]
        )
        #expect(reports(ConsecutiveFailureCounter(), [1, 1, 1], window: .zero) == [false, false, true])
    }

    @Test func it_counts_again_after_a_success() {
        let streak = ConsecutiveFailureCounter()
        #expect(reports(streak, [1, 2]) == [false, false])
        streak.recordSuccess()
        #expect(reports(streak, [1, 2, 3]) == [false, false, true])
    }

    @Test func broken_connections_complete_the_same_streak() {
        let streak = ConsecutiveFailureCounter()
        #expect(!streak.recordFailureAndCheckThreshold(3) && !streak.recordFailureAndCheckThreshold(3))
        #expect(reports(streak, [1]) == [true])
    }

    @Test func a_streak_that_goes_on_is_reported_again() {
        #expect(reports(ConsecutiveFailureCounter(), Array(1...7)) == [false, false, true, false, false, true, false])
    }

    @Test func one_loop_of_many_reports_it() async {
        let streak = ConsecutiveFailureCounter()
        let reports = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<4 {
                group.addTask { (0..<1000).count { _ in streak.recordFailureAndCheckThreshold(100) } }
            }
            return await group.reduce(0, +)
        }
        #expect(reports == 40)
        #expect(streak.count == 4000)
    }
}
