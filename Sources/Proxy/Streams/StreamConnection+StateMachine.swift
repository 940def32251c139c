import Routing

/// What a stream may do next: the connection of a client to a tcp listener, and the one to a backend that serves it.
///
/// No I/O: each event is a mutating function that returns what is to be done. As TCP allows, each side may end its sending
/// direction while it still receives.
struct StreamStateMachine {
    /// One of the two connections.
    enum Side: Equatable {
        case client
        case backend

        var other: Side { self == .client ? .backend : .client }
    }

    enum Phase: Equatable {
        /// What comes before the client's own bytes is awaited. Can transition to ``seeking`` and ``over``.
        case arriving
        /// A backend with room is looked for. Can transition to ``connecting`` and ``over``.
        case seeking
        /// A connection to a backend is being opened. Can transition to ``seeking``, ``open`` and ``over``.
        case connecting
        /// Bytes are forwarded. Can transition to ``seeking`` as long as none was, and to ``over``.
        case open
        /// Nothing is forwarded any more.
        case over
    }

    enum Action: Equatable {
        case none
        /// The backend failed before any bytes were exchanged: try another one.
        case retry
        /// End the sending direction to this side, behind all that was written to it.
        case finish(Side)
        /// Throw away what this side still sends, and give it a moment to end.
        case linger(Side)
        /// End this side's connection with a reset.
        case reset(Side)
    }

    /// Connections to backends at most, as for a request.
    static let attemptsMax = RetryRules.usualAttempts

    private(set) var phase = Phase.arriving
    /// Whether any byte, or an end of input, was forwarded from one side to the other.
    private(set) var isTouched = false
    private var hasClientEnded = false
    private var hasBackendEnded = false
    private var attempts = 0

    /// Whether another backend may be tried.
    var mayTryAgain: Bool { self.attempts < Self.attemptsMax }

    /// All has arrived that comes before the client's own bytes.
    mutating func arrived() {
        self.phase = .seeking
    }

    /// A connection to a backend is being opened.
    mutating func connecting() {
        self.phase = .connecting
        self.hasBackendEnded = false
        self.attempts += 1
    }

    /// The connection is established, and gets what the client has sent before.
    mutating func connected() -> Action {
        self.phase = .open
        guard self.hasClientEnded else { return .none }
        self.isTouched = true
        return .finish(.backend)
    }

    /// Bytes are forwarded from one side to the other.
    mutating func passed() {
        self.isTouched = true
    }

    /// A side has ended its sending direction.
    ///
    /// `isEarly`: Whether the connection to the backend is so young that its end counts as a failure to connect.
    mutating func ended(_ side: Side, isEarly: Bool) -> Action {
        guard !self.hasEnded(side), self.phase != .over else { return .none }
        if side == .backend, self.canReplaceBackend(isEarly) {
            self.phase = .seeking
            return .retry
        }
        self.noteEnd(of: side)
        // A backend that is not connected yet is told when it is.
        guard self.phase == .open else { return .none }
        self.isTouched = true
        return .finish(side.other)
    }

    /// A side's connection is gone.
    ///
    /// `isBroken`: Whether by an error.
    mutating func closed(_ side: Side, isBroken: Bool, isEarly: Bool) -> Action {
        switch (self.phase, side) {
        case (.over, _):
            return .none
        case (.connecting, .backend):
            self.phase = .seeking
            return .retry
        case (.arriving, _), (.seeking, _), (.connecting, .client):
            self.phase = .over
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
            // This side had sent all, which the other one may still be reading; nothing can be sent to it any more.
            return .linger(side.other)
        case (false, true) where !isBroken:
            // Its own end came with that of the connection.
            self.noteEnd(of: side)
            return .finish(side.other)
        case (false, _):
            if side == .backend, self.canReplaceBackend(isEarly) {
                self.phase = .seeking
                return .retry
            }
            self.phase = .over
            return .reset(side.other)
        }
    }

    mutating func abandoned() {
        self.phase = .over
    }

    private func canReplaceBackend(_ isEarly: Bool) -> Bool { isEarly && !self.isTouched && self.phase == .open }

    private func hasEnded(_ side: Side) -> Bool { side == .client ? self.hasClientEnded : self.hasBackendEnded }

    private mutating func noteEnd(of side: Side) {
        if side == .client { self.hasClientEnded = true } else { self.hasBackendEnded = true }
    }
}
