import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Connection and timeout events of an exchange, other than response data.
extension Exchange {
    // MARK: The backend's connection

    /// Opens a connection to the backend that was selected for this request.
    func connect(to backend: PerLoopBackendState, of pool: PerLoopPoolState, now: UInt64) {
        // A reload has changed the pool's protocol while the request was waiting.
        if pool.settings.isFastCGI, self.extras?.fastCGI == nil { return self.respond(.noBackend, now: now) }
        self.stateMachine.connectStarted()
        // Clear the client connection's deadline, because the backend connect timeout has a separate timer.
        self.worker.timers.clearDeadline(self.connection)
        if !pool.connect(backend: backend, for: self) {
            self.perform(BackendFailover.connectFailed(self, .backendUnreachable, now: now), now: now)
        }
    }

    func upstreamConnected(_ upstream: UpstreamConnection) {
        guard let pool = self.pool else { return }
        pool.admission.connectSucceeded()
        pool.observeRoundTrip(of: upstream.transport, to: upstream.backend)
        self.attach(upstream, pool: pool, now: self.worker.now)
    }

    func upstreamConnectFailed(error: any Error) {
        let now = self.worker.now
        if error is ConnectionRetiredError, let pool = self.pool {
            self.perform(BackendFailover.attemptFailed(self, .retired, pool: pool, now: now), now: now)
        } else if case HTTP2BackendError.refused = error, let pool = self.pool {
            // The HTTP/2 connection closed just before this request's stream was opened, so treat the request as
            // refused rather than as a connect failure.
            self.perform(BackendFailover.attemptFailed(self, .refused, pool: pool, now: now), now: now)
        } else {
            if let backend = self.backend { self.worker.relieveShortage(after: error, at: backend, now: now) }
            self.perform(
                BackendFailover.connectFailed(self, LocalResponseReason(connectError: error), now: now),
                now: now
            )
        }
    }

    func upstreamClosed(_ upstream: UpstreamConnection, error: (any Error)?) {
        let now = self.worker.now
        guard
            !RequestHedging.failEarlierAttempt(
                ifUsing: upstream,
                of: self,
                after: .connection(.connectionTerminated),
                now: now
            ),
            self.upstream === upstream
        else { return }
        self.upstream = nil
        if let buffer = self.extras?.responseBuffer { return buffer.backendClosed(upstream, error: error) }
        self.perform(BackendFailover.backendConnectionClosed(self, upstream, error: error, now: now), now: now)
    }

    /// Flushes pending writes to the backend connection.
    func flushBackend() {
        guard self.attempt?.needsFlush == true else { return }
        self.attempt?.needsFlush = false
        self.upstream?.flush()
        if self.upstream?.isWritable == false {
            self.worker.memoryGuard?.watch(from: self.worker)
        } else {
            self.bufferedBodyWasSent()
        }
    }

    /// Resumes reading the request body and restarts the client's timeout.
    func upstreamBecameWritable() {
        self.bufferedBodyWasSent()
        if let body = self.extras?.spooledBody { return SpooledBodySender.sendMore(of: body) }
        if self.stateMachine.request == .receivingBody {
            let now = self.worker.now
            self.extras?.uploadRateTracker?.beginWaitingForClient(now: now)
            self.setDeadline(now: now)
        }
        self.connection.resumeReading()
    }

    /// Flushes the response to the client at the end of a backend read.
    func responseReadComplete() {
        if let bodyFilter = self.extras?.bodyFilter { bodyFilter.backendPaused() }
        self.connection.flush()
        if !self.isClientWritable { ResponseBuffer.readAhead(of: self) }
    }

    /// Handles the backend's half-close.
    ///
    /// Only an upgraded connection, such as a WebSocket, stays open after it.
    func upstreamHalfClosed() { Tunnel.backendHalfClosed(in: self, now: self.worker.now) }

    /// Returns whether more response data can be read from the backend, and reserves any buffer memory for it.
    func prepareForResponseData() -> Bool { self.extras?.responseBuffer?.reserveRead() ?? self.isClientWritable }

    /// Continues a response that has waited for the client or a body filter, which may end the exchange.
    func resumeResponse() {
        if let buffer = self.extras?.responseBuffer { return buffer.forward() }
        if self.isClientWritable { self.upstream?.resumeReading() }
        self.extras?.bodySource?.sendMore(to: ResponseBodyStream(self))
    }

    /// Whether the client and the body filter can take more response data.
    var isClientWritable: Bool {
        self.connection.isWritable && self.extras?.bodyFilter?.hasPendingWork != true
    }

    // MARK: The client's connection

