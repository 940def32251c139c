import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Events of an exchange's two connections, other than an answer's bytes, and of its deadline.
extension Exchange {
    // MARK: The backend's connection

    /// Opens a connection to the backend at which the request has a slot.
    func connect(to backend: LoopBackend, of pool: LoopPool, now: UInt64) {
        self.machine.connecting()
        // Connecting has a deadline of its own.
        self.worker.timers.clear(self.connection)
        if !pool.connect(backend: backend, for: self) {
            self.proceed(Failover.connectFailed(self, .backendUnreachable, now: now), now: now)
        }
    }

    /// A connection opened for this exchange is established.
    func upstreamConnected(_ upstream: UpstreamHandler) {
        guard let pool = self.pool else { return }
        pool.backendReached()
        self.attach(upstream, pool: pool, now: self.worker.now)
    }

    /// A connection for this exchange could not be established.
    func upstreamConnectFailed(error: any Error) {
        let now = self.worker.now
        if case StreamFailure.refused = error, let pool = self.pool {
            // The HTTP/2 connection was established, and ended just before this exchange got its stream.
            self.proceed(Failover.attemptFailed(self, .refused, pool: pool, now: now), now: now)
        } else {
            self.proceed(Failover.connectFailed(self, AnswerReason(connectError: error), now: now), now: now)
        }
    }

    /// A connection of this exchange ended.
    func upstreamClosed(_ upstream: UpstreamHandler, error: (any Error)?) {
        let now = self.worker.now
        guard !Hedge.lose(upstream, of: self, after: .connection(.connectionTerminated), now: now),
            self.upstream === upstream
        else { return }
        self.upstream = nil
        self.proceed(Failover.connectionClosed(self, upstream, error: error, now: now), now: now)
    }

    /// Sends what was queued for the backend.
    func flushBackend() {
        guard self.attempt?.needsFlush == true else { return }
        self.attempt?.needsFlush = false
        self.upstream?.flush()
    }

    /// The backend can take bytes again: the client is waited for now, and its timeout begins anew.
    func upstreamBecameWritable() {
        if self.machine.request == .receivingBody {
            let now = self.worker.now
            self.extras?.pace?.waitBegan(now: now)
            self.arm(now: now)
        }
        self.connection.resumeReading()
    }

    /// All bytes of one read from a backend were used: flushes the answer to the client.
    func responseReadComplete() {
        if let compressed = self.extras?.compressed { compressed.backendPaused() }
        self.connection.flush()
    }

    /// The backend has ended its sending direction; only a tunnel goes on then.
    func upstreamFinished() { Tunnel.backendFinished(in: self, now: self.worker.now) }

    /// Whether bytes of the backend can be taken now.
    var isClientWritable: Bool { self.connection.isWritable && self.extras?.compressed?.isBusy != true }

    // MARK: The client's connection

    /// Uses bytes of the client; false when the rest has to wait, or the exchange is over.
    func useInput() -> Bool {
        switch self.machine.request {
        case .receivingBody:
            // Without a copy of the body, which would have to be copied again before it grows.
            let purpose = self.extras?.pause?.purpose
            switch purpose {
            case .route: return BodyRouting.lookAtBody(of: self)
            case .body: return RequestBuffering.gather(self)
            case .authentication, .file, nil: return self.forwardBody()
            }
        case .tunnel:
            Tunnel.forwardInput(of: self)
            return false
        case .complete, .idle:
            self.connection.input.isStalled = true
            return false
        }
    }

    /// Sends the backend what has arrived of the request's body; false when the rest has to wait, or the exchange is over.
    private func forwardBody() -> Bool {
        let now = self.worker.now
        switch RequestSender.forwardBody(of: self, now: now) {
        case .waits: break
        case .needsMore: self.arm(now: now)
        case .complete:
            self.machine.requestEnded()
            self.noteSent(now: now)
            self.arm(now: now)
            if self.extras != nil { Mirroring.send(self, now: now) }
            return true
        case .failed(let reason): self.giveUp(reason, now: now)
        }
        return false
    }

    /// Whether more can be read from the client: at most one read is buffered.
    var takesInput: Bool {
        switch self.machine.request {
        case .idle, .complete:
            return self.connection.isWritable && self.connection.input.bytes == nil
        case .receivingBody, .tunnel:
            guard case .attached = self.machine.upstream, let upstream = self.upstream else { return true }
            return upstream.isWritable
        }
    }

    /// The client can take bytes again, or no more for now; false when it was too slow and has lost its connection.
    func clientWritabilityChanged(now: UInt64) -> Bool {
        guard SlowClient.keepsReading(self, now: now) else { return false }
        if self.connection.isWritable {
            self.extras?.compressed?.clientResumed()
            if self.isClientWritable { self.upstream?.resumeReading() }
            self.extras?.earlier?.connection?.resumeReading()
            if let file = self.extras?.file { file.goOn(self, now: now) }
        }
        return true
    }

    /// The client has ended its sending direction, which need not mean that it wants no answer.
    func clientFinished(now: UInt64) {
        switch self.machine.request {
        case .tunnel: Tunnel.clientFinished(in: self, now: now)
        case .complete where self.awaitsReturn: self.answer(self.reasonOfWaiting, now: now)
        // The client may be gone, while other requests wait for a free backend.
        case .receivingBody where self.isWaiting, .complete where self.isWaiting: self.abort(.clientGone, now: now)
        case .receivingBody where !self.connection.input.isStalled: self.abort(.clientGone, now: now)
        case .complete where self.pool?.settings.abortsOnClose == true: self.abort(.clientGone, now: now)
        case .idle, .receivingBody, .complete: break
        }
    }

    func clientGone(now: UInt64) {
        // True only for a tunnel in which both sides have finished.
        let isOver = self.machine.response == .complete
        if isOver { Tunnel.leaveBackend(of: self, now: now) }
        self.breakOff(isOver ? nil : .clientGone, now: now)
    }

    // MARK: Time

    /// Sets the deadline of the exchange's next step.
    func arm(now: UInt64) {
        if let pool = self.pool { self.arm(pool, now: now) }
    }

    /// The same for callers that have the exchange's pool at hand.
    func arm(_ pool: LoopPool, now: UInt64) {
        self.connection.arm(.exchange, now: now, after: ExchangeDeadline.time(of: self, pool))
    }

    /// The exchange's next step did not come in time.
    func deadlineReached(now: UInt64) { self.proceed(ExchangeDeadline.reached(by: self, now: now), now: now) }
}
