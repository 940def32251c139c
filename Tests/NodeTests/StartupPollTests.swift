import Testing

@testable import Node

@Suite struct StartupPollTests {
    @Test("a long wait needs few checks, and no wait ends much later than its condition")
    func backsOff() {
        var (waited, checks) = (Duration.zero, 0)
        while waited < .seconds(10) {
            let interval = StartupPoll.interval(after: waited)
            #expect(interval <= .milliseconds(100) && interval <= .milliseconds(5) + waited / 20)
            (waited, checks) = (waited + interval, checks + 1)
        }
        #expect(checks < 200)
    }
}
