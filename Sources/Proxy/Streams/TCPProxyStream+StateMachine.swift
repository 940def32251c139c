import Routing

/// The state machine of a proxied TCP stream: a client connection and its backend connection.
///
/// It does no I/O: each event is a mutating function that returns an action. Either side may half-close.
struct TCPStreamStateMachine {
    /// One of the two connections.
    enum Side: Equatable {
        case client
        case backend

        var other: Side { self == .client ? .backend : .client }
    }

    enum Phase: Equatable {
        /// Waiting for a PROXY header, ClientHello or TLS handshake.
        ///
        /// Can transition to ``pickingBackend`` and ``finished``.
        case readingPreamble
        /// Waiting for a backend with capacity.
        ///
        /// Can transition to ``connecting`` and ``finished``.
        case pickingBackend
        /// Connecting to a backend.
        ///
        /// Can transition to ``pickingBackend``, ``open`` and ``finished``.
        case connecting
        /// Forwarding.
        ///
        /// Can transition to ``pickingBackend`` until the first byte, and to ``finished``.
        case open
        /// The stream has ended, and no more bytes are forwarded.
        case finished
    }

    enum Action: Equatable {
        case none
        /// The backend failed before any bytes were exchanged: try another one.
        case retry
        /// Half-close this side after its pending writes.
        case finish(Side)
        /// Discard this side's input, and give it time to close.
        case linger(Side)
        /// End this side's connection with a reset.
        case reset(Side)
    }

    /// The maximum number of backend attempts, as for an HTTP request.
    static let maxAttempts = RetryRules.defaultAttempts

    private(set) var phase = Phase.readingPreamble
    /// Whether any byte, or an end of input, was forwarded from one side to the other.
    private(set) var hasForwardedData = false
    private var hasClientInputEnded = false
    private var hasBackendInputEnded = false
    private var attemptCount = 0

    /// Whether another backend may be tried.
    var canTryAnotherBackend: Bool { self.attemptCount < Self.maxAttempts }

    mutating func preambleCompleted() {
        self.phase = .pickingBackend
    }

    /// A connection to a backend is being opened.
    mutating func connectStarted() {
        self.phase = .connecting
        self.hasBackendInputEnded = false
        self.attemptCount += 1
    }

    /// Opens the stream, propagating an earlier half-close by the client.
    mutating func connected() -> Action {
        self.phase = .open
        guard self.hasClientInputEnded else { return .none }
        self.hasForwardedData = true
        return .finish(.backend)
    }

    mutating func bytesForwarded() {
        self.hasForwardedData = true
    }

    /// Handles a half-close.
    ///
    /// `isEarly` means that the backend connection is so new that its close counts as a connect failure.
    mutating func halfClosed(_ side: Side, isEarly: Bool) -> Action {
        guard !self.hasEnded(side), self.phase != .finished else { return .none }
        if side == .backend, self.canReplaceBackend(isEarly) {
            self.phase = .pickingBackend
            return .retry
        }
        self.markInputEnded(of: side)
        // If the backend is not connected yet, the half-close is propagated later.
        guard self.phase == .open else { return .none }
        self.hasForwardedData = true
        return .finish(side.other)
    }

    /// Handles a full close.
    ///
    /// `isBroken` is true if an error caused it.
    mutating func closed(_ side: Side, isBroken: Bool, isEarly: Bool) -> Action {
        switch (self.phase, side) {
        case (.finished, _):
            return .none
        case (.connecting, .backend):
            self.phase = .pickingBackend
            return .retry
        case (.readingPreamble, _), (.pickingBackend, _), (.connecting, .client):
            self.phase = .finished
            return .reset(side.other)
        case (.open, _):
            return self.closedWhileOpen(side, isBroken: isBroken, isEarly: isEarly)
        }
    }

    private mutating func closedWhileOpen(_ side: Side, isBroken: Bool, isEarly: Bool) -> Action {
        switch (self.hasEnded(side), self.hasEnded(side.other)) {
        case (true, true):
            return .none
        case (true, false):
            // The closed connection had finished sending, and the opposite peer may still be reading that data.
            return .linger(side.other)
        case (false, true) where !isBroken:
            // Treat the close as an EOF from this connection.
            self.markInputEnded(of: side)
            return .finish(side.other)
        case (false, _):
            if side == .backend, self.canReplaceBackend(isEarly) {
                self.phase = .pickingBackend
                return .retry
            }
            self.phase = .finished
            return .reset(side.other)
        }
    }

    mutating func abandoned() {
        self.phase = .finished
    }

    private func canReplaceBackend(_ isEarly: Bool) -> Bool { isEarly && !self.hasForwardedData && self.phase == .open }

    private func hasEnded(_ side: Side) -> Bool {
        side == .client ? self.hasClientInputEnded : self.hasBackendInputEnded
    }

    private mutating func markInputEnded(of side: Side) {
        if side == .client { self.hasClientInputEnded = true } else { self.hasBackendInputEnded = true }
    }
}
