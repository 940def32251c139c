import Backends
import Certificates
import EventLoops
import HTTPWire
import Multiplexing
import NIOCore
import TLS

/// A multiplexed HTTP/2 connection to a backend, with one ``UpstreamHTTP2Stream`` per exchange.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class UpstreamHTTP2Connection: HTTP2Connection, @unchecked Sendable {
    /// The HTTP/2 settings and limits for backends.
    static let configuration = HTTP2Configuration(responseLimits: ResponseReader.headLimits)

    /// A strong reference to the backend's pool, which keeps the unowned HTTP/2 connection pool alive.
    let pool: PerLoopPoolState
    unowned(unsafe) let connectionPool: HTTP2ConnectionPool
    let backend: PerLoopBackendState
    /// The TLS state of the backend connection, or nil for cleartext HTTP/2 (h2c).
    let tls: TLSConnectionState?
    /// The host name that this connection is dedicated to, or nil if it can carry requests for any host.
    let dedicatedSNIHost: String?
    private var stateMachine: UpstreamHTTP2StateMachine
    private var pendingStreamRequesters: [any UpstreamStreamRequester] = []
    /// The connect attempt in progress, or nil once the connection is established.
    var connectAttempt: UpstreamConnection.ConnectAttempt?
    private var peerMaxConcurrentStreams: Int?
    var pingMonitor = HTTP2PingMonitor()
    /// The number of PING ACKs received as of the previous read, used to tell whether the next read contains one.
    var lastPingAckCount = 0
    /// Whether the backend has sent nothing since the last exchange began.
    var isAwaitingResponse = false
    /// Whether the connection was taken out of the pool because the backend is silent.
    var isUnresponsive = false
    var connectionError: (any Error)?
    /// When the last stream ended; the connection holds an ``IdleBudget`` permit while this is set.
    private(set) var idleSince: UInt64?
    /// Whether the backend's ``BackendConnections`` includes this connection.
    private var isCounted: Bool = false {
        didSet { if self.isCounted != oldValue { self.backend.shared.connections.addOpen(self.isCounted ? 1 : -1) } }
    }

    init(
        connectionPool: HTTP2ConnectionPool,
        pool: PerLoopPoolState,
        backend: PerLoopBackendState,
        tls: TLSConnectionState?,
        dedicatedHost: String?
    ) {
        self.connectionPool = connectionPool
        self.pool = pool
        self.backend = backend
        self.tls = tls
        self.dedicatedSNIHost = dedicatedHost
        self.stateMachine = UpstreamHTTP2StateMachine(
            configuredMaxStreams: pool.settings.maxConcurrentStreams,
            lastAdvertisedLimit: backend.http2MaxConcurrentStreams
        )
        super.init(Self.configuration, worker: pool.worker, isSecure: pool.shared.tls != nil)
    }

    /// Marks the HTTP/2 connection as established.
    func markEstablished() {
        // A draining connection still serves the exchanges that were already waiting.
        guard self.stateMachine.state == .connecting || !self.pendingStreamRequesters.isEmpty, self.transport != nil
        else {
            return
        }
        self.connectAttempt = nil
        self.stateMachine.opened()
        self.isCounted = true
        if !self.backend.isLender { self.pool.setLender(of: self.backend, hasIdle: true) }
        self.canSendFrames = true
        self.scheduleLivenessCheck()
        self.scheduleFlush()
    }

    private func scheduleLivenessCheck() {
        self.worker.timers.setDeadline(self, now: self.worker.now, after: HTTP2PingMonitor.checkInterval)
    }

    // MARK: Streams

    /// Whether the connection is writable and can open another stream.
    var canOpenAnotherStream: Bool { self.stateMachine.canOpenAnotherStream && self.transport?.isWritable != false }

    /// Whether the connection is open and has no streams.
    var isIdle: Bool { self.stateMachine.state == .open && self.stateMachine.streamCount == 0 }

    /// Whether new streams may start, subject to capacity.
    var acceptsStreams: Bool { self.stateMachine.state == .open }

    /// The number of open and pending streams.
    var streamCount: Int { self.stateMachine.streamCount }

    var isClosed: Bool { self.stateMachine.state == .closed }

    /// Queues a stream request.
    ///
    /// The requester is never called back before this method returns.
    func openStream(for requester: any UpstreamStreamRequester) {
        self.endIdle()
        self.stateMachine.streamBegan()
        self.pendingStreamRequesters.append(requester)
        self.isAwaitingResponse = true
        guard self.canSendFrames else { return }
        if self.stateMachine.streamCount == 1 { self.scheduleLivenessCheck() }
        self.scheduleFlush()
    }

    /// Removes and returns the pending stream requesters, which the caller must notify.
    func takePendingStreamRequesters() -> [any UpstreamStreamRequester] {
        let pendingStreamRequesters = self.pendingStreamRequesters
        self.pendingStreamRequesters = []
        return pendingStreamRequesters
    }

    /// Opens a stream for each pending stream request before frames are flushed.
    override func willFlush() {
        while self.canSendFrames, !self.pendingStreamRequesters.isEmpty {
            for requester in self.takePendingStreamRequesters() {
                guard !self.isClosed else {
                    requester.streamFailed(self.unsentRequestError)
                    continue
                }
                requester.streamOpened(
                    UpstreamHTTP2Stream(connection: self),
                    isReused: self.stateMachine.hasCompletedStream
                )
            }
        }
    }

    func streamEnded() {
        if !self.backend.isLender, self.acceptsStreams { self.pool.setLender(of: self.backend, hasIdle: true) }
        var keepsIdle: Bool = !self.isUnresponsive && self.pool.allowsKeepAlive(backend: self.backend)
        if keepsIdle, self.acceptsStreams, self.stateMachine.streamCount == 1 {
            keepsIdle = self.pool.acquireIdlePermit(at: self.backend)
            if keepsIdle { self.idleSince = self.worker.now }
        }
        self.perform(self.stateMachine.streamEnded(keepOpenIfIdle: keepsIdle))
        if self.dedicatedSNIHost != nil, self.isIdle { self.connectionPool.connectionBecameIdle(self) }
    }

    private func endIdle() {
        if self.idleSince.take() != nil { self.worker.idleBudget.release() }
    }

    // MARK: Closing

    /// Stops accepting streams, and closes once the current ones finish.
    func drain() { self.perform(self.stateMachine.drain()) }

    private func perform(_ action: UpstreamHTTP2StateMachine.Action) {
        switch action {
        case .none: break
        case .keep:
            self.worker.timers.setDeadline(self, now: self.worker.now, after: self.pool.settings.keepaliveTimeout)
        case .close: self.close()
        }
    }

    private func close() {
        self.isCounted = false
        self.flushSession()
        self.transport?.close()
    }

    /// Handles the connect timeout, the liveness check or the idle timeout, depending on the state.
    override func deadlineReached(now: UInt64) {
        if self.connectAttempt != nil {
            self.connectTimedOut(now: now)
        } else if self.stateMachine.streamCount > 0 {
            self.checkLiveness(now: now)
        } else {
            self.drain()
        }
    }

    /// Closes the connection with an error.
    func fail(_ error: any Error) {
        self.connectionError = self.connectionError ?? error
        self.markClosed()
        self.close()
    }

    /// Fails the connection after a protocol error or when the backend ends the session.
    override func sessionEnded() { if !self.isClosed { self.fail(ProtocolViolation()) } }

    /// The backend does not speak valid HTTP/2.
    private struct ProtocolViolation: Error {}

    /// Removes the connection from the pool and fails the pending stream requests.
    func markClosed() {
        self.stateMachine.closed()
        self.endIdle()
        self.isCounted = false
        self.connectionPool.remove(self)
        for requester in self.takePendingStreamRequesters() { requester.streamFailed(self.unsentRequestError) }
    }

    /// The error of a request that was still waiting for its stream when the connection closed.
    private var unsentRequestError: any Error {
        guard self.canSendFrames else { return self.connectionError ?? ChannelError.eof }
        return self.stateMachine.hasCompletedStream ? ConnectionRetiredError() : HTTP2BackendError.refused
    }

    // MARK: Events of the connection

    override func connected() { self.transportConnected() }

    override func tlsEstablished(_ negotiatedProtocol: String?) { self.handleALPNResult(negotiatedProtocol) }

    override func inputEnded() {
        // Mark the connection closed now, so that no stream is opened on it later in this event loop iteration.
        if self.canSendFrames { self.markClosed() }
        self.transport?.close()
    }

    override func connectionEnded(_ error: (any Error)?) {
        self.worker.timers.remove(self)
        self.connectionError = self.connectionError ?? error
        if self.tls != nil, self.connectAttempt?.isTCPConnected != false {
            let (name, isSecured) = (self.backend.shared.name, self.tls?.isEstablished == true)
            self.pool.shared.tls?.logIfEndedByTLSFailure(
                self.connectionError,
                backendName: name,
                host: self.dedicatedSNIHost,
                isHandshakeComplete: isSecured
            )
        }
        if let connectAttempt = self.connectAttempt.take(), !connectAttempt.isTCPConnected {
            self.connectFailed(connectAttempt.failover)
        } else {
            self.markClosed()
        }
        super.connectionEnded(error)
        self.worker.timers.remove(self)
    }

    override func framesArrived() {
        self.markResponsive()
        if let limit = self.session.peerMaxConcurrentStreams, limit != self.peerMaxConcurrentStreams {
            self.peerMaxConcurrentStreams = limit
            self.stateMachine.setStreamLimit(to: limit)
            self.backend.http2MaxConcurrentStreams = limit
        }
        guard self.session.hasReceivedGoAway, self.stateMachine.state == .open else { return }
        self.connectionPool.remove(self)
        self.drain()
    }
}
