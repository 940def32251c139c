import Backends
import ClientLimits
import EventLoops
import NIOCore
import Routing
import TLS

/// The end of a TCP stream: both sides finish, one fails and the other is reset, or Apus closes both.
extension TCPProxyStream {
    /// The nanoseconds that one side of a TCP stream may keep sending after the other has closed; the same as for HTTP.
    private static let lingerTimeout: UInt64 = 5_000_000_000
    /// The number of activity checks per idle timeout.
    ///
    /// Polling avoids reading the clock while forwarding.
    private static let checksPerIdleTimeout = 4
    /// The most bytes that a backend sends to end a session, such as a reply to QUIT and a TLS close_notify.
    private static let maxClosingBytes: UInt64 = 256

    // MARK: Idle timeout

    func startIdleTimer(now: UInt64) {
        self.consecutiveIdleChecks = 0
        self.setDeadline(
            .idleCheck,
            now: now,
            after: self.listener.current.settings.limitsAndTimeouts.idleTimeout / UInt64(Self.checksPerIdleTimeout)
        )
    }

    /// Checks whether any bytes were forwarded since the last check.
    func checkIdle(now: UInt64) {
        // The checks continue without a timeout, so that one that a reload sets also applies to open streams.
        if self.listener.current.settings.limitsAndTimeouts.isIdleUnlimited || self.hasSendQueueChangedSinceLastCheck()
        {
            self.consecutiveIdleChecks = 0
        }
        self.consecutiveIdleChecks += 1
        if self.consecutiveIdleChecks > Self.checksPerIdleTimeout {
            self.end(.idleTimeout)
        } else {
            self.setDeadline(
                .idleCheck,
                now: now,
                after: self.listener.current.settings.limitsAndTimeouts.idleTimeout / UInt64(Self.checksPerIdleTimeout)
            )
        }
    }

    /// Whether the client or backend has consumed any of the data queued for it since the last call.
    ///
    /// This counts as activity, since a slow receiver may take longer than the idle timeout to empty the send buffers.
    private func hasSendQueueChangedSinceLastCheck() -> Bool {
        let left: Int = self.undeliveredBytes
        defer { self.unsentBytesAtLastCheck = left }
        return left != self.unsentBytesAtLastCheck
    }

    /// Resets a connection that is still open after the other side's close and the linger timeout.
    ///
    /// The timeout restarts instead if the peer is still consuming queued data.
    func endLingering(now: UInt64) {
        if self.hasSendQueueChangedSinceLastCheck() {
            self.setDeadline(.lingering, now: now, after: Self.lingerTimeout)
        } else {
            self.clientSide?.connection.reset()
            self.backendSide?.connection.reset()
        }
    }

    // MARK: Connection events

    /// Handles a half-close.
    func inputEnded(_ side: TCPStreamSide) {
        if side.side == .client { self.recordClientClose() }
        // The client half-closed before sending a complete ClientHello, so continue without one.
        if self.stateMachine.phase == .readingPreamble, self.pendingPreambleSteps.first == .hello {
            self.continueWithoutClientHello()
        }
        // Input that ends during the PROXY header or the TLS handshake leaves that step incomplete, so end the stream.
        guard self.stateMachine.phase != .readingPreamble else {
            self.end(.clientGone)
            return
        }
        if side.side == .client { self.stats.bytesOutAtClientClose = self.stats.bytesOut }
        let now = self.worker.now
        let action = self.stateMachine.halfClosed(
            side.side,
            isWithinConnectTimeout: self.isWithinConnectTimeout(now: now)
        )
        if action == .retry {
            self.detachUpstream()
            self.backendFailed(.connectionTerminated, now: now)
        } else {
            self.perform(action, now: now)
        }
    }

    func sideClosed(_ side: TCPStreamSide) {
        let now = self.worker.now
        let wasConnecting = self.stateMachine.phase == .connecting
        var failure = side.failure
        if side.side == .client {
            self.recordClientClose()
            self.clientClosedDuringHandshake(failure)
            self.clientSide = nil
            self.backendSide?.stopForwarding()
            self.listener.metrics.openConnections -= 1
        } else {
            guard self.backendSide === side else { return }
            self.backendSide = nil
            self.clientSide?.stopForwarding()
            if wasConnecting {
                if let error = failure {
                    guard let reason = self.tryNextAddress(after: error, now: now) else { return }
                    failure = reason
                    if let backend = self.backend?.shared.name {
                        self.pool?.shared.tls?.handshakeFailed(reason, backendName: backend)
                    }
                }
                self.backend?.counts.connectFailures &+= 1
            }
        }
        let action = self.stateMachine.closed(
            side.side,
            withError: side.failure != nil,
            isWithinConnectTimeout: self.isWithinConnectTimeout(now: now)
        )
        let reason = self.closeReason(of: side, failure: failure, wasConnecting: wasConnecting)
        if action == .retry {
            self.backendFailed(reason, now: now)
        } else {
            if side.side == .backend { self.releaseLease() }
            if case .reset = action, self.stats.failureReason == nil {
                self.stats.failureReason = reason
                if reason.isBackendFailure, let pool = self.pool, let backend = self.backend {
                    // Once the backend has responded, the client could know which one it has.
                    if self.stats.bytesOut == 0 { pool.observe(BackendFailure(reason), at: backend) }
                    self.worker.unloggedFailures.add(
                        BackendFailure(reason),
                        of: backend.shared,
                        pool: pool.settings.name
                    )
                }
            }
            self.perform(action, now: now)
        }
        if self.clientSide == nil, self.backendSide == nil { self.releaseResourcesAndLog(now: now) }
    }

