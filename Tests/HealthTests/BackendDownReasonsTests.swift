import Health
import Testing

@Suite struct BackendDownReasonsTests {
    @Test func reports_the_latest_failure_with_the_first_failures_time() {
        var causes = BackendDownReasons()
        causes.updateCheckFailure("status 500")
        #expect(causes.primaryCause == nil)
        causes.recordCheckFailure("status 503", now: .seconds(5))
        causes.updateCheckFailure("no answer in time")
        #expect(causes.primaryCause == .init(message: "no answer in time", since: .seconds(5)))
        causes.clearCheckFailure()
        #expect(causes.primaryCause == nil)
    }

    @Test func checks_come_before_an_ejection() {
        var causes = BackendDownReasons()
        causes.recordEjection("failures", now: .seconds(1))
        causes.recordCheckFailure("status 503", now: .seconds(2))
        #expect(causes.primaryCause?.message == "status 503")
        causes.clearCheckFailure()
        #expect(causes.primaryCause == .init(message: "failures", since: .seconds(1)))
        causes.clearEjection()
        #expect(causes.primaryCause == nil)
    }

    @Test func unresolved_host_takes_precedence() {
        var causes = BackendDownReasons()
        causes.recordCheckFailure("status 503", now: .seconds(1))
        causes.setHostUnresolved(true, now: .seconds(2))
        causes.setHostUnresolved(true, now: .seconds(3))
        #expect(causes.primaryCause == .init(message: "its host name has no address", since: .seconds(2)))
        causes.setHostUnresolved(false, now: .seconds(4))
        #expect(causes.primaryCause?.message == "status 503")
    }

    @Test func message_is_truncated() {
        var causes = BackendDownReasons()
        causes.recordCheckFailure(String(repeating: "x", count: 100_000), now: .zero)
        #expect(causes.primaryCause?.message.count == 200)
    }
}
