import Base
import Testing

@Suite struct LogThrottleTests {
    @Test func an_ongoing_problem_is_logged_once_per_interval() {
        var throttle = LogThrottle<String>()
        #expect(throttle.allow(ongoing: ["a"], at: .seconds(0)) == ["a"])
        #expect(throttle.allow(ongoing: ["a", "b"], at: .seconds(30)) == ["b"])
        #expect(throttle.allow(ongoing: ["a", "b"], at: .seconds(60)) == ["a"])
        #expect(throttle.allow(ongoing: [], at: .seconds(61)) == [])
        #expect(throttle.allow(ongoing: ["a"], at: .seconds(62)) == ["a"])
        // The clock was set back.
        #expect(throttle.allow(ongoing: ["a"], at: .seconds(10)) == ["a"])
    }

    @Test func keys_beyond_the_limit_wait_until_others_expire() {
        var throttle = LogThrottle<Int>(maxKeys: 2)
        let allowed = [(1, 0), (2, 30), (3, 31), (1, 59), (3, 60), (2, 61)].map { throttle.allow($0, at: .seconds($1)) }
        #expect(allowed == [true, true, false, false, true, false])
    }
}
