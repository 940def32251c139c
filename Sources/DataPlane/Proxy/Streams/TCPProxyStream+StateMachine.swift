import Routing

/// The state machine of a proxied TCP stream: a client connection and its backend connection.
///
/// It does no I/O: each event is a mutating function that returns an action. Either side may half-close.
struct TCPStreamStateMachine {
    /// The client side or the backend side of a TCP stream.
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
        /// Data is being forwarded in both directions.
        ///
        /// Can transition to ``finished``, or back to ``pickingBackend`` if nothing has been forwarded yet.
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

    private(set) var phase = Phase.readingPreamble
    /// Whether any byte, or an end of input, was forwarded from one side to the other.
    private(set) var hasForwardedData = false
    private var hasClientInputEnded = false
    private var hasBackendInputEnded = false
    private var attemptCount = 0
    /// Whether the latest attempt established a connection.
    private var hasConnected: Bool = false

    var isOpenBothWays: Bool { self.phase == .open && !self.hasClientInputEnded && !self.hasBackendInputEnded }

    /// Whether another backend may be tried.
    func canRetry(under rules: RetryRules) -> Bool {
        self.attemptCount < rules.maxAttempts
            && (self.hasConnected ? rules.retriesOnConnectionReset : rules.retriesOnConnectFailure)
    }

    mutating func preambleCompleted() {
        self.phase = .pickingBackend
    }

    /// A connection to a backend is being opened.
    mutating func connectStarted() {
        self.phase = .connecting
        self.hasBackendInputEnded = false
        self.hasConnected = false
        self.attemptCount += 1
    }

    /// Starts forwarding once the backend has connected.
    ///
    /// If the client has already half-closed, the backend connection is half-closed too.
    mutating func connected() -> Action {
        self.phase = .open
        self.hasConnected = true
        guard self.hasClientInputEnded else { return .none }
        self.hasForwardedData = true
        return .finish(.backend)
    }

    mutating func bytesForwarded() {
        self.hasForwardedData = true
    }

    /// Handles a half-close.
    ///
    /// `isWithinConnectTimeout` means that the backend connection is so new that its close counts as a connect failure.
    mutating func halfClosed(_ side: Side, isWithinConnectTimeout: Bool) -> Action {
        guard !self.hasInputEnded(side), self.phase != .finished else { return .none }
        if side == .backend, self.canFailOver(isWithinConnectTimeout: isWithinConnectTimeout) {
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
    /// `withError` is true if an error caused it.
    mutating func closed(_ side: Side, withError: Bool, isWithinConnectTimeout: Bool) -> Action {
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
            return self.sideClosedWhileForwarding(
                side,
                withError: withError,
                isWithinConnectTimeout: isWithinConnectTimeout
            )
        }
    }

    private mutating func sideClosedWhileForwarding(_ side: Side, withError: Bool, isWithinConnectTimeout: Bool)
        -> Action
    {
        switch (self.hasInputEnded(side), self.hasInputEnded(side.other)) {
        case (true, true):
            return .none
        case (true, false):
            // This side closed after sending all its data, so give the other side time to read it.
            return .linger(side.other)
        case (false, true) where !withError:
            // Treat the close as an EOF from this connection.
            self.markInputEnded(of: side)
            return .finish(side.other)
        case (false, _):
            if side == .backend, self.canFailOver(isWithinConnectTimeout: isWithinConnectTimeout) {
                self.phase = .pickingBackend
                return .retry
            }
            self.phase = .finished
            return .reset(side.other)
        }
    }

    mutating func markFinished() {
        self.phase = .finished
    }

    private func canFailOver(isWithinConnectTimeout: Bool) -> Bool {
        isWithinConnectTimeout && !self.hasForwardedData && self.phase == .open
    }

    private func hasInputEnded(_ side: Side) -> Bool {
        side == .client ? self.hasClientInputEnded : self.hasBackendInputEnded
    }

    private mutating func markInputEnded(of side: Side) {
        if side == .client { self.hasClientInputEnded = true } else { self.hasBackendInputEnded = true }
    }
}
