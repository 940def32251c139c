/// Tracks the lifecycle and stream capacity of an HTTP/2 backend connection.
struct UpstreamHTTP2StateMachine {
    enum State: Equatable {
        /// Connecting, with exchanges waiting.
        ///
        /// Can transition to ``open``, ``draining`` and ``closed``.
        case connecting
        /// Accepting new streams.
        ///
        /// Can transition to ``draining`` and ``closed``.
        case open
        /// Finishing existing streams.
        ///
        /// Can transition to ``closed``.
        case draining
        case closed
    }

    /// What to do when a stream has ended.
    enum Action: Equatable {
        case none
        /// Keep the idle connection until the keep-alive timeout.
        case keep
        case close
    }

    private(set) var state = State.connecting
    /// The number of open streams plus pending stream requests.
    private(set) var streamCount = 0
    /// Whether any stream has finished on this connection.
    private(set) var hasCompletedStream = false
    private let configuredMaxStreams: Int
    private var effectiveMaxStreams: Int
    /// The remaining stream IDs, of which there are at most 2^30 (RFC 9113 section 5.1.1).
    private var remainingStreamIDs: Int

    /// The concurrent stream limit assumed until the backend's SETTINGS arrive.
    ///
    /// The HTTP/2 library would queue any streams beyond it.
    private static let initialStreamLimit = 100

    /// Creates the state of a new connection.
    ///
    /// `configuredMaxStreams` is the configured concurrency limit, `lastAdvertisedLimit` the backend's last advertised
    /// limit on any connection, and `remainingStreamIDs` the lifetime total.
    init(configuredMaxStreams: Int, lastAdvertisedLimit: Int? = nil, remainingStreamIDs: Int = 1 << 29) {
        self.configuredMaxStreams = configuredMaxStreams
        self.effectiveMaxStreams = min(
            configuredMaxStreams,
            lastAdvertisedLimit ?? Self.initialStreamLimit,
            Self.initialStreamLimit
        )
        self.remainingStreamIDs = remainingStreamIDs
    }

    /// Whether the connection can open another stream.
    var canOpenAnotherStream: Bool {
        (self.state == .connecting || self.state == .open) && self.streamCount < self.effectiveMaxStreams
            && self.remainingStreamIDs > 0
    }

    mutating func streamBegan() {
        self.streamCount += 1
        self.remainingStreamIDs -= 1
    }

    mutating func opened() { if self.state == .connecting { self.state = .open } }

    /// Applies the backend's SETTINGS_MAX_CONCURRENT_STREAMS.
    mutating func setStreamLimit(to count: Int) { self.effectiveMaxStreams = min(self.configuredMaxStreams, count) }

    /// Ends a stream.
    ///
    /// `keepOpenIfIdle` allows the connection to stay open without streams.
    mutating func streamEnded(keepOpenIfIdle: Bool) -> Action {
        self.streamCount -= 1
        self.hasCompletedStream = true
        guard self.streamCount == 0, self.state != .closed else { return .none }
        if self.state == .open, keepOpenIfIdle, self.remainingStreamIDs > 0 { return .keep }
        return self.drain()
    }

    /// Stops accepting new streams.
    mutating func drain() -> Action {
        guard self.state != .closed else { return .none }
        self.state = self.streamCount == 0 ? .closed : .draining
        return self.streamCount == 0 ? .close : .none
    }

    mutating func closed() { self.state = .closed }
}
