import NIOCore

/// The monotonic clock of an event loop: the system's, or one that only moves when it is set.
package final class LoopClock {
    /// The time of a clock that is set by hand; nil for the system's.
    var shown: UInt64?

    /// The system's clock, or one that is set to this time.
    package init(showing nanoseconds: UInt64? = nil) { self.shown = nanoseconds }

    /// Nanoseconds since an arbitrary origin.
    package var now: UInt64 { self.shown ?? NIODeadline.now().uptimeNanoseconds }

    /// Sets a clock that does not run by itself.
    func move(to nanoseconds: UInt64) { self.shown = nanoseconds }
}