    /// Processes client input.
    ///
    /// Returns false if the rest must wait or the exchange has ended.
    func processClientInput() -> Bool {
        switch self.stateMachine.request {
        case .receivingBody:
            // Read only why the request is suspended. Copying the whole value would add a reference to the buffered
            // body and trigger copy-on-write.
            let purpose = self.extras?.suspensionReason?.purpose
            switch purpose {
            case .route: return RequestBodyBasedRouting.tryRouteByReceivedBody(of: self)
            case .body: return RequestBuffering.tryFinishBufferingBody(self)
            case .filter, nil: return self.forwardRequestBody()
            }
        case .tunnel:
            Tunnel.forwardClientInput(of: self)
            return false
        case .complete, .idle:
            self.connection.input.isStalled = true
            return false
        }
    }

    /// Forwards the request body received so far.
    ///
    /// Returns false if the rest must wait or the exchange has ended.
    private func forwardRequestBody() -> Bool {
        let now = self.worker.now
        switch RequestBodyForwarder.forwardBody(of: self, now: now) {
        case .awaitingBackend: break
        case .needsMore:
            self.stats.requestBodyForwarded(now: now)
            self.setDeadline(now: now)
        case .complete:
            self.stats.requestBodyForwarded(now: now)
            self.stateMachine.requestEnded()
            self.recordRequestSent(now: now)
            self.setDeadline(now: now)
            if self.extras != nil { RequestBodyForwarder.notifyObserversIfComplete(self) }
            return true
        case .failed(let reason): self.fail(reason, now: now)
        }
        return false
    }

    /// Whether to read more from the client.
    ///
    /// Back-pressure limits buffered input to one read.
    var acceptsClientInput: Bool {
        switch self.stateMachine.request {
        case .idle, .complete:
            return self.connection.isWritable && self.connection.input.unprocessedBytes == nil
        case .receivingBody, .tunnel:
            guard case .attached = self.stateMachine.upstream, let upstream = self.upstream else {
                return self.extras?.spooledBody?.isBackedUp != true
            }
            return upstream.isWritable
        }
    }

    /// Resumes the response if the client is writable.
    ///
    /// Returns false if the client was disconnected as too slow.
    func clientWritabilityChanged(now: UInt64) -> Bool {
        self.stats.hasClientBlocked = true
        guard SlowClientGuard.enforceMinimumDownloadRate(self, now: now) else { return false }
        if self.connection.isWritable {
            self.extras?.bodyFilter?.clientBecameWritable()
            self.extras?.hedgedFirstAttempt?.connection?.resumeReading()
            self.resumeResponse()
        }
        return true
    }

    /// Handles the client's half-close, after which it may still want the response.
    func clientHalfClosed(now: UInt64) {
        // The end of a stream's input is routine, and says nothing about its connection.
        if self.connection.stream?.isConnectionHalfClosed != false {
            self.observeAbandonment(now: now)
            HalfClosedClients.add(self)
        }
        if let waiter = self.extras?.queuedRequest, waiter.isQueuedAtFullPool {
            return waiter.clientHalfClosed(now: now)
        }
        switch self.stateMachine.request {
        case .tunnel: Tunnel.clientHalfClosed(in: self, now: now)
        case .receivingBody where !self.connection.input.isStalled: self.abort(.clientGone, now: now)
        case .complete where self.abortsWithClient: self.abort(.clientGone, now: now)
        case .idle, .receivingBody, .complete: break
        }
    }

    /// Whether `abort_on_close` applies, which must not truncate a complete body.
    var abortsWithClient: Bool { self.pool?.settings.abortsOnClientHalfClose == true && !self.isSendingSpooledBody }

    func clientDisconnected(now: UInt64) {
        self.observeAbandonment(now: now)
        // The response can already be complete here only in a tunnel that both sides have half-closed.
        let isOver = self.stateMachine.response == .complete
        if isOver { Tunnel.closeBackend(of: self, now: now) }
        self.cancel(isOver ? nil : .clientGone, now: now)
    }

    // MARK: Time

    /// Sets the deadline of the exchange's next step.
    func setDeadline(now: UInt64) {
        if let pool = self.pool { self.setDeadline(usingTimeoutsOf: pool, now: now) }
    }

    /// Sets the timeout for the exchange's next step from the given pool's settings.
    func setDeadline(usingTimeoutsOf pool: PerLoopPoolState, now: UInt64) {
        self.connection.setDeadline(
            .exchange,
            now: now,
            after: ExchangeTimeoutHandler.timeoutNanoseconds(of: self, pool)
        )
    }

    func deadlineReached(now: UInt64) {
        self.perform(ExchangeTimeoutHandler.handleExpiry(of: self, now: now), now: now)
    }
}
