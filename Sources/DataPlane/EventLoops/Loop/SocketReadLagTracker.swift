import NIOCore

/// Tracks the time up to which an event loop has read all socket input, so that a lagging loop causes no false timeouts.
struct SocketReadLagTracker {
    /// All socket input that arrived before this time has been read.
    ///
    /// Timeouts with an earlier deadline may fire, since no unread input could have prevented them.
    private(set) var lastCaughtUpWithInputAt = NIODeadline.uptimeNanoseconds(0)
    /// The number of consecutive epoll calls that returned the maximum number of events, and when the first began.
    private var consecutivePollsAtEventLimit = (count: 0, since: NIODeadline.uptimeNanoseconds(0))

    /// Advances ``lastCaughtUpWithInputAt`` after an epoll call that returned `eventCount` events.
    ///
    /// `eventCount` is negative if a signal such as SIGCONT interrupted the call. Input that arrived while the process was
    /// stopped is then still unread.
    mutating func recordPoll(eventCount: Int, startedAt start: NIODeadline, socketCount: Int) {
        guard eventCount >= 0 else { return }
        guard eventCount == EpollEventLoop.maxEventsPerPoll || self.consecutivePollsAtEventLimit.count > 0 else {
            return self.lastCaughtUpWithInputAt = start
        }
        if self.consecutivePollsAtEventLimit.count == 0 { self.consecutivePollsAtEventLimit.since = start }
        self.consecutivePollsAtEventLimit.count += 1
        // Epoll reports ready sockets round-robin, so after enough full batches every socket has been read and timeouts
        // may fire.
        guard
            eventCount < EpollEventLoop.maxEventsPerPoll
                || self.consecutivePollsAtEventLimit.count * EpollEventLoop.maxEventsPerPoll > socketCount
        else {
            return
        }
        self.lastCaughtUpWithInputAt =
            eventCount < EpollEventLoop.maxEventsPerPoll ? start : self.consecutivePollsAtEventLimit.since
        self.consecutivePollsAtEventLimit.count = 0
    }
}
