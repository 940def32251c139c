import Health
import Testing

@Suite struct DownCausesTests {
    @Test func reports_the_latest_failure_with_the_first_failures_time() {
        var causes = DownCauses()
        causes.failedAgain("status 500")
        #expect(causes.first == nil)
        causes.wentDown("status 503", now: .seconds(5))
        causes.failedAgain("no answer in time")
        #expect(causes.first == .init(message: "no answer in time", since: .seconds(5)))
        causes.cameUp()
        #expect(causes.first == nil)
    }

    @Test func checks_come_before_an_ejection() {
        var causes = DownCauses()
        causes.ejected("failures", now: .seconds(1))
        causes.wentDown("status 503", now: .seconds(2))
        #expect(causes.first?.message == "status 503")
        causes.cameUp()
        #expect(causes.first == .init(message: "failures", since: .seconds(1)))
        causes.ejectionEnded()
        #expect(causes.first == nil)
    }

    @Test func unresolved_host_takes_precedence() {
        var causes = DownCauses()
        causes.wentDown("status 503", now: .seconds(1))
        causes.setUnresolved(true, now: .seconds(2))
        causes.setUnresolved(true, now: .seconds(3))
        #expect(causes.first == .init(message: "its host name has no address", since: .seconds(2)))
        causes.setUnresolved(false, now: .seconds(4))
        #expect(causes.first?.message == "status 503")
    }

    @Test func message_is_truncated() {
        var causes = DownCauses()
        causes.wentDown(String(repeating: "x", count: 100_000), now: .zero)
        #expect(causes.first?.message.count == 200)
    }
}
