import Backends
import Balancing
import Base
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing
import TLS

/// Sends one event loop's mirrored requests to one pool, dropping those beyond a concurrency limit.
///
/// They are balanced, counted and health-tracked like the pool's other requests, but use separate connections and never
/// block a client. Confined to its event loop.
final class MirrorSender {
    /// The maximum number of mirrored requests in flight per event loop, which allows 12,800 a second at 10 ms each.
    static let maxInFlight = 128

    /// The mirror pool, which owns this sender.
    unowned(unsafe) let pool: PerLoopPoolState
    private var inFlightCount = 0

    init(pool: PerLoopPoolState) { self.pool = pool }

    /// Sends a mirrored request, or drops it if there is no capacity.
    ///
    /// Its bytes count toward the pool's share of the request buffers until it ends.
    func send(_ requestCopy: MirrorRequestBuffer, now: UInt64) {
        guard !self.sendOrDropUnlessAwaitingQuota(requestCopy, now: now) else { return }
        let waiter = QuotaWaiter(in: self.pool, tried: TriedBackends(), now: now) {
            self.sendOrDropUnlessAwaitingQuota(requestCopy, now: self.pool.worker.now)
        } onFailure: {
            self.drop(requestCopy)
        }
        if waiter == nil { self.drop(requestCopy) }
    }

    /// Sends or drops a mirrored request.
    ///
    /// Returns false if it must first wait for quota under a cluster-wide connection limit.
    private func sendOrDropUnlessAwaitingQuota(_ requestCopy: MirrorRequestBuffer, now: UInt64) -> Bool {
        if let successor = self.pool.successor {
            return successor.ensureMirrorSender().sendOrDropUnlessAwaitingQuota(requestCopy, now: now)
        }
        // The copy's PROXY header was written for the pool as it was when the request began.
        guard self.inFlightCount < Self.maxInFlight, !self.pool.isRetired,
            self.pool.settings.proxyProtocolVersion == requestCopy.pool.settings.proxyProtocolVersion
        else {
            self.drop(requestCopy)
            return true
        }
        switch self.pool.admission.admit(.mirror, BackendPickContext(hashKey: requestCopy.hashKey), now: now) {
        case .lease(let lease): self.startSending(requestCopy, lease, now: now)
        case .wait: return false
        case .rejected: self.drop(requestCopy)
        }
        return true
    }

    private func drop(_ requestCopy: MirrorRequestBuffer) {
        self.pool.countRequestData(-requestCopy.bufferedBytes)
        self.pool.current.metrics.droppedMirrorRequests &+= 1
    }

    private func startSending(_ requestCopy: MirrorRequestBuffer, _ lease: consuming BackendLease, now: UInt64) {
        self.inFlightCount += 1
        self.pool.metrics.mirroredRequests &+= 1
        let backend = lease.backend
        backend.counts.requests &+= 1
        var head: ByteBuffer = requestCopy.head
        if BackendHost.isUnexpanded(in: head) {
            head = BackendHost.head(head, for: backend, in: self.pool)
            self.pool.countRequestData(head.readableBytes - requestCopy.head.readableBytes)
        }
        let request = MirrorRequest(requestCopy, head: head, lease)
        if let connection = backend.idleMirrorConnections.popLast() {
            self.pool.worker.idleBudget.release()
            connection.begin(request, now: now)
        } else {
            self.connect(request)
        }
    }

    /// Opens a connection to the backend that was selected for the mirrored request.
    func connect(_ request: consuming MirrorRequest) {
        if let connectionPool = self.pool.http2ConnectionPool(to: request.lease.backend) {
            self.openStream(connectionPool, request)
            return
        }
        let backend = request.lease.backend
        let failover = BackendAddressFailover(
            backend.shared,
            timeout: self.pool.settings.connectTimeout,
            now: self.pool.worker.now
        )
        guard let failover else {
            self.requestEnded(request, .failed(.connection(.backendUnreachable)))
            return
        }
        backend.counts.connects &+= 1
        self.connect(failover, request)
    }

    /// Connects to one address of the backend; when that fails, the connection tries the next one.
    func connect(_ failover: BackendAddressFailover, _ request: consuming MirrorRequest) {
        var secured: TLSConnectionState?
        if let tls = self.pool.shared.tls {
            let host = self.pool.sniHost(of: request.bytes)
            guard let handler = try? tls.makeTLSHandler(for: request.lease.backend.shared.endpoint, host: host) else {
                self.requestEnded(request, .failed(.connection(.backendUnreachable)))
                return
            }
            secured = TLSConnectionState(handler)
        }
        MirrorConnection(sender: self, request: request).connect(failover, using: secured)
    }

