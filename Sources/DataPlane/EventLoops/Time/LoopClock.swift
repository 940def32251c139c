import NIOCore

/// An event loop's monotonic clock: the system clock or a manual one.
package final class LoopClock {
    /// The time of a manually advanced clock in nanoseconds, or nil for the system clock.
    var manualTime: UInt64?

    /// Creates a manual clock at the given time, or the system clock for nil.
    package init(manualTime nanoseconds: UInt64? = nil) { self.manualTime = nanoseconds }

    /// Nanoseconds since an arbitrary origin.
    package var now: UInt64 { self.manualTime ?? NIODeadline.now().uptimeNanoseconds }

    /// Sets the time of a manual clock.
    func setManualTime(nanoseconds: UInt64) { self.manualTime = nanoseconds }
}
