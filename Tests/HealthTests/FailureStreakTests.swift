import Health
import Testing

@Suite struct FailureStreakTests {
    @Test func is_reported_when_the_threshold_is_reached() {
        let streak = FailureStreak()
        #expect((0..<3).map { _ in streak.recordFailure(threshold: 3) } == [false, false, true])
    }

    @Test func a_success_ends_it() {
        let streak = FailureStreak()
        _ = streak.recordFailure(threshold: 3)
        _ = streak.recordFailure(threshold: 3)
        streak.recordSuccess()
        #expect(streak.count == 0)
        #expect((0..<3).map { _ in streak.recordFailure(threshold: 3) } == [false, false, true])
    }

    @Test func a_backend_that_goes_on_failing_is_reported_again() {
        let streak = FailureStreak()
        let reports = (1...12).filter { _ in streak.recordFailure(threshold: 5) }
        #expect(reports == [5, 10])
    }

    @Test func a_success_is_taken_once_however_many_failures_come_before_and_after() {
        let streak = FailureStreak()
        #expect(!streak.takeSuccess())
        _ = streak.recordFailure(threshold: 3)
        #expect(!streak.takeSuccess())
        streak.recordSuccess()
        _ = streak.recordFailure(threshold: 3)
        #expect(streak.takeSuccess() && !streak.takeSuccess() && streak.count == 1)
    }

    // MARK: Failures that a request may have caused

    /// Whether each failure, one per second, completed a streak of three.
    private func reports(_ streak: FailureStreak, _ requests: [UInt64], window: Duration = .seconds(60)) -> [Bool] {
        requests.enumerated().map { second, request in
            streak.recordFailure(of: request, window: window, threshold: 3, now: .seconds(second))
        }
    }

    @Test func one_request_counts_once_however_often_it_fails() {
        let streak = FailureStreak()
        #expect(!reports(streak, Array(repeating: 1, count: 50)).contains(true))
        #expect(streak.count == 1)
        #expect(reports(streak, [2, 1, 2, 3]) == [false, false, false, true])
    }

    @Test func it_counts_again_after_the_window() {
        #expect(reports(FailureStreak(), [1, 1, 1, 1, 1], window: .seconds(2)) == [false, false, false, false, true])
        #expect(reports(FailureStreak(), [1, 1, 1], window: .zero) == [false, false, true])
    }

    @Test func it_counts_again_after_a_success() {
        let streak = FailureStreak()
        #expect(reports(streak, [1, 2]) == [false, false])
        streak.recordSuccess()
        #expect(reports(streak, [1, 2, 3]) == [false, false, true])
    }

    @Test func broken_connections_complete_the_same_streak() {
        let streak = FailureStreak()
        #expect(!streak.recordFailure(threshold: 3) && !streak.recordFailure(threshold: 3))
        #expect(reports(streak, [1]) == [true])
    }

    @Test func a_streak_that_goes_on_is_reported_again() {
        #expect(reports(FailureStreak(), Array(1...7)) == [false, false, true, false, false, true, false])
    }

    @Test func one_loop_of_many_reports_it() async {
        let streak = FailureStreak()
        let reports = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<4 {
                group.addTask { (0..<1000).count { _ in streak.recordFailure(threshold: 100) } }
            }
            return await group.reduce(0, +)
        }
        #expect(reports == 40)
        #expect(streak.count == 4000)
    }
}
