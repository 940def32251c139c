import Glibc

/// Caches the current time as HTTP date and log timestamp strings, reformatting at most once a second.
package struct WallClock {
    private var formattedUnixSecond: time_t = -1
    /// The HTTP date format: `Mon, 23 Nov 2026 06:00:00 GMT` (RFC 9110 section 5.6.7).
    package private(set) var httpDate = ""
    /// The RFC 3339 format, to the second: `2026-11-23T06:00:00`.
    package private(set) var rfc3339Timestamp = ""
    /// The Common Log Format: `23/Nov/2026:06:00:00 +0000`.
    package private(set) var commonLogTimestamp = ""

    /// Creates a clock whose formatted dates are empty until ``refreshReturningMilliseconds()`` is called.
    package init() {}

    /// A clock set to the current time.
    package static var now: Self {
        var clock = Self()
        _ = clock.refreshReturningMilliseconds()
        return clock
    }

    /// Formats a time in Unix seconds as an HTTP date.
    package static func httpDate(unixSeconds seconds: Int) -> String {
        var clock = Self()
        clock.updateFormattedStrings(unixSeconds: seconds)
        return clock.httpDate
    }

    /// Refreshes the cached date strings and returns the milliseconds within the current second, 0 to 999.
    package mutating func refreshReturningMilliseconds() -> Int {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        if now.tv_sec != self.formattedUnixSecond { self.updateFormattedStrings(unixSeconds: now.tv_sec) }
        return now.tv_nsec / 1_000_000
    }

    /// The current Unix time in milliseconds.
    package static var unixMilliseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return UInt64(max(0, now.tv_sec)) * 1_000 + UInt64(now.tv_nsec / 1_000_000)
    }

    /// Nanoseconds since 1970.
    package static var unixNanoseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return UInt64(max(0, now.tv_sec)) * 1_000_000_000 + UInt64(now.tv_nsec)
    }

    /// Seconds since 1970, clamped to 32 bits.
    package static var unixSeconds: UInt32 { UInt32(clamping: Self.unixMilliseconds / 1_000) }

    private static let weekdayNames = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]
    private static let monthNames = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ]

    private mutating func updateFormattedStrings(unixSeconds second: time_t) {
        self.formattedUnixSecond = second
        var seconds = second
        var parts = tm()
        gmtime_r(&seconds, &parts)
        func zeroPadded(_ value: CInt, _ width: Int = 2) -> String {
            let text = String(value)
            return String(repeating: "0", count: max(0, width - text.count)) + text
        }
        let clock = "\(zeroPadded(parts.tm_hour)):\(zeroPadded(parts.tm_min)):\(zeroPadded(parts.tm_sec))"
        let day = zeroPadded(parts.tm_mday)
        let year = zeroPadded(parts.tm_year + 1_900, 4)
        let weekday = Self.weekdayNames[Int(parts.tm_wday)]
        let month = Self.monthNames[Int(parts.tm_mon)]
        self.httpDate = "\(weekday), \(day) \(month) \(year) \(clock) GMT"
        self.commonLogTimestamp = "\(day)/\(month)/\(year):\(clock) +0000"
        self.rfc3339Timestamp = "\(year)-\(zeroPadded(parts.tm_mon + 1))-\(day)T\(clock)"
    }
}
