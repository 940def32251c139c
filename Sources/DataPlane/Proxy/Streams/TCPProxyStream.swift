import Backends
import Balancing
import Base
import ClientLimits
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// A proxied TCP stream: a client connection and its backend connection.
///
/// This class performs the actions that ``TCPStreamStateMachine`` returns. Each ``TCPStreamSide`` forwards the bytes that it
/// receives. Confined to its event loop.
final class TCPProxyStream: TimerWheelEntry, PoolWaiter {
    enum DeadlinePurpose {
        /// The deadline for the next PROXY header, ClientHello or TLS handshake step.
        case preamble
        case queue
        /// The deadline for connecting to a backend, including the TLS handshake.
        case connecting
        /// The time of the next idle timeout check.
        case idleCheck
        /// The deadline for the remaining connection to close after the other has closed.
        case lingering
    }

    /// The steps that precede the client's payload, in order.
    enum PreambleStep {
        case proxyHeader
        case hello
        case handshake
    }

    let worker: Worker
    let listener: PerLoopListenerState
    /// The address of the socket's peer, which a PROXY header does not change.
    var peerAddress: IPAddress?
    /// The version of the listener's client CAs when the connection was accepted.
    let clientCAGeneration: UInt32
    /// The configuration that the stream began with, until the stream is routed.
    var pinnedSnapshot: ListenerSnapshot?
    var snapshot: ListenerSnapshot { self.pinnedSnapshot ?? self.listener.current }
    var stateMachine = TCPStreamStateMachine()
    var deadlinePurpose = DeadlinePurpose.preamble

    /// The client connection, or nil before it is attached and after it closes.
    var clientSide: TCPStreamSide?
    var pendingPreambleSteps: [PreambleStep] = []
    /// Reads the ClientHello when Apus terminates TLS; nil once it is done.
    var clientHelloHandler: ClientHelloHandler?
    /// Reads the ClientHello where TLS is passed through.
    var clientHelloReader = ClientHelloReader()
    var clientTLS: DownstreamTLSState?
    var clientHello: ClientHello?
    var clientInfo = EffectiveClientInfo()
    /// The slot that counts this TCP stream against the listener's per-client limit (`client_limit`), if one is set.
    var clientLimitSlot: ClientConnectionSlot?
    /// Set while the stream waits for that slot.
    var clientSlotWait: ClientSlotWait?
    /// The client's PROXY header; nil without one.
    var proxyHeader: ProxyProtocolHeader?
    /// The client bytes buffered until the backend connects.
    ///
    /// This holds the data of one read or, if the client half-closed, everything that was in the socket's receive
    /// buffer.
    var pendingClientInput: ByteBuffer?

    // The pool that the stream was routed to, if any.
    var pool: PerLoopPoolState?
    var backend: PerLoopBackendState?
    /// The lease that counts this stream as in flight at ``backend``, if any.
    var lease: BackendLease?
    var backendSide: TCPStreamSide?
    /// The backend addresses being tried; nil once connecting has succeeded or failed.
    var addressFailover: BackendAddressFailover?
    var triedBackends = TriedBackends()
    var stickySession: SessionAffinity?

    var stats = TCPStreamStats()
    /// Whether the stream counts as in flight, which starts with backend selection.
    var countsAsInFlight = false
    /// The number of consecutive idle checks without traffic.
    var consecutiveIdleChecks = 0
    /// The bytes still queued for the client and the backend at the last timeout check.
    var unsentBytesAtLastCheck = 0
    /// Whether the client sent the last bytes that were forwarded.
    private(set) var awaitsReply: Bool = false
    /// Whether the stream's backend has been drained with a deadline.
    var isBackendDraining: Bool = false
    /// When the stream last had traffic during a drain, in monotonic nanoseconds; 0 if it has had none.
    var lastTrafficInDrain: UInt64 = 0

    // Intrusive list links for the worker's stream list and the pool's wait queue.
    var nextStream: TCPProxyStream?
    unowned(unsafe) var previousStream: TCPProxyStream?
    var isQueued = false
    var nextWaiter: (any PoolWaiter)?
    unowned(unsafe) var previousWaiter: (any PoolWaiter)?
    var arrivalTime: UInt64 { self.stats.startedAt }

    init(worker: Worker, listener: PerLoopListenerState) {
        self.worker = worker
        self.listener = listener
        self.clientCAGeneration = listener.clientCAGeneration
        self.pinnedSnapshot = listener.current
    }

    // MARK: Bytes

    /// Counts forwarded bytes and resets the idle timeout.
    func bytesForwarded(_ count: Int, from side: TCPStreamStateMachine.Side) {
        self.consecutiveIdleChecks = 0
        self.stateMachine.bytesForwarded()
        self.awaitsReply = side == .client
        if self.worker.isDraining || self.isBackendDraining { self.lastTrafficInDrain = self.worker.now }
        switch side {
        case .client:
            self.stats.countBytesIn(count)
        case .backend:
            if self.stats.bytesOut == 0, let backend = self.backend {
                self.pool?.recordSuccess(backend: backend, after: self.worker.now &- self.stats.connectedAt)
            }
            self.stats.countBytesOut(count)
        }
    }

    /// Records bytes that were dropped because the other side can no longer receive.
    ///
    /// This does not reset the idle timeout, but it rules out failover, since another backend would miss them.
    func bytesDiscarded() { self.stateMachine.bytesForwarded() }

    /// The forwarded bytes that the client or the backend has yet to acknowledge.
    var undeliveredBytes: Int {
        (self.clientSide?.connection.unacknowledgedBytes ?? 0) + (self.backendSide?.connection.unacknowledgedBytes ?? 0)
    }

    /// Whether to read from one side while no data is being forwarded, either to complete connection setup or to detect
    /// a close.
    ///
    /// The client's payload stays in the kernel until a backend is connected.
    func shouldRead(from side: TCPStreamStateMachine.Side) -> Bool {
        switch self.stateMachine.phase {
        case .readingPreamble: !self.isPreambleDeferred
        case .open, .finished: true
        case .pickingBackend, .connecting: side == .backend
        }
    }

    // MARK: Time

    /// Sets the stream's timeout, replacing any previous one.
    func setDeadline(_ deadlinePurpose: DeadlinePurpose, now: UInt64, after nanoseconds: UInt64) {
        self.deadlinePurpose = deadlinePurpose
        self.worker.timers.setDeadline(self, now: now, after: nanoseconds)
    }

    override func deadlineReached(now: UInt64) {
        switch self.deadlinePurpose {
        case .preamble: self.preambleTimedOut(now: now)
        case .queue: if !self.moveSession(now: now) { self.end(.queueTimeout) }
        case .connecting: self.connectTimedOut(now: now)
        case .idleCheck: self.checkIdle(now: now)
        case .lingering: self.endLingering(now: now)
        }
    }
}
