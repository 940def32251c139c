import Backends
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Decides what follows when a backend fails: the request goes to another one where that is safe, else the client gets an error.
enum Failover {
    /// What an exchange does after a failure, or when something did not come in time.
    enum Step: ~Copyable {
        /// Nothing: a backend has the request, or the rest of the answer is being written.
        case wait
        /// Its request goes to this backend.
        case send(Lease, LoopPool)
        /// It gets a connection of its own to the backend that it has.
        case reconnect(LoopBackend, LoopPool)
        /// Its request goes to a backend again; the reason is the answer when none is left.
        case pick(LoopPool, orAnswer: AnswerReason)
        /// No backend is left for it, for this reason; it waits where one may come back soon.
        case lackBackend(LoopPool, AnswerReason)
        /// It is over; the reason is nil where all of the answer has come.
        case finish(AnswerReason?)
        /// The client gets this error, or a broken connection when an answer has begun.
        case giveUp(AnswerReason)
    }

    /// A connection for an exchange could not be established.
    static func connectFailed(_ exchange: Exchange, _ reason: AnswerReason, now: UInt64) -> Step {
        guard let pool = exchange.pool else { return .wait }
        exchange.backend?.counts.connectFailures &+= 1
        return self.attemptFailed(exchange, .connect(reason), pool: pool, now: now)
    }

    /// The connection to the backend ended.
    static func connectionClosed(
        _ exchange: Exchange,
        _ upstream: UpstreamHandler,
        error: (any Error)?,
        now: UInt64
    ) -> Step {
        guard let pool = exchange.pool else { return .wait }
        if exchange.machine.isTunnel { return .finish(Tunnel.backendClosed(of: exchange, error: error)) }
        if exchange.machine.response == .receivingBody { return self.answerEnded(exchange, upstream, error: error) }
        if Tunnel.isWithoutWay(exchange, pool: pool) { return .giveUp(.notImplemented) }
        if exchange.hasAnswerBegun {
            if Hedge.fallBack(exchange, after: .connection(.responseIncomplete), now: now) { return .wait }
            return self.backendFailed(exchange, .responseIncomplete)
        }
        if let failure = error as? StreamFailure {
            return self.streamFailed(exchange, failure, pool: pool, now: now)
        }
        // With TLS 1.3 a backend that refuses this node's certificate, or misses one, says so only after the handshake.
        let isRefusal = error.flatMap { BackendTLSError($0) }?.kind == .alert
        return self.attemptFailed(exchange, .closed, because: isRefusal ? .tlsAlertReceived : nil, pool: pool, now: now)
    }

    /// The connection ended behind the head of an answer.
    private static func answerEnded(_ exchange: Exchange, _ upstream: UpstreamHandler, error: (any Error)?) -> Step {
        // Request bytes that could not be written show that the backend did not end the connection in an orderly way.
        let isBroken = error != nil || (exchange.machine.request == .receivingBody && !upstream.isWritable)
        let isWhole = exchange.answerBody.isComplete || (exchange.answerBody.endsByClosing && !isBroken)
        if isWhole, let compressed = exchange.extras?.compressed {
            compressed.backendEnded()
            return .wait
        }
        guard exchange.answerBody.endsByClosing, !isBroken else {
            return self.backendFailed(exchange, .responseIncomplete)
        }
        // The connection's end is the end of an answer that has neither length nor chunks.
        if !exchange.isHTTP10 { exchange.write(BodyReader.lastChunk) }
        return .finish(nil)
    }

    // MARK: Attempts

    /// An attempt has failed before a byte of its answer: another one follows where the state machine allows it.
    ///
    /// `because`: A more precise reason than the failure itself gives.
    static func attemptFailed(
        _ exchange: Exchange,
        _ failure: ExchangeStateMachine.AttemptFailure,
        because reason: AnswerReason? = nil,
        pool: LoopPool,
        now: UInt64
    ) -> Step {
        let fault = failure.reason.isBackendFailure ? BackendFailure(failure) : nil
        let isStale = exchange.machine.isStale(failure)
        if Hedge.fallBack(exchange, after: fault, mayBeAskedAgain: isStale, now: now) { return .wait }
        let action = exchange.machine.attemptFailed(
            failure,
            isAffordable: Retrying.acquire(for: exchange, pool: pool, now: now)
        )
        guard let failed = exchange.backend else { return .wait }
        exchange.endAttempt()
        pool.returnWatch?.isReached = false
        // While a request waits for a backend to come back, each further refusal says only that it is not back yet.
        let isKnown = exchange.extras?.awaited != nil && exchange.machine.mayAwaitBackend
        if action != .retryFresh, !isKnown, let fault {
            pool.recordFailure(fault, backend: failed, of: exchange.requestMark)
        }
        switch action {
        case .retryFresh: exchange.isFreshRequired = true
        case .retryElsewhere: exchange.tried.insert(failed)
        case .answer(let failed): return .lackBackend(pool, reason ?? failed)
        }
        if !isKnown { self.noteRetry(of: exchange, after: .connection(reason ?? failure.reason), backend: failed) }
        return .pick(pool, orAnswer: reason ?? failure.reason)
    }

