import HTTPWire

/// One end of a connection that carries many requests at a time: its streams, and the events that their users are to be told.
///
/// An abstract base class: each version of HTTP has a subclass, which reads and writes its frames. Only its own event loop may use it.
package class StreamSession {
    package final let isServer: Bool
    final let workspace: SectionWorkspace
    /// Limits of header and trailer sections, as text.
    final let headLimits: HeadLimits
    /// Creates the users of a client's streams; nil at a client's own end.
    package final unowned(unsafe) var user: (any StreamSessionUser)?

    /// The streams that are open, or have a request that waits to be sent.
    package final private(set) var streams: [MessageStream] = []
    /// The streams whose users have events to be told.
    private final var changed: [MessageStream] = []
    private final var isTelling = false
    /// Streams to be reset when all that was written before has left.
    final var resetsDue: [MessageStream] = []

    final var resets: ResetAllowance
    /// Nanoseconds of the monotonic clock when bytes last came.
    final var now: UInt64 = 0
    /// Whether requests that begin from now on are refused.
    package final var refusesStreams = false
    /// The excessive work for which the connection was ended; nil when that is not the reason.
    package final internal(set) var abuse: ClientAbuse?
    /// Whether all further input is ignored.
    final var isBroken = false

    /// `streams`: How many a client may have open at a time.
    init(isServer: Bool, headLimits: HeadLimits, streams: Int, workspace: SectionWorkspace) {
        self.isServer = isServer
        self.headLimits = headLimits
        self.workspace = workspace
        self.resets = ResetAllowance(streams: streams)
    }

    /// Ends the connection of a client that makes excessive work.
    func end(after abuse: ClientAbuse) { preconditionFailure("abstract") }

    // MARK: Events

    /// Tells the users of all streams what happened; they may use the session.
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

    /// Notes events for a stream's user.
    final func tell(_ stream: MessageStream, _ news: StreamNews) {
        if stream.news.isEmpty { self.changed.append(stream) }
        stream.news.formUnion(news)
    }

    // MARK: Streams

    /// Whether a request that begins now is served; a client that is refused may ask elsewhere, or later.
    final func admitsRequest() -> Bool {
        let isHasty = self.resets.isRefusing(now: self.now)
        if isHasty, self.resets.gaveUp(now: self.now) == .abuse { self.end(after: .requests) }
        return !self.refusesStreams && !isHasty
    }

    final func keep(_ stream: MessageStream) {
        stream.place = self.streams.count
        self.streams.append(stream)
    }

    /// A stream is closed, or was never opened.
    final func streamClosed(_ stream: MessageStream, _ code: HTTP2Code) {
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

    /// Counts requests that were malformed, or that their client gave up before any part of the answer was written.
    private final func judgeEnd(of stream: MessageStream) {
        guard self.isServer, !self.isBroken else { return }
        guard stream.input == .refused || (!stream.isOver && stream.output == .pending) else {
            self.resets.waited()
            return
        }
        if self.resets.gaveUp(now: self.now) == .abuse { self.end(after: .requests) }
    }

    /// All streams are over, since the connection is.
    package func connectionEnded() {
        self.isBroken = true
        while let stream = self.streams.last { self.streamClosed(stream, .cancel) }
        self.resetsDue = []
        self.tellUsers()
    }

    /// All of a stream's message is written.
    ///
    /// When it was sent, the stream is reset where the client has not ended its own message, or that was malformed. A tunnel goes
    /// on until it is left.
    final func wasSent(_ stream: MessageStream) {
        stream.isSent = true
        guard self.isServer, stream.input != .complete else { return }
        if !stream.isTunnel || stream.isLeft || stream.input == .refused { self.resetWhenFlushed(stream) }
    }

    /// Resets a stream when all has left that its windows have room for.
    final func resetWhenFlushed(_ stream: MessageStream) { self.resetsDue.append(stream) }
}
