import Backends
import Certificates
import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// A multiplexed HTTP/2 connection to a backend, with one ``UpstreamStream`` per exchange.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class UpstreamHTTP2: HTTP2Connection, @unchecked Sendable {
    /// The HTTP/2 settings and limits for backends.
    static let configuration = HTTP2Configuration(asking: ResponseReader.limits)

    /// Keeps the unowned connection pool alive.
    let pool: LoopPool
    unowned(unsafe) let lane: HTTP2ConnectionPool
    let backend: LoopBackend
    /// Nil for cleartext HTTP/2.
    let tls: TLSConnectionState?
    /// The host that this connection is dedicated to, or nil if it serves all.
    let host: String?
    private var machine: UpstreamHTTP2StateMachine
    private var waiting: [any StreamOwner] = []
    /// The state of connecting; nil once the connection is established.
    var opening: UpstreamHandler.ConnectAttempt?
    private var streamLimit: Int?
    var silence = HTTP2PingMonitor()
    /// The session's PING ACK count when the backend last sent data.
    var pongs = 0
    /// Whether the backend has sent nothing since the last exchange began.
    var isAnswerAwaited = false
    /// Whether the connection was taken out of the pool because the backend is silent.
    var isSilent = false
    var fault: (any Error)?

    init(lane: HTTP2ConnectionPool, pool: LoopPool, backend: LoopBackend, tls: TLSConnectionState?, host: String?) {
        self.lane = lane
        self.pool = pool
        self.backend = backend
        self.tls = tls
        self.host = host
        self.machine = UpstreamHTTP2StateMachine(
            most: pool.settings.concurrentStreams,
            lastLimit: backend.streamLimit
        )
        super.init(Self.configuration, worker: pool.worker, isSecure: pool.shared.tls != nil)
    }

    /// Marks the HTTP/2 connection as established.
    func opened() {
        // A draining connection still serves the exchanges that were already waiting.
        guard self.machine.state == .connecting || !self.waiting.isEmpty, self.bytes != nil else { return }
        self.opening = nil
        self.machine.opened()
        self.isReady = true
        self.watchSilence()
        self.flushLater()
    }

    private func watchSilence() { self.worker.timers.set(self, now: self.worker.now, after: HTTP2PingMonitor.time) }

    // MARK: Streams

    /// Whether another exchange may have a stream now.
    var hasRoom: Bool { self.machine.hasRoom && self.bytes?.isWritable != false }

    /// Whether the connection is open and has no streams.
    var isIdle: Bool { self.machine.state == .open && self.machine.streams == 0 }

    /// Whether new streams may start, subject to capacity.
    var takesStreams: Bool { self.machine.state == .open }

    var isOver: Bool { self.machine.state == .closed }

    /// Queues a stream request.
    ///
    /// The owner is never called back before this returns.
    func open(for owner: any StreamOwner) {
        self.machine.streamBegan()
        self.waiting.append(owner)
        self.isAnswerAwaited = true
        guard self.isReady else { return }
        if self.machine.streams == 1 { self.watchSilence() }
        self.flushLater()
    }

    /// Removes and returns the waiting owners, which the caller must notify.
    func takeWaiting() -> [any StreamOwner] {
        let waiting = self.waiting
        self.waiting = []
        return waiting
    }

    /// Opens streams for the waiting owners.
    override func turnBegins() {
        while self.isReady, !self.waiting.isEmpty {
            for owner in self.takeWaiting() {
                guard !self.isOver else {
                    // The connection closed before the backend saw this request, so it is safe to retry.
                    owner.streamFailed(HTTP2BackendError.refused)
                    continue
                }
                owner.streamOpened(UpstreamStream(connection: self), isReused: self.machine.isUsed)
            }
        }
    }

    func streamEnded() {
        let keepsIdle = !self.isSilent && self.pool.mayKeep(backend: self.backend)
        self.perform(self.machine.streamEnded(keepsIdle: keepsIdle))
        if self.host != nil, self.isIdle { self.lane.becameIdle(self) }
    }

    // MARK: Closing

    /// Stops accepting streams, and closes once the current ones finish.
    func leave() { self.perform(self.machine.leave()) }

    private func perform(_ action: UpstreamHTTP2StateMachine.Action) {
        switch action {
        case .none: break
        case .keep: self.worker.timers.set(self, now: self.worker.now, after: self.pool.settings.keepaliveTimeout)
        case .close: self.close()
        }
    }

    private func close() {
        self.flushSession()
        self.bytes?.close()
    }

    /// Handles the connect timeout, the liveness check or the idle timeout, depending on the state.
    override func deadlineReached(now: UInt64) {
        if self.opening != nil {
            self.openingIsLate(now: now)
        } else if self.machine.streams > 0 {
            self.lookAtSilence(now: now)
        } else {
            self.leave()
        }
    }

    /// Closes the connection with an error.
    func fail(_ error: any Error) {
        self.fault = self.fault ?? error
        self.ended()
        self.close()
    }

    /// Fails the connection after a protocol error or when the backend ends the session.
    override func sessionEnded() { if !self.isOver { self.fail(ProtocolViolation()) } }

    /// The backend does not speak valid HTTP/2.
    private struct ProtocolViolation: Error {}

    /// Removes the connection from the pool and fails the owners waiting for a stream.
    func ended() {
        self.machine.closed()
        self.lane.remove(self)
        let reason: any Error = self.isReady ? HTTP2BackendError.refused : self.fault ?? ChannelError.eof
        for owner in self.takeWaiting() { owner.streamFailed(reason) }
    }

    // MARK: Events of the connection

    override func connected() { self.accepted() }

    override func secured(_ agreed: String?) { self.agreed(on: agreed) }

    override func inputEnded() {
        // Owners that wait must not get a stream in what is left of this iteration.
        if self.isReady { self.ended() }
        self.bytes?.close()
    }

    override func connectionEnded(_ error: (any Error)?) {
        self.worker.timers.remove(self)
        self.fault = self.fault ?? error
        if self.tls != nil, self.opening?.isAccepted != false {
            let (name, isSecured) = (self.backend.shared.name, self.tls?.isEstablished == true)
            self.pool.shared.tls?.connectionEnded(self.fault, at: name, host: self.host, isSecured: isSecured)
        }
        if let opening = self.opening.take(), !opening.isAccepted {
            self.connectFailed(opening.round)
        } else {
            self.ended()
        }
        super.connectionEnded(error)
        self.worker.timers.remove(self)
    }

    override func framesArrived() {
        self.heard()
        if let limit = self.session.streamLimit, limit != self.streamLimit {
            self.streamLimit = limit
            self.machine.limited(to: limit)
            self.backend.streamLimit = limit
        }
        guard self.session.isLeaving, self.machine.state == .open else { return }
        self.lane.remove(self)
        self.leave()
    }
}
