import Glibc

/// A monotonic clock that keeps running while the host is suspended.
package enum BootClock {
    package static var now: Duration {
        var time: timespec = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return .nanoseconds(time.tv_sec * 1_000_000_000 + time.tv_nsec)
    }
}
