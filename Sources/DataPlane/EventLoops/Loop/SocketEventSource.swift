import CLinux

/// The handler of a socket that an ``EpollEventLoop`` watches.
///
/// It is a base class rather than a protocol, so that each event costs only one virtual call.
open class SocketEventSource: TimerWheelEntry {
    /// Whether the event loop will call ``becameReady(_:now:)`` again without waiting for a socket event.
    final var isResumeScheduled = false

    /// Called on the event loop when the socket has epoll events, or to continue work that this handler deferred.
    ///
    /// `events` is empty for deferred work. `now` is in monotonic nanoseconds.
    open func becameReady(_ events: SocketEvents, now: UInt64) {}

    /// The event loop is ending; no further events follow.
    open func loopEnded() {}

    /// Called at the end of an event loop iteration, for example to finish closing the socket.
    ///
    /// Request this call with ``EpollEventLoop/retainUntilIterationEnds(_:)``.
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
    package static let socketError = SocketEvents(rawValue: CLINUX_FAILED)
}
