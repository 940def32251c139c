import HTTPWire

/// One end of a multiplexed HTTP connection, with its streams and their pending events.
///
/// This is an abstract base class. Each HTTP version's subclass reads and writes the frames. Confined to one event
/// loop.
package class MultiplexedSession {
    package final let isServer: Bool
    final let workspace: HeaderBufferPool
    /// The limits for headers and trailers, measured in HTTP/1.1 form.
    final let headLimits: HeadLimits
    /// Creates stream delegates in a server session; nil in a client session.
    package final unowned(unsafe) var user: (any StreamSessionDelegate)?

    /// The streams that are open, or have a request that waits to be sent.
    package final private(set) var streams: [MessageStream] = []
    /// The streams with undelivered events.
    private final var changed: [MessageStream] = []
    private final var isTelling = false
    /// The streams to reset once their output has been flushed.
    final var resetsDue: [MessageStream] = []

    final var resets: RapidResetLimiter
    /// The monotonic time of the last input, in nanoseconds.
    final var now: UInt64 = 0
    /// Whether new requests are rejected.
    package final var refusesStreams = false
    /// The abuse for which the connection was closed, if any.
    package final internal(set) var abuse: ClientAbuse?
    /// Whether all further input is ignored.
    final var isBroken = false

    /// Creates a session that allows a client `streams` concurrent streams.
    init(isServer: Bool, headLimits: HeadLimits, streams: Int, workspace: HeaderBufferPool) {
        self.isServer = isServer
        self.headLimits = headLimits
        self.workspace = workspace
        self.resets = RapidResetLimiter(streams: streams)
    }

    /// Closes the connection of an abusive client.
    func end(after abuse: ClientAbuse) { preconditionFailure("abstract") }

    // MARK: Events

    /// Delivers pending events to the stream delegates, which may call into the session.
    package final func tellUsers() {
        guard !self.isTelling else { return }
        self.isTelling = true
        var index = 0
        while index < self.changed.count {
            let stream = self.changed[index]
            index += 1
            let news = stream.news
            stream.news = []
            let user = stream.user
            if news.contains(.closed) { stream.user = nil }
            user?.streamChanged(news)
        }
        self.changed.removeAll(keepingCapacity: true)
        self.isTelling = false
    }

    /// Queues events for a stream's delegate.
    final func tell(_ stream: MessageStream, _ news: StreamEvents) {
        if stream.news.isEmpty { self.changed.append(stream) }
        stream.news.formUnion(news)
    }

    // MARK: Streams

    /// Whether to accept a new request.
    ///
    /// A rejected one is safe to retry.
    final func admitsRequest() -> Bool {
        let isHasty = self.resets.isRefusing(now: self.now)
        if isHasty, self.resets.gaveUp(now: self.now) == .abuse { self.end(after: .requests) }
        return !self.refusesStreams && !isHasty
    }

    final func keep(_ stream: MessageStream) {
        stream.place = self.streams.count
        self.streams.append(stream)
    }

    /// Removes a stream that was closed or never opened.
    final func streamClosed(_ stream: MessageStream, _ code: HTTP2ErrorCode) {
        guard stream.closeCode == nil else { return }
        stream.closeCode = code
        self.judgeEnd(of: stream)
        stream.isOver = true
        let last = self.streams.removeLast()
        if last !== stream {
            self.streams[stream.place] = last
            last.place = stream.place
        }
        self.tell(stream, .closed)
    }

    /// Counts malformed requests, and those cancelled before their response started, against the reset limit.
    private final func judgeEnd(of stream: MessageStream) {
        guard self.isServer, !self.isBroken else { return }
        guard stream.input == .refused || (!stream.isOver && stream.output == .pending) else {
            self.resets.waited()
            return
        }
        if self.resets.gaveUp(now: self.now) == .abuse { self.end(after: .requests) }
    }

    /// Closes all streams after the connection has closed.
    package func connectionEnded() {
        self.isBroken = true
        while let stream = self.streams.last { self.streamClosed(stream, .cancel) }
        self.resetsDue = []
        self.tellUsers()
    }

    /// Marks a stream's outbound message as sent.
    ///
    /// If the client's request is unfinished or malformed, the stream is reset after flushing. Tunnels stay open until
    /// ended.
    final func wasSent(_ stream: MessageStream) {
        stream.isSent = true
        guard self.isServer, stream.input != .complete else { return }
        if !stream.isTunnel || stream.isLeft || stream.input == .refused { self.resetWhenFlushed(stream) }
    }

    /// Resets a stream after sending as much output as flow control allows.
    final func resetWhenFlushed(_ stream: MessageStream) { self.resetsDue.append(stream) }
}
