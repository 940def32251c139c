import HTTPWire

/// One end of a multiplexed HTTP connection, with its streams and their pending events.
///
/// This is an abstract base class. Each HTTP version's subclass reads and writes the frames. Confined to one event
/// loop.
package class MultiplexedSession {
    package final let isServer: Bool
    final let bufferPool: HeaderBufferPool
    /// The limits for headers and trailers, measured in HTTP/1.1 form.
    final let headLimits: HeadLimits
    /// Creates stream delegates in a server session; nil in a client session.
    package final unowned(unsafe) var delegate: (any StreamDelegateFactory)?

    /// The streams that are open, or have a request that waits to be sent.
    package final private(set) var streams: [MultiplexedHTTPStream] = []
    /// The streams with undelivered events.
    private final var streamsWithEvents: [MultiplexedHTTPStream] = []
    private final var isDispatchingEvents = false
    /// The streams to reset once their output has been flushed.
    final var pendingResets: [MultiplexedHTTPStream] = []

    final var resetLimiter: RapidResetLimiter
    /// The monotonic time of the last input, in nanoseconds.
    final var now: UInt64 = 0
    /// Whether new requests are rejected.
    package final var rejectsNewStreams = false
    /// The abuse for which the connection was closed, if any.
    package final internal(set) var detectedAbuse: ProtocolAbuseKind?
    /// Whether all further input is ignored.
    final var ignoresInput = false
    /// The node-wide memory budget for growing stream receive windows; nil limits each window to its guaranteed size.
    package final var receiveWindowBudget: ReceiveWindowBudget?
    /// The receive window of a new stream, in bytes.
    final var initialStreamWindow = StreamReceiveWindow.initialSize

    /// Creates a session that allows a client `streams` concurrent streams.
    init(isServer: Bool, headLimits: HeadLimits, streams: Int, bufferPool: HeaderBufferPool) {
        self.isServer = isServer
        self.headLimits = headLimits
        self.bufferPool = bufferPool
        self.resetLimiter = RapidResetLimiter(maxConcurrentStreams: streams)
    }

    /// Closes the connection of an abusive client.
    func closeConnection(forAbuse abuse: ProtocolAbuseKind) { preconditionFailure("abstract") }

    /// The round-trip time to the peer in nanoseconds; nil until it is measured.
    var roundTripTime: UInt64? { preconditionFailure("abstract") }

    /// The size in bytes to which a stream's receive window may grow.
    var maxStreamWindow: Int { preconditionFailure("abstract") }

    // MARK: Events

    /// Delivers pending events to the stream delegates, which may call into the session.
    package final func dispatchEvents() {
        guard !self.isDispatchingEvents else { return }
        self.isDispatchingEvents = true
        var index = 0
        while index < self.streamsWithEvents.count {
            let stream = self.streamsWithEvents[index]
            index += 1
            let events = stream.pendingEvents
            stream.pendingEvents = []
            let delegate = stream.delegate
            if events.contains(.closed) { stream.delegate = nil }
            delegate?.streamChanged(events)
        }
        self.streamsWithEvents.removeAll(keepingCapacity: true)
        self.isDispatchingEvents = false
    }

    /// Queues events for a stream's delegate.
    final func enqueueEvents(_ stream: MultiplexedHTTPStream, _ events: StreamEvents) {
        if stream.pendingEvents.isEmpty { self.streamsWithEvents.append(stream) }
        stream.pendingEvents.formUnion(events)
    }

    // MARK: Streams

    /// Returns whether the connection can accept a new request.
    ///
    /// The client can safely retry a rejected request.
    final func admitsRequest() -> Bool {
        let isThrottled = self.resetLimiter.isThrottled(now: self.now)
        if isThrottled, self.resetLimiter.recordReset(now: self.now) == .abuse {
            self.closeConnection(forAbuse: .rapidReset)
        }
        return !self.rejectsNewStreams && !isThrottled
    }

    final func register(_ stream: MultiplexedHTTPStream) {
        stream.indexInSession = self.streams.count
        self.streams.append(stream)
    }

    /// Removes a stream that was closed or never opened.
    final func streamClosed(_ stream: MultiplexedHTTPStream, _ code: HTTP2ErrorCode) {
        guard stream.closeErrorCode == nil else { return }
        stream.closeErrorCode = code
        stream.receiveWindow.releaseBudgetReservation(in: self)
        self.updateRapidResetLimiter(afterClosing: stream)
        stream.isClosedOrReset = true
        let last = self.streams.removeLast()
        if last !== stream {
            self.streams[stream.indexInSession] = last
            last.indexInSession = stream.indexInSession
        }
        self.enqueueEvents(stream, .closed)
    }

    /// Counts malformed requests, and those cancelled before their response started, against the reset limit.
    private final func updateRapidResetLimiter(afterClosing stream: MultiplexedHTTPStream) {
        guard self.isServer, !self.ignoresInput else { return }
        guard stream.inboundState == .malformed || (!stream.isClosedOrReset && stream.outboundState == .pending) else {
            self.resetLimiter.recordCompletedRequest()
            return
        }
        if self.resetLimiter.recordReset(now: self.now) == .abuse { self.closeConnection(forAbuse: .rapidReset) }
    }

    /// Closes all streams after the connection has closed.
    package func connectionEnded() {
        self.ignoresInput = true
        while let stream = self.streams.last { self.streamClosed(stream, .cancel) }
        self.pendingResets = []
        self.dispatchEvents()
    }

    /// Marks a stream's outbound message as sent.
    ///
    /// If the client's request is unfinished or malformed, the stream is reset after flushing. Tunnels stay open until
    /// ended.
    final func markOutboundMessageSent(_ stream: MultiplexedHTTPStream) {
        stream.isOutboundMessageSent = true
        guard self.isServer, stream.inboundState != .complete else { return }
        if !stream.isTunnel || stream.isTunnelEnded || stream.inboundState == .malformed {
            self.resetWhenFlushed(stream)
        }
    }

    /// Resets a stream after sending as much output as flow control allows.
    final func resetWhenFlushed(_ stream: MultiplexedHTTPStream) { self.pendingResets.append(stream) }
}
