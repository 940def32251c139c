/// What an HTTP/2 connection to a backend may be used for.
struct UpstreamHTTP2StateMachine {
    enum State: Equatable {
        /// It is being established; exchanges wait for it. Can transition to ``open``, ``leaving`` and ``closed``.
        case connecting
        /// It takes exchanges. Can transition to ``leaving`` and ``closed``.
        case open
        /// It finishes those that it has. Can transition to ``closed``.
        case leaving
        case closed
    }

    /// What to do when a stream has ended.
    enum Action: Equatable {
        case none
        /// Keep the connection for the next exchange, as long as an idle one may be kept.
        case keep
        case close
    }

    private(set) var state = State.connecting
    /// Exchanges that have a stream or wait for one.
    private(set) var streams = 0
    /// Whether any has had one before.
    private(set) var isUsed = false
    private let most: Int
    private var limit: Int
    /// Streams that may still begin: there are numbers for 2^30 of them (RFC 9113 section 5.1.1).
    private var streamsLeft: Int

    /// Streams that the library lets begin before the backend has announced its limit; more would wait in the library.
    private static let assumedLimit = 100

    /// - Parameters:
    ///   - most: Streams at a time, whatever the backend allows.
    ///   - lastLimit: What the backend allowed when it last said so, on whatever connection; nil when it never did.
    ///   - streamsLeft: Streams in all.
    init(most: Int, lastLimit: Int? = nil, streamsLeft: Int = 1 << 29) {
        self.most = most
        self.limit = min(most, lastLimit ?? Self.assumedLimit, Self.assumedLimit)
        self.streamsLeft = streamsLeft
    }

    /// Whether another exchange may have a stream.
    var hasRoom: Bool {
        (self.state == .connecting || self.state == .open) && self.streams < self.limit && self.streamsLeft > 0
    }

    /// An exchange gets a stream.
    mutating func streamBegan() {
        self.streams += 1
        self.streamsLeft -= 1
    }

    mutating func opened() { if self.state == .connecting { self.state = .open } }

    /// The backend says how many streams it takes at a time.
    mutating func limited(to count: Int) { self.limit = min(self.most, count) }

    /// A stream is over; with `keepsIdle` the connection may wait for another.
    mutating func streamEnded(keepsIdle: Bool) -> Action {
        self.streams -= 1
        self.isUsed = true
        guard self.streams == 0, self.state != .closed else { return .none }
        if self.state == .open, keepsIdle, self.streamsLeft > 0 { return .keep }
        return self.leave()
    }

    /// No exchange is to come any more.
    mutating func leave() -> Action {
        guard self.state != .closed else { return .none }
        self.state = self.streams == 0 ? .closed : .leaving
        return self.streams == 0 ? .close : .none
    }

    mutating func closed() { self.state = .closed }
}
