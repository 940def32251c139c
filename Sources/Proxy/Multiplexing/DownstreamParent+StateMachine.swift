/// How a client's connection with streams is ended: by two GOAWAY frames, so that no request is lost on its way.
///
/// RFC 9113 section 6.8.
struct DownstreamStateMachine {
    /// What the connection is doing.
    enum State: Equatable {
        /// It takes requests. Can transition to ``announced`` and ``refusing``.
        case serving
        /// The client was told that no more requests are wanted; those that it sent before it knew are served. Can
        /// transition to ``refusing``.
        case announced
        /// The client was told which request is the last; when all are answered the connection ends. Can transition to
        /// ``ending``.
        case refusing
        /// The last bytes are on their way.
        case ending
    }

    enum Action: Equatable {
        case none
        /// Wait for a request, until the idle timeout.
        case awaitRequest
        /// Stop the connection's deadline: requests have deadlines of their own.
        case stopWaiting
        /// Send the first GOAWAY: no more requests are wanted, but those on their way are waited for.
        case announceEnd
        /// Send the second GOAWAY: requests behind the last one are not served.
        case refuse
        /// End the session, and close the connection when all is written.
        case end
        case close
    }

    /// Nanoseconds between the first GOAWAY and the last: as long as clients of HTTP/1.1 must be silent before they are
    /// disconnected.
    static let announcedTime: UInt64 = 1_000_000_000

    private(set) var state = State.serving
    private(set) var streams = 0

    /// Whether requests that come now are served; the client was told of those that are not.
    var takesStreams: Bool { self.state == .serving || self.state == .announced }

    mutating func streamBegan() -> Action {
        self.streams += 1
        return self.streams == 1 && self.state == .serving ? .stopWaiting : .none
    }

    mutating func streamEnded() -> Action {
        self.streams -= 1
        guard self.streams == 0 else { return .none }
        switch self.state {
        case .serving: return .awaitRequest
        case .refusing:
            self.state = .ending
            return .end
        case .announced, .ending: return .none
        }
    }

    /// The node shuts down, so that the client should go elsewhere.
    mutating func drain() -> Action {
        guard self.state == .serving else { return .none }
        self.state = .announced
        return .announceEnd
    }

    /// No request is to be served beyond those that are there.
    mutating func refuse() -> Action {
        guard self.state == .serving || self.state == .announced else { return .none }
        self.state = self.streams == 0 ? .ending : .refusing
        return self.streams == 0 ? .end : .refuse
    }

    /// The client will send no more.
    mutating func inputClosed() -> Action {
        if self.streams == 0 || self.state == .ending { return .close }
        // What it asked for is still answered, as far as its windows go.
        self.state = .refusing
        return .none
    }

    /// The connection cannot go on, whatever is under way.
    mutating func failed() -> Action {
        guard self.state != .ending else { return .none }
        self.state = .ending
        return .end
    }

    mutating func deadlinePassed() -> Action {
        switch self.state {
        case .serving, .announced: return self.refuse()
        case .refusing: return .none
        case .ending: return .close
        }
    }
}