    private func openStream(_ connectionPool: HTTP2ConnectionPool, _ request: consuming MirrorRequest) {
        let connection = MirrorConnection(sender: self, request: request)
        let isOpening = connectionPool.openStream(backend: connection.backend, for: connection)
        guard !isOpening, let request = connection.takeRequest() else { return }
        self.requestEnded(request, .failed(.connection(.backendUnreachable)))
    }

    /// Records the outcome of a mirrored request.
    func requestEnded(_ request: consuming MirrorRequest, _ outcome: MirrorOutcome) {
        self.releaseInFlightCapacity(of: request)
        let backend = request.lease.backend
        let failure: BackendFailure
        switch outcome {
        case .responded(let status) where status < 500:
            self.pool.recordSuccess(backend: backend)
            return
        case .responded(let status): failure = .status(status)
        case .failed(let reason): failure = reason
        }
        let fingerprint = RequestFingerprint.make(clientAddress: request.clientAddress, requestHead: request.bytes)
        self.pool.observe(failure, at: backend)
        self.pool.countFailure(failure, backend: backend, requestFingerprint: fingerprint)
    }

    /// Retries an idempotent request whose reused connection closed before any response.
    func retryAfterStaleConnection(_ request: consuming MirrorRequest) {
        if request.method.isIdempotent { self.connect(request) } else { self.drop(request) }
    }

    /// Abandons a mirrored request that got no response, and counts it as dropped.
    func drop(_ request: consuming MirrorRequest) {
        self.releaseInFlightCapacity(of: request)
        self.pool.metrics.droppedMirrorRequests &+= 1
    }

    private func releaseInFlightCapacity(of request: borrowing MirrorRequest) {
        self.inFlightCount -= 1
        self.pool.countRequestData(-request.bytes.readableBytes)
    }

    /// Keeps a mirror connection for reuse.
    ///
    /// Returns false at the idle connection limit, or if the connection is dedicated to one client or host.
    func keepIdleIfReusable(_ connection: MirrorConnection) -> Bool {
        let backend = connection.backend
        guard !self.pool.settings.limitsReuseToSameClientOrHost,
            connection.backendConnectionGeneration == backend.connectionGeneration,
            self.pool.allowsKeepAlive(backend: backend),
            backend.idleMirrorConnections.count < self.pool.settings.maxIdleConnections,
            self.pool.acquireIdlePermit(at: backend)
        else { return false }
        backend.idleMirrorConnections.append(connection)
        return true
    }

    /// Removes an idle connection that has closed.
    func removeIdleConnection(_ connection: MirrorConnection) {
        guard let index = connection.backend.idleMirrorConnections.firstIndex(where: { $0 === connection }) else {
            return
        }
        connection.backend.idleMirrorConnections.remove(at: index)
        self.pool.worker.idleBudget.release()
    }

    /// Closes a backend's idle mirror connections.
    func closeIdleConnections(_ backend: PerLoopBackendState) {
        let connections = backend.idleMirrorConnections
        backend.idleMirrorConnections = []
        for connection in connections {
            self.pool.worker.idleBudget.release()
            connection.close()
        }
    }
}

/// The outcome of a mirrored request.
enum MirrorOutcome {
    case responded(Int)
    case failed(BackendFailure)
}

/// A mirrored request in flight.
struct MirrorRequest: ~Copyable {
    let bytes: ByteBuffer
    let method: HTTPWire.Method
    /// The client whose request is copied.
    let clientAddress: IPAddress?
    /// The PROXY protocol header, if any.
    ///
    /// A backend connection that sends one is not reused.
    let proxyHeader: ByteBuffer?
    /// Whether the request uses connection-based authentication, which makes the connection single-use.
    let usesConnectionAuth: Bool
    let lease: BackendLease

    init(_ copy: MirrorRequestBuffer, head: ByteBuffer, _ lease: consuming BackendLease) {
        var bytes = head
        bytes.writeImmutableBuffer(copy.body)
        self.bytes = bytes
        self.method = copy.method
        self.clientAddress = copy.clientAddress
        self.proxyHeader = copy.proxyHeader
        self.usesConnectionAuth = copy.usesConnectionAuth
        self.lease = lease
    }
}
