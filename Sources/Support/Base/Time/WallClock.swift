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
        self.format(seconds, as: "%a, %d %b %04Y %H:%M:%S GMT")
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

    private mutating func updateFormattedStrings(unixSeconds second: time_t) {
        self.formattedUnixSecond = second
        self.httpDate = Self.httpDate(unixSeconds: second)
        self.commonLogTimestamp = Self.format(second, as: "%d/%b/%04Y:%H:%M:%S +0000")
        self.rfc3339Timestamp = Self.format(second, as: "%04Y-%m-%dT%H:%M:%S")
    }

    /// Formats a time in UTC; the names are English, because Apus never sets a locale.
    private static func format(_ unixSeconds: time_t, as format: String) -> String {
        var (seconds, parts): (time_t, tm) = (unixSeconds, tm())
        gmtime_r(&seconds, &parts)
        var text: [UInt8] = Array(repeating: 0, count: 64)
        let count: Int = strftime(&text, text.count, format, &parts)
        return String(decoding: text[..<count], as: UTF8.self)
    }
}
