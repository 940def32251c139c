import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Ways to end an exchange without a backend's complete answer; after each the exchange may serve another request.
extension Exchange {
    /// Answers bytes that are no valid request.
    func refuse(_ reason: AnswerReason, _ head: ByteBuffer, now: UInt64) {
        self.method = .other
        self.requestBody = BodyReader(RequestFraming.none)
        self.machine.requestBegan(isIdempotent: false, hasBody: true, keepAlive: false, isHTTP10: false)
        self.count(now: now)
        self.pool = nil
        self.line.clear()
        self.connection.forgetClient()
        self.suspectByAddress()
        if let log = self.worker.accessLog { self.logLine = Accounting.beginLine(of: self, in: log) }
        self.openToOrigin(of: head)
        self.answer(reason, now: now)
    }

    /// Answers the request in the place of a backend, and ends the exchange.
    ///
    /// `retryAfter`: Seconds after which the client may try again; nil for what the reason says.
    func answer(_ reason: AnswerReason, retryAfter: Int? = nil, now: UInt64) {
        self.leaveBackends()
        self.write(OwnAnswer(reason, retryAfter: retryAfter ?? reason.retryAfter, for: self))
        self.finish(reason, now: now)
    }

    /// Ends an exchange that cannot go on: by an error answer, or by closing the client's connection when an answer has begun.
    func giveUp(_ reason: AnswerReason, now: UInt64) {
        if self.machine.response == .pending, reason.status != 0 {
            self.answer(reason, now: now)
        } else {
            self.abort(reason, now: now)
        }
    }

    /// Ends the exchange and its client's connection.
    func abort(_ reason: AnswerReason, now: UInt64) {
        let connection = self.connection
        let isPartial = self.machine.response == .receivingBody
        // Where the connection's end marks the body's end, only a reset tells the client that a part is missing (RFC 9112 section
        // 8).
        let isMistakable = isPartial && self.isEndedByClosing
        if isPartial { connection.stream?.endCall(reason) }
        self.breakOff(reason, now: now)
        connection.cutOff(isPartial: isPartial, byReset: isMistakable)
    }

    /// Ends the exchange, and not its client's connection.
    func breakOff(_ reason: AnswerReason?, now: UInt64) {
        let connection = self.connection
        self.leaveBackends()
        self.machine.aborted()
        self.close(reason, now: now)
        connection.leaveExchange()
    }

    /// Leaves the backends, whatever state the exchange is in; a connection with an unfinished answer is closed.
    func leaveBackends() {
        if self.isWaiting { self.leaveQueue() }
        let attempt = self.attempt.take()
        let isConnecting = self.machine.upstream == .connecting
        self.machine.detached()
        if let attempt { attempt.abandon(isConnecting: isConnecting) }
        if self.extras != nil { Hedge.end(of: self) }
    }

    /// Gives up the present attempt.
    func endAttempt() {
        guard let attempt = self.attempt.take() else { return }
        attempt.abandon()
    }

    /// Releases what was kept for a retry: the answer has begun.
    func forgetReplay() {
        self.replayBody = nil
        if let head = self.requestHead.take() { self.worker.buffers.giveBack(head) }
    }
}
