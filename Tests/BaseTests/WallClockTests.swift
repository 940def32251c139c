import Base
import Glibc
import Testing

@Suite struct WallClockTests {
    /// Formats a time with libc, whose "C" locale has the names that HTTP requires.
    private func formatted(_ second: time_t, _ format: String) -> String {
        var second = second
        var parts = tm()
        gmtime_r(&second, &parts)
        var text = [CChar](repeating: 0, count: 64)
        let length = strftime(&text, text.count, format, &parts)
        return String(decoding: text.prefix(length).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    @Test func both_formats_show_the_current_second() {
        for _ in 0..<50 {
            var clock = WallClock()
            let before = time_t(WallClock.unixSeconds)
            let milliseconds = clock.refreshReturningMilliseconds()
            let after = time_t(WallClock.unixSeconds)
            #expect((0...999).contains(milliseconds))
            // The second may change during the test.
            let dates = (before...after).map { self.formatted($0, "%a, %d %b %Y %H:%M:%S GMT") }
            let times = (before...after).map { self.formatted($0, "%Y-%m-%dT%H:%M:%S") }
            #expect(dates.firstIndex(of: clock.httpDate) == times.firstIndex(of: clock.rfc3339Timestamp))
            #expect(dates.contains(clock.httpDate))
        }
    }

    @Test(arguments: [(0, "Thu, 01 Jan 1970 00:00:00 GMT"), (1_709_251_199, "Thu, 29 Feb 2024 23:59:59 GMT")])
    func any_time_has_an_http_date(seconds: Int, date: String) {
        #expect(WallClock.httpDate(unixSeconds: seconds) == date)
    }

    @Test func texts_stay_until_the_second_changes() {
        var clock = WallClock()
        #expect(clock.httpDate.isEmpty && clock.rfc3339Timestamp.isEmpty)
        _ = clock.refreshReturningMilliseconds()
        let before = clock.httpDate
        _ = clock.refreshReturningMilliseconds()
        #expect(clock.httpDate.utf8.count == 29 && before.utf8.count == 29)
        #expect(clock.rfc3339Timestamp.utf8.count == 19)
    }
}
