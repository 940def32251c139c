import Testing

@testable import Proxy

@Suite struct UDPSessionProgressTests {
    @Test func each_datagram_gets_its_answers() {
        var course = UDPSessionProgress(responses: 2)
        course.clientSent(1, now: 0)
        #expect(course.missing == 2 && !course.isOver)
        course.backendSent(1)
        course.clientSent(1, now: 0)
        #expect(course.missing == 3)
        course.backendSent(3)
        #expect(course.isOver)
        // More responses than expected.
        course.backendSent(1)
        #expect(course.missing == 0)
    }

    @Test func without_a_number_only_silence_ends_it() {
        var course = UDPSessionProgress(responses: nil)
        course.clientSent(1, now: 0)
        course.backendSent(5)
        #expect(course.missing == nil && !course.isOver)
    }

    @Test func nothing_is_awaited_where_none_answers() {
        var course = UDPSessionProgress(responses: 0)
        course.clientSent(1, now: 0)
        #expect(course.isOver)
    }

    @Test func whoever_answers_an_answer_has_heard_it() {
        var course = UDPSessionProgress(responses: nil)
        course.clientSent(1, now: 0)
        course.clientSent(1, now: 0)
        #expect(!course.isProven)
        course.backendSent(1)
        #expect(!course.isProven)
        course.clientSent(1, now: 0)
        #expect(course.isProven)
    }

    @Test func a_backend_is_silent_when_the_client_has_waited_for_it() {
        var course = UDPSessionProgress(responses: nil)
        let second: UInt64 = 1_000_000_000
        #expect(!course.isBackendSilent(now: 100 * second))
        course.clientSent(1, now: 100 * second)
        course.clientSent(1, now: 102 * second)
        #expect(!course.isBackendSilent(now: 102 * second))
        #expect(course.isBackendSilent(now: 103 * second))
        // An idle client does not make the backend silent.
        course.backendSent(1)
        #expect(!course.isBackendSilent(now: 200 * second))
        course.clientSent(1, now: 200 * second)
        course.leftBackend()
        #expect(!course.isBackendSilent(now: 300 * second))
    }
}
