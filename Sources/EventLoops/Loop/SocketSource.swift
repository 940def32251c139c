import CLinux

/// An object with a socket that a ``SocketLoop`` watches.
///
/// A base class, like its own base ``TimedObject``, so that each event costs only one virtual call.
open class SocketSource: TimedObject {
    /// Whether the loop has scheduled the source to resume.
    final var isResumeScheduled = false

    /// Called on the loop's thread when the socket has events or the source is resumed.
    ///
    /// `events` is empty on a resume. `now` is in monotonic nanoseconds.
    open func becameReady(_ events: SocketEvents, now: UInt64) {}

    /// The event loop is ending; no further events follow.
    open func loopEnded() {}

    /// Called after the iteration in which the source was passed to ``SocketLoop/retainUntilIterationEnds(_:)``.
    open func iterationEnded() {}
}

/// The kernel's events for a socket (epoll_ctl(2)).
public struct SocketEvents: OptionSet, Sendable {
    /// The epoll event mask.
    public let rawValue: UInt32

    /// Creates a set from an epoll event mask.
    public init(rawValue: UInt32) { self.rawValue = rawValue }

    /// There are bytes, datagrams or connections to read or accept.
    static let readable = SocketEvents(rawValue: CLINUX_READABLE)
    /// TCP urgent data has arrived, at which a read stops even if more bytes follow.
    static let urgent = SocketEvents(rawValue: CLINUX_URGENT)
    /// The kernel's buffer has free space for writing.
    static let writable = SocketEvents(rawValue: CLINUX_WRITABLE)
    /// The other end has finished sending; what it sent can still be read.
    static let readClosed = SocketEvents(rawValue: CLINUX_FINISHED)
    /// Both directions are closed.
    static let hangup = SocketEvents(rawValue: CLINUX_OVER)
    package static let failed = SocketEvents(rawValue: CLINUX_FAILED)
}
