import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Ways to end an exchange without a complete backend response.
///
/// The exchange may be reused immediately afterwards.
extension Exchange {
    /// Responds to an invalid request with an error.
    func reject(_ reason: LocalResponseReason, _ head: ByteBuffer, now: UInt64) {
        self.method = .other
        self.requestBodyReader = BodyReader(RequestFraming.none)
        self.stateMachine.requestBegan(isIdempotent: false, hasBody: true, keepAlive: false, isHTTP10: false)
        self.countRequestAndResetState(now: now)
        self.pool = nil
        self.requestSummary.clear()
        self.connection.resetClientToPeer()
        if let log = self.worker.accessLog {
            self.accessLogLine = ExchangeRecorder.beginLogLine(of: self, in: log)
        }
        if !self.connection.isSecure, self.connection.reportUnexpectedProxyHeader(in: head) {
            // The line's `client` is the peer. Repeating its address here would bypass `mask_client`.
            self.ensureExtras().errorDetail = InvalidResponseError("PROXY header from a client not in accept_proxy")
        }
        self.snapshot.settings.filterChains.preRoutingChain?.onInvalidRequest(head, FilterContext(self))
        self.respond(reason, now: now)
    }

    /// Sends an error response and ends the exchange.
    ///
    /// If `retryAfterSeconds` is nil, `Retry-After` has the reason's default value.
    func respond(_ reason: LocalResponseReason, retryAfterSeconds: Int? = nil, now: UInt64) {
        self.releaseBackends()
        if self.supplyFallback(for: reason, now: now) { return }
        self.writeToClient(
            LocalResponse(reason, retryAfterSeconds: retryAfterSeconds ?? reason.retryAfterSeconds, for: self)
        )
        self.finish(reason, now: now)
    }

    /// Sends an error response, or aborts the client connection if the response has already started.
    func fail(_ reason: LocalResponseReason, now: UInt64) {
        if self.stateMachine.response == .pending, reason.status != 0 {
            self.respond(reason, now: now)
        } else {
            self.abort(reason, now: now)
        }
    }

    /// Ends the exchange and its client's connection.
    func abort(_ reason: LocalResponseReason, now: UInt64) {
        let connection = self.connection
        let isPartial = self.stateMachine.response == .receivingBody
        // Only a reset signals that a close-delimited body is truncated (RFC 9112 section 8).
        let needsReset = isPartial && self.isCloseDelimited
        if isPartial { connection.stream?.endGRPCCall(reason, status: self.grpcStatus(for: reason)) }
        self.cancel(reason, now: now)
        connection.flushAndClose(isResponseTruncated: isPartial, sendReset: needsReset)
    }

    /// Ends the exchange without closing the client connection.
    func cancel(_ reason: LocalResponseReason?, now: UInt64) {
        if reason == .clientGone, self.moveToBackground(now: now) { return }
        let connection = self.connection
        self.releaseBackends()
        self.stateMachine.aborted()
        self.releaseResourcesAndLog(reason, now: now)
        connection.releaseExchange()
    }

    /// Leaves the pool's queue and cancels all attempts, closing connections with unfinished responses.
    func releaseBackends() {
        if let waiter = self.extras?.queuedRequest, waiter.isQueued { waiter.leaveQueue() }
        let attempt = self.attempt.take()
        let isConnecting = self.stateMachine.upstream == .connecting
        self.stateMachine.upstreamDetached()
        if let attempt { attempt.abandon(isConnecting: isConnecting) }
        if self.extras != nil { RequestHedging.cancelEarlierAttempt(of: self) }
    }

    /// Cancels the current attempt to get a response from a backend.
    func cancelAttempt() {
        guard let attempt = self.attempt.take() else { return }
        attempt.abandon()
    }

    /// Releases the request data buffered for retries.
    func releaseReplayBuffers() {
        if self.extras != nil { self.releaseSpooledBody() }
        if self.replayBody.take() != nil { self.extras?.releaseReplayCharge(on: self.worker) }
        if let head = self.requestHead.take() { self.worker.buffers.recycle(head) }
    }
}