    /// Whether the backend connection is younger than the connect timeout, so that its close counts as a connect
    /// failure.
    private func isWithinConnectTimeout(now: UInt64) -> Bool {
        guard let pool = self.pool else { return false }
        return now &- self.stats.connectedAt < pool.settings.connectTimeout
    }

    /// Returns the reason for a premature close.
    private func closeReason(of side: TCPStreamSide, failure: (any Error)?, wasConnecting: Bool) -> LocalResponseReason
    {
        guard side.side == .backend else { return .clientGone }
        if failure is WritePermit.Denied { return .backendWithdrawn }
        if wasConnecting { return failure.map { LocalResponseReason(connectError: $0) } ?? .backendUnreachable }
        // With TLS 1.3, a backend rejects a missing or invalid client certificate only after the handshake.
        let isRejection = failure.flatMap { BackendTLSError($0) }?.kind == .alert
        if isRejection { return .tlsAlertReceived }
        return self.isSessionFinished || self.isEmptyProbe ? .resetAfterClose : .connectionTerminated
    }

    /// Whether the client has closed after the backend's response, even if its close is still unread.
    ///
    /// A server that exits without reading the client's last bytes, such as a TLS close_notify, then sends a reset
    /// (RFC 2525 section 2.17). A client that half-closes before the response still needs all of it.
    private var isSessionFinished: Bool {
        guard let bytesBeforeClose = self.stats.bytesOutAtClientClose else {
            return self.stats.bytesOut > 0 && self.clientSide?.connection.hasPeerClosed == true
        }
        return bytesBeforeClose > 0 && self.stats.bytesOut - bytesBeforeClose <= Self.maxClosingBytes
    }

    func perform(_ action: TCPStreamStateMachine.Action, now: UInt64) {
        switch action {
        case .none, .retry: break
        case .finish(.client): self.clientSide?.connection.endOutput()
        case .finish(.backend): self.backendSide?.connection.endOutput()
        case .reset(.client): self.clientSide?.connection.reset()
        case .reset(.backend): self.backendSide?.connection.reset()
        case .linger(let side):
            self.setDeadline(.lingering, now: now, after: Self.lingerTimeout)
            (side == .client ? self.clientSide : self.backendSide)?.readMore()
        }
    }

    // MARK: Closing

    /// Closes both connections immediately.
    ///
    /// - Parameters:
    ///   - reason: The reason to record, or nil if it is counted elsewhere.
    ///   - sendReset: Whether to reset them, so that truncated data is not mistaken for complete.
    func end(_ reason: LocalResponseReason?, sendReset: Bool = true) {
        guard self.stateMachine.phase != .finished else { return }
        self.stateMachine.markFinished()
        self.stats.failureReason = self.stats.failureReason ?? reason
        if self.isQueued { self.pool?.admission.dequeue(self) }
        if sendReset { self.clientSide?.connection.reset() } else { self.clientSide?.connection.close() }
        self.backendSide?.connection.reset()
    }

    /// Records that the stream timed out in the queue, or that its client left meanwhile.
    func observeWastedWait(now: UInt64) {
        guard let pool = self.pool, pool.hasConnectionLimits, now &- self.arrivalTime >= Exchange.minAbandonedWait
        else { return }
        self.worker.observations.addQueueLoss(in: pool)
    }

    private func releaseResourcesAndLog(now: UInt64) {
        // May be called twice, since ending one connection can end the other.
        guard !self.stats.isLoggedAndCounted else { return }
        self.stats.isLoggedAndCounted = true
        self.worker.timers.remove(self)
        if self.isQueued { self.pool?.admission.dequeue(self) }
        self.releaseLease()
        self.stickySession = nil
        if self.backend == nil, self.stats.failureReason == .queueTimeout || self.stats.failureReason == .clientGone {
            self.observeWastedWait(now: now)
        }
        if let tls = self.clientTLS { self.listener.handshakeQueue.remove(tls) }
        self.clientHelloHandler = nil
        self.worker.tcpStreams.remove(self)
        self.worker.clients.capacity.connectionSemaphore.release()
        self.clientSlotWait.take()?.cancel()
        self.clientLimitSlot?.release()
        if self.countsAsInFlight { self.worker.inFlightCount -= 1 }

        guard !self.isEmptyProbe else { return }
        if let reason = self.stats.failureReason {
            self.worker.unloggedFailures.add(reason, listener: self.listener.name, pool: self.pool?.settings.name)
            if let pool = self.pool {
                pool.metrics.errorsByReason.increment(Int(reason.rawValue))
            } else {
                self.listener.metrics.errorsByReason[Int(reason.rawValue)] &+= 1
            }
        }
        // Skip the access log for a stream that ended before routing with no failure reason, as after a failed TLS handshake.
        if self.countsAsInFlight || self.stats.failureReason != nil {
            self.worker.accessLog?.write(self, now: now)
        }
    }
}
