import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Forwards the request body to the backend.
enum RequestBodyForwarder {
    enum Progress {
        /// The received bytes are waiting for a backend connection.
        case awaitingBackend
        case needsMore
        case complete
        case failed(LocalResponseReason)
    }

    /// Forwards the body bytes received so far.
    static func forwardBody(of exchange: Exchange, now: UInt64) -> Progress {
        let connection = exchange.connection
        guard let upstream = exchange.upstream, case .attached = exchange.stateMachine.upstream else {
            connection.input.isStalled = true
            exchange.worker.memoryGuard?.watch(from: exchange.worker)
            return .awaitingBackend
        }
        guard var bytes = connection.input.unprocessedBytes.take() else { return .awaitingBackend }
        let hopNames = exchange.extras?.droppedRequestTrailers ?? HeaderNameSet()
        let result = exchange.requestBodyReader.read(&bytes, as: .asReceived, hopByHopNames: hopNames) { chunk in
            RequestReplay.keep(chunk, of: exchange)
            if let extras = exchange.extras {
                for observer in extras.requestBodyObservers { observer.bodyForwarded(chunk, FilterContext(exchange)) }
            }
            upstream.enqueue(chunk)
        }
        exchange.attempt?.needsFlush = true
        if let extras = exchange.extras, extras.bufferedBodyBytes > 0 {
            (extras.unsentBodyBytes, extras.bufferedBodyBytes) = (extras.bufferedBodyBytes, 0)
        }
        if bytes.readableBytes > 0 { connection.input.unprocessedBytes = bytes }
        let length = exchange.requestBodyReader.payloadBytes
        if length > exchange.maxBodySize { return .failed(.bodyTooLarge) }
        switch result {
        case .complete: return .complete
        case .needsMore:
            return SlowClientGuard.meetsMinimumUploadRate(exchange, receivedBytes: length, now: now)
                ? .needsMore : .failed(.bodyTimeout)
        case .failed: return .failed(.malformedBody)
        }
    }

    /// Tells the body's observers, once, that the whole request has been received.
    static func notifyObserversIfComplete(_ exchange: Exchange) {
        guard exchange.stateMachine.request == .complete, let extras = exchange.extras, !exchange.hasUnsentBody else {
            return
        }
        while let observer = extras.requestBodyObservers.popLast() { observer.requestEnded(FilterContext(exchange)) }
    }
}

extension Exchange {
    /// Attaches a backend connection and sends the part of the request received so far.
    func attach(_ upstream: UpstreamConnection, pool: PerLoopPoolState, now: UInt64) {
        self.upstream = upstream
        upstream.exchange = self
        self.stateMachine.upstreamAttached(reused: upstream.isReused)
        upstream.backend.counts.requests &+= 1
        self.pickContext.stickySession?.connected(to: upstream.backend)
        self.recordRequestSent(now: now)
        if let timeout = self.routeSettings?.attemptTimeout {
            RequestTimer.startAttemptTimer(for: self, timeout: timeout, now: now)
        }
        if upstream.proxyHeader != nil { UpstreamProxyProtocol.sendHeaderIfNeeded(upstream) }
        if self.extras?.usesConnectionBasedAuth == true { self.connection.pin(upstream) }
        if let head = self.requestHead, self.stateMachine.request == .complete, self.replayBody == nil {
            upstream.send(head)
        } else {
            // Queue the head without flushing, so that it is sent together with the buffered body bytes.
            if let head = self.requestHead { upstream.enqueue(head) }
            if let body = self.replayBody { upstream.enqueue(body) }
            self.attempt?.needsFlush = upstream.needsFlush
        }
        self.setDeadline(usingTimeoutsOf: pool, now: now)
        if let body = self.extras?.spooledBody { SpooledBodySender.begin(body, to: upstream) }
        // This call processes the client's buffered input, which may end the exchange.
        self.connection.backendAttached()
        upstream.resumeReading()
    }
}
