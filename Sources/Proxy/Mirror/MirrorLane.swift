import Backends
import Balancing
import Base
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The copies of requests that one event loop sends to one pool, called a lane: there is a limit at a time, and copies beyond it
/// are dropped.
///
/// They are balanced, counted and watched like the pool's other requests, over connections of their own, and nobody
/// waits for them. Confined to its event loop.
final class MirrorLane {
    /// Copies under way at most: with answers after 10 ms that is 12,800 a second for each event loop.
    static let inFlightMax = 128

    /// The pool that gets the copies; it owns this lane.
    unowned(unsafe) let pool: LoopPool
    private var inFlight = 0

    init(pool: LoopPool) { self.pool = pool }

    /// Sends a copy, if there is room for it.
    ///
    /// Its bytes count as held by the event loop until it is over.
    func send(_ copy: MirrorCopy, now: UInt64) {
        guard self.inFlight < Self.inFlightMax, !self.pool.isRetired,
            case .backend(let lease) = self.pool.acquire(key: copy.key, tried: TriedBackends(), now: now)
        else {
            self.pool.worker.heldBytes -= copy.heldBytes
            self.pool.metrics.mirrorsDropped &+= 1
            return
        }
        self.inFlight += 1
        self.pool.metrics.mirrors &+= 1
        let backend = lease.backend
        backend.counts.requests &+= 1
        let request = MirrorRequest(copy, lease)
        if let connection = backend.idleMirrors.popLast() {
            connection.begin(request, now: now)
        } else {
            self.connect(request)
        }
    }

    /// Opens a connection to the backend at which a request has a slot.
    func connect(_ request: consuming MirrorRequest) {
        if let lane = self.pool.lane(to: request.lease.backend) {
            self.openStream(lane, request)
            return
        }
        let backend = request.lease.backend
        let round = AddressRound(backend.shared, timeout: self.pool.settings.connectTimeout, now: self.pool.worker.now)
        guard let round else {
            self.ended(request, .failed(.connection(.backendUnreachable)))
            return
        }
        backend.counts.connects &+= 1
        self.connect(round, request)
    }

    /// Connects to one address of the backend; when that fails, the connection tries the next one.
    func connect(_ round: AddressRound, _ request: consuming MirrorRequest) {
        var secured: SecuredConnection?
        if let tls = self.pool.shared.tls {
            let host = self.pool.requestedHost(of: request.bytes)
            guard let handler = try? tls.handler(for: request.lease.backend.shared.endpoint, host: host) else {
                self.ended(request, .failed(.connection(.backendUnreachable)))
                return
            }
            secured = SecuredConnection(handler)
        }
        MirrorConnection(lane: self, request: request).connect(round, by: secured)
    }

    private func openStream(_ lane: HTTP2Lane, _ request: consuming MirrorRequest) {
        let connection = MirrorConnection(lane: self, request: request)
        let isOpening = lane.open(backend: connection.backend, for: connection)
        guard !isOpening, let request = connection.takeRequest() else { return }
        self.ended(request, .failed(.connection(.backendUnreachable)))
    }

    /// A copy's exchange is over.
    func ended(_ request: consuming MirrorRequest, _ outcome: MirrorOutcome) {
        self.forget(request)
        let backend = request.lease.backend
        let failure: BackendFailure
        switch outcome {
        case .answered(let status) where status < 500:
            self.pool.recordSuccess(backend: backend)
            return
        case .answered(let status): failure = .status(status)
        case .failed(let reason): failure = reason
        }
        let mark = RequestMark.make(client: request.client, head: request.bytes)
        self.pool.recordFailure(failure, backend: backend, of: mark)
    }

    /// A reused connection ended before anything of an answer: the copy is sent once more where its method allows that.
    func repeatStale(_ request: consuming MirrorRequest) {
        if request.method.isIdempotent { self.connect(request) } else { self.drop(request) }
    }

    /// Gives a copy up that never got an answer.
    func drop(_ request: consuming MirrorRequest) {
        self.forget(request)
        self.pool.metrics.mirrorsDropped &+= 1
    }

    private func forget(_ request: borrowing MirrorRequest) {
        self.inFlight -= 1
        self.pool.worker.heldBytes -= request.bytes.readableBytes
    }

    /// Keeps a connection for the next copy; false when enough are kept, or when it is for one client or one host.
    func keep(_ connection: MirrorConnection) -> Bool {
        let backend = connection.backend
        guard !self.pool.settings.keepsApart, connection.generation == backend.generation,
            self.pool.mayKeep(backend: backend), backend.idleMirrors.count < self.pool.settings.keepalive
        else { return false }
        backend.idleMirrors.append(connection)
        return true
    }

    /// Forgets a kept connection that ended.
    func removeIdle(_ connection: MirrorConnection) {
        connection.backend.idleMirrors.removeAll { $0 === connection }
    }

    /// Closes the kept connections of one backend.
    func dropIdle(_ backend: LoopBackend) {
        let connections = backend.idleMirrors
        backend.idleMirrors = []
        for connection in connections { connection.close() }
    }
}

/// How a copy's exchange ended.
enum MirrorOutcome {
    case answered(Int)
    case failed(BackendFailure)
}

/// One copy under way.
struct MirrorRequest: ~Copyable {
    let bytes: ByteBuffer
    let method: HTTPWire.Method
    /// The client whose request is copied.
    let client: IPAddress?
    /// The PROXY header of its connection, which it has for itself then; nil for none.
    let announcement: ByteBuffer?
    /// Whether it has a login that counts for its whole connection, which gets no other copy then.
    let logsInConnection: Bool
    /// Its slot at a backend.
    let lease: Lease

    init(_ copy: MirrorCopy, _ lease: consuming Lease) {
        var bytes = copy.head
        bytes.writeImmutableBuffer(copy.body)
        self.bytes = bytes
        self.method = copy.method
        self.client = copy.client
        self.announcement = copy.announcement
        self.logsInConnection = copy.logsInConnection
        self.lease = lease
    }
}
