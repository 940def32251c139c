/// The graceful shutdown of an HTTP/2 or HTTP/3 client connection.
///
/// It uses two GOAWAY frames so that no request in transit is lost (RFC 9113 section 6.8).
struct GoAwayStateMachine {
    enum State: Equatable {
        /// Accepting requests.
        ///
        /// Can transition to ``goAwaySent`` and ``refusing``.
        case serving
        /// The first GOAWAY was sent; requests in transit are still served.
        ///
        /// Can transition to ``refusing``.
        case goAwaySent
        /// The final GOAWAY was sent; the connection ends after the last response.
        ///
        /// Can transition to ``ending``.
        case refusing
        /// The final bytes are being written.
        case ending
    }

    enum Action: Equatable {
        case none
        /// Wait for a request, until the idle timeout.
        case awaitRequest
        /// Cancel the idle timeout, since requests have their own deadlines.
        case cancelIdleTimer
        /// Send the first GOAWAY, and wait for requests in transit.
        case sendGoAway
        /// Send the final GOAWAY with the last accepted stream ID.
        case sendFinalGoAway
        /// End the session, and close the connection when all is written.
        case end
        case close
    }

    /// Nanoseconds between the two GOAWAY frames.
    ///
    /// It matches the idle time after which draining HTTP/1.1 connections close.
    static let goAwayGracePeriod: UInt64 = 1_000_000_000

    private(set) var state = State.serving
    private(set) var streamCount = 0

    var acceptsStreams: Bool { self.state == .serving || self.state == .goAwaySent }

    mutating func streamBegan() -> Action {
        self.streamCount += 1
        return self.streamCount == 1 && self.state == .serving ? .cancelIdleTimer : .none
    }

    mutating func streamEnded() -> Action {
        self.streamCount -= 1
        guard self.streamCount == 0 else { return .none }
        switch self.state {
        case .serving: return .awaitRequest
        case .refusing:
            self.state = .ending
            return .end
        case .goAwaySent, .ending: return .none
        }
    }

    /// Starts a graceful shutdown.
    mutating func drain() -> Action {
        guard self.state == .serving else { return .none }
        self.state = .goAwaySent
        return .sendGoAway
    }

    /// Stops accepting streams, and ends the connection if it has none.
    mutating func refuseNewStreams() -> Action {
        guard self.state == .serving || self.state == .goAwaySent else { return .none }
        self.state = self.streamCount == 0 ? .ending : .refusing
        return self.streamCount == 0 ? .end : .sendFinalGoAway
    }

    /// Handles the client's half-close.
    mutating func inputClosed() -> Action {
        if self.streamCount == 0 || self.state == .ending { return .close }
        // Existing requests still get responses, as far as flow control allows. If the client has closed its socket,
        // the GOAWAY provokes a TCP reset, which shows that it has left.
        self.state = .refusing
        return .sendFinalGoAway
    }

    /// Ends the connection after a fatal error, regardless of open streams.
    mutating func connectionFailed() -> Action {
        guard self.state != .ending else { return .none }
        self.state = .ending
        return .end
    }

    mutating func deadlinePassed() -> Action {
        switch self.state {
        case .serving, .goAwaySent: return self.refuseNewStreams()
        case .refusing: return .none
        case .ending: return .close
        }
    }
}