    /// Gives up a backend that has not begun to answer, before the request goes to another one.
    static func leaveBackend(_ exchange: Exchange, _ pool: LoopPool, after failure: BackendFailure) {
        guard let failed = exchange.backend else { return }
        exchange.endAttempt()
        pool.recordFailure(failure, backend: failed, of: exchange.requestMark)
        exchange.tried.insert(failed)
        self.noteRetry(of: exchange, after: failure, backend: failed)
    }

    /// Counts and logs that another backend gets the request, since this one failed.
    ///
    /// `isHedge`: Whether this backend goes on working on the request.
    static func noteRetry(
        of exchange: Exchange,
        after failure: BackendFailure,
        backend: LoopBackend,
        isHedge: Bool = false
    ) {
        exchange.record.retries += 1
        backend.counts.retries &+= 1
        if exchange.span != nil { Spans.note(failure, of: backend, in: exchange, isHedge: isHedge) }
        guard exchange.logLine != nil else { return }
        exchange.useExtras().failedAttempts.addAttempt(failure, of: backend.shared.name)
    }

    /// Checks found the backend down: a request that it has not begun to answer goes elsewhere where that is safe.
    ///
    /// A tunnel is closed, so that its client can connect again and get another backend; one to a host that is gone would stay
    /// silent until its timeout.
    static func backendWentDown(
        _ exchange: Exchange,
        _ failed: LoopBackend,
        of pool: LoopPool,
        now: UInt64
    ) -> Step {
        if exchange.machine.isTunnel { return .finish(.backendDown) }
        guard let own = exchange.pool, exchange.attempt != nil, !exchange.hasAnswerBegun,
            !Hedge.fallBack(exchange, after: .connection(.backendDown), now: now), exchange.machine.backendWentDown()
        else { return .wait }
        self.leaveBackend(exchange, own, after: .connection(.backendDown))
        if own !== pool {
            // The exchange began before a reload, in the former pool.
            exchange.changePool(to: pool)
            exchange.tried.insert(failed)
        }
        return .pick(pool, orAnswer: .connectionTerminated)
    }

    // MARK: Final failures

    static func backendFailed(_ exchange: Exchange, _ reason: AnswerReason) -> Step {
        if exchange.attempt != nil, let backend = exchange.backend {
            exchange.pool?.recordFailure(BackendFailure(reason), backend: backend, of: exchange.requestMark)
        }
        return .giveUp(reason)
    }

    /// The backend's answer is refused: it breaks a rule, and there is no sensible way to understand it.
    static func answerRefused(_ exchange: Exchange, _ fault: AnswerFault) -> Step {
        if let pool = exchange.pool, Tunnel.isWithoutWay(exchange, pool: pool) { return .giveUp(.notImplemented) }
        exchange.useExtras().fault = fault
        return self.backendFailed(exchange, .invalidResponse)
    }

    /// The stream of an exchange with a backend that speaks HTTP/2 ended before a byte of its answer.
    private static func streamFailed(
        _ exchange: Exchange,
        _ failure: StreamFailure,
        pool: LoopPool,
        now: UInt64
    ) -> Step {
        switch failure {
        case .refused: return self.attemptFailed(exchange, .refused, pool: pool, now: now)
        case .reset: return self.attemptFailed(exchange, .reset, pool: pool, now: now)
        case .malformed where Hedge.fallBack(exchange, after: .invalid, now: now): return .wait
        case .noTunnels where Hedge.fallBack(exchange, now: now): return .wait
        case .malformed(let fault): return self.answerRefused(exchange, fault)
        case .otherProtocol:
            return self.answerRefused(exchange, AnswerFault("the backend does not agree on HTTP/2"))
        case .noTunnels:
            // It takes no HTTP/2 streams for other protocols: it is asked over a new HTTP/1.1 connection.
            guard let backend = exchange.backend else { return .wait }
            backend.lacksTunnels = true
            return .reconnect(backend, pool)
        }
    }
}

extension ExchangeStateMachine.AttemptFailure {
    /// The answer when no other backend is left to try.
    var reason: AnswerReason {
        switch self {
        case .connect(let reason): reason
        case .closed, .reset, .refused: .connectionTerminated
        }
    }
}

extension BackendFailure {
    init(_ attempt: ExchangeStateMachine.AttemptFailure) {
        self =
            switch attempt {
            case .connect, .closed: .connection(attempt.reason)
            // Only one stream failed, and its connection goes on with others.
            case .reset, .refused: .invalid
            }
    }
}

extension Exchange {
    /// Does what follows when a backend has failed, or when something did not come in time.
    func proceed(_ step: consuming Failover.Step, now: UInt64) {
        switch consume step {
        case .wait: break
        case .send(let lease, let pool): self.send(lease, of: pool, now: now)
        case .reconnect(let backend, let pool): self.connect(to: backend, of: pool, now: now)
        case .pick(let pool, let reason): self.pick(from: pool, orAnswer: reason, now: now)
        case .lackBackend(let pool, let reason): self.lackBackend(in: pool, because: reason, now: now)
        case .finish(let reason): self.finish(reason, now: now)
        case .giveUp(let reason): self.giveUp(reason, now: now)
        }
    }
}
