import Glibc

/// Caches the current time as HTTP date and log timestamp strings, reformatting at most once a second.
package struct WallClock {
    private var second: time_t = -1
    /// The HTTP date format: `Mon, 23 Nov 2026 06:00:00 GMT` (RFC 9110 section 5.6.7).
    package private(set) var httpDate = ""
    /// The RFC 3339 format, to the second: `2026-11-23T06:00:00`.
    package private(set) var timestamp = ""
    /// The Common Log Format: `23/Nov/2026:06:00:00 +0000`.
    package private(set) var commonLogTimestamp = ""

    /// The strings are empty until ``update()`` is called.
    package init() {}

    /// A clock set to the current time.
    package static var now: Self {
        var clock = Self()
        _ = clock.update()
        return clock
    }

    /// Formats Unix seconds as an HTTP date.
    package static func httpDate(_ seconds: Int) -> String {
        var clock = Self()
        clock.format(seconds)
        return clock.httpDate
    }

    /// Refreshes the strings and returns the milliseconds within the current second, 0 to 999.
    package mutating func update() -> Int {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        if now.tv_sec != self.second { self.format(now.tv_sec) }
        return now.tv_nsec / 1_000_000
    }

    /// Milliseconds since 1970.
    package static var milliseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return UInt64(max(0, now.tv_sec)) * 1_000 + UInt64(now.tv_nsec / 1_000_000)
    }

    /// Nanoseconds since 1970.
    package static var nanoseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return UInt64(max(0, now.tv_sec)) * 1_000_000_000 + UInt64(now.tv_nsec)
    }

    /// Seconds since 1970, clamped to 32 bits.
    package static var seconds: UInt32 { UInt32(clamping: Self.milliseconds / 1_000) }

    private static let weekdayNames = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]
    private static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]

    private mutating func format(_ second: time_t) {
        self.second = second
        var seconds = second
        var parts = tm()
        gmtime_r(&seconds, &parts)
        func digits(_ value: CInt, _ width: Int = 2) -> String {
            let text = String(value)
            return String(repeating: "0", count: max(0, width - text.count)) + text
        }
        let clock = "\(digits(parts.tm_hour)):\(digits(parts.tm_min)):\(digits(parts.tm_sec))"
        let day = digits(parts.tm_mday)
        let year = digits(parts.tm_year + 1_900, 4)
        let weekday = Self.weekdayNames[Int(parts.tm_wday)]
        let month = Self.months[Int(parts.tm_mon)]
        self.httpDate = "\(weekday), \(day) \(month) \(year) \(clock) GMT"
        self.commonLogTimestamp = "\(day)/\(month)/\(year):\(clock) +0000"
        self.timestamp = "\(year)-\(digits(parts.tm_mon + 1))-\(day)T\(clock)"
    }
}
