import Backends
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing
import TLS

/// A connection that sends mirrored requests one at a time and discards the responses.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class MirrorConnection: TimerWheelEntry, @unchecked Sendable {
    private static let headLimits = HeadLimits(headerSize: 65_536, headerCount: 200)

    /// A strong reference to the pool, which keeps the unowned ``MirrorSender`` alive while requests are in flight.
    private let pool: PerLoopPoolState
    private unowned(unsafe) let sender: MirrorSender
    let backend: PerLoopBackendState
    /// The backend's connection generation when this connection was opened.
    ///
    /// The generation advances when the backend's address or TLS files change, and older connections are then not
    /// reused.
    let backendConnectionGeneration: UInt32
    /// The host name that this connection is dedicated to, or nil if it can carry requests for any host.
    let dedicatedSNIHost: String?
    /// The request in flight, or nil while idle.
    private var request: MirrorRequest?
    /// The underlying transport; nil before connecting and after closing.
    private var connection: Connection?
    /// The current and remaining addresses to try; nil once connected, and for an HTTP/2 stream.
    private var failover: BackendAddressFailover?
    /// Whether the TLS handshake is still to come.
    private var isTLSHandshakePending = false
    /// The underlying connect error, if known.
    ///
    /// It takes precedence over the error reported on close.
    private var connectError: (any Error)?
    /// Whether the connection has been used before, and so may be stale.
    private var isReused = false
    /// Buffered response bytes.
    private var responseBuffer = ByteBuffer()
    private var headScanProgress = HeadScanProgress()
    /// The response body reader, once the head is parsed.
    private var bodyReader: BodyReader?
    private var responseStatus: Int?
    private var keepsAlive = false

    init(sender: MirrorSender, request: consuming MirrorRequest) {
        self.sender = sender
        self.pool = request.lease.pool
        self.backend = request.lease.backend
        self.backendConnectionGeneration = request.lease.backend.connectionGeneration
        self.dedicatedSNIHost = request.lease.pool.sniHost(of: request.bytes)
        self.request = consume request
    }

    /// Sends a request on the idle connection.
    func begin(_ request: consuming MirrorRequest, now: UInt64) {
        self.request = consume request
        self.writeRequest(now: now)
    }

    func connect(_ failover: BackendAddressFailover, using tls: TLSConnectionState?) {
        let worker = self.pool.worker
        self.failover = failover
        self.isTLSHandshakePending = tls != nil
        worker.timers.setDeadline(self, now: worker.now, after: failover.timeout)
        let header = self.request?.proxyHeader
        let connection = worker.connector.connect(
            to: failover.address,
            from: failover.source(among: self.pool.settings.sourceAddresses),
            tls: tls,
            proxyHeader: header,
            for: worker
        )
        self.attach(connection)
        // With TLS, the PROXY header was already sent before the handshake.
        if tls == nil, let header { connection.enqueue(header) }
    }

    private func attach(_ connection: Connection) {
        self.connection = connection
        connection.delegate = self
    }

    private func connectFailed(_ error: any Error) {
        if LocalResponseReason(connectError: error) == .resourcesExhausted, let request = self.request.take() {
            // Local resource exhaustion does not count as a backend failure.
            self.sender.drop(request)
            return
        }
        self.pool.shared.tls?.handshakeFailed(error, backendName: self.backend.shared.name, host: self.dedicatedSNIHost)
        self.backend.counts.connectFailures &+= 1
        self.finish(.failed(.connection(LocalResponseReason(connectError: error))))
    }

    /// Removes the request so that another connection can send it.
    func takeRequest() -> MirrorRequest? { self.request.take() }

    func close() { self.connection?.close() }

    private func writeRequest(now: UInt64) {
        guard let bytes = self.request?.bytes else { return }
        // One response timeout covers both sending the request and reading the response.
        self.pool.worker.timers.setDeadline(self, now: now, after: self.pool.settings.responseTimeout)
        self.connection?.send(bytes)
    }

    override func deadlineReached(now: UInt64) {
        guard self.failover == nil else {
            self.connectError = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: self.failover?.timeout ?? 0)))
            self.connection?.close(isOrderly: false)
            return
        }
        // Record the timeout before closing. Otherwise the close would look like a stale keep-alive connection and
        // trigger a retry.
        self.finish(.failed(.timeout))
        self.close()
    }

    // MARK: Responses

    /// Reads response heads, skipping 1xx responses up to the final one.
    ///
    /// Returns false if the response is malformed.
    private func tryReadResponseHead() -> Bool {
        let parser = self.pool.worker.parser
        while self.responseBuffer.readableBytes > 0 {
            let outcome = self.responseBuffer.withUnsafeReadableBytes { raw -> HeadParseResult in
                guard self.headScanProgress.mayBeComplete(raw, limits: Self.headLimits) else { return .incomplete }
                return parser.parseResponseWithFallback(
                    raw,
                    limits: Self.headLimits,
                    requestMethod: self.request?.method ?? .get
                )
            }
            switch outcome {
            case .incomplete: return true
            case .failed: return false
            case .complete(let length):
                self.headScanProgress.reset()
                self.responseBuffer.moveReaderIndex(forwardBy: length)
                let head = parser.response
                guard head.status >= 200 else { continue }
                self.responseStatus = head.status
                self.keepsAlive = head.keepAlive
                self.bodyReader = BodyReader(head.framing)
                return true
            }
        }
        return true
    }

    private func responseCompleted(isClean: Bool) {
        let isReusable = self.keepsAlive && isClean && self.request?.usesConnectionAuth != true
        self.finish(self.outcome)
        self.isReused = true
        guard isReusable, self.sender.keepIdleIfReusable(self) else {
            self.close()
            return
        }
        let now = self.pool.worker.now
        self.pool.worker.timers.setDeadline(self, now: now, after: self.pool.settings.keepaliveTimeout)
    }

    /// Handles the close, completing or retrying any request in flight.
    private func handleClose() {
        guard self.request != nil else {
            self.sender.removeIdleConnection(self)
            return
        }
        if let body = self.bodyReader {
            self.finish(body.isCloseDelimited ? self.outcome : .failed(.connection(.responseIncomplete)))
        } else if self.isReused, self.responseBuffer.readableBytes == 0 {
            // A stale keep-alive connection is not a backend failure.
            if let request = self.request.take() { self.sender.retryAfterStaleConnection(request) }
        } else {
            self.finish(.failed(.connection(.connectionTerminated)))
        }
    }

    /// The outcome of a complete response.
    private var outcome: MirrorOutcome { self.responseStatus.map { .responded($0) } ?? .failed(.invalid) }

    private func finish(_ outcome: MirrorOutcome) {
        guard let request = self.request.take() else { return }
        self.bodyReader = nil
        self.responseStatus = nil
        self.responseBuffer = ByteBuffer()
        self.headScanProgress.reset()
        if case .responded(let status) = outcome { self.pool.metrics.countResponse(status: status) }
        self.sender.requestEnded(request, outcome)
    }
}

extension MirrorConnection: ConnectionDelegate {
    func connected() {
        self.failover = nil
        self.connection?.read()
        let worker = self.pool.worker
        if self.isTLSHandshakePending {
            worker.timers.setDeadline(self, now: worker.now, after: self.pool.settings.responseTimeout)
        } else {
            self.writeRequest(now: worker.now)
        }
    }

    func tlsEstablished(_ negotiatedProtocol: String?) {
        self.isTLSHandshakePending = false
        guard negotiatedProtocol == "h2", let connectionPool = self.pool.http2Pool, let connection = self.connection
        else {
            self.writeRequest(now: self.pool.worker.now)
            return
        }
        self.connection = nil
        connection.delegate = nil
        connectionPool.adopt(connection, backend: self.backend, for: self)
    }

    func received(_ bytes: ByteBuffer) {
        guard self.request != nil else {
            self.close()
            return
        }
        self.responseBuffer.discardReadBytes()
        self.responseBuffer.writeImmutableBuffer(bytes)
        if self.bodyReader == nil {
            guard self.tryReadResponseHead() else {
                self.finish(.failed(.invalid))
                self.close()
                return
            }
            guard self.bodyReader != nil else { return }
        }
        // Leftover bytes, such as a partial chunk size, are prepended to the next read.
        var rest = self.responseBuffer
        self.responseBuffer = ByteBuffer()
        switch self.bodyReader?.isComplete == true
            ? .complete : self.bodyReader?.read(&rest, as: .plain, emit: { _ in })
        {
        case .complete:
            let isClean = rest.readableBytes == 0 && self.bodyReader?.hasAmbiguousFraming != true
            self.responseCompleted(isClean: isClean)
        case .needsMore: self.responseBuffer = rest
        case .failed, nil:
            self.finish(.failed(.invalid))
            self.close()
        }
    }

    func readCompleted() { self.connection?.read() }

    func inputEnded() { self.close() }

    func connectionEnded(_ error: (any Error)?) {
        self.connection = nil
        self.pool.worker.timers.remove(self)
        guard let failover = self.failover.take() else {
            self.handleClose()
            return
        }
        switch failover.recordFailure(self.connectError ?? error ?? ChannelError.eof, now: self.pool.worker.now) {
        case .next(let rest): if let request = self.takeRequest() { self.sender.connect(rest, request) }
        case .exhausted(let reason): self.connectFailed(reason)
        }
    }
}

extension MirrorConnection: UpstreamStreamRequester {
    func streamOpened(_ connection: Connection, isReused: Bool) {
        self.isReused = isReused
        self.attach(connection)
        self.connected()
    }

    func streamFailed(_ error: any Error) {
        if self.pool.settings.negotiatesProtocol, case HTTP2BackendError.notNegotiated = error {
            if let request = self.takeRequest() { self.sender.connect(request) }
        } else {
            self.connectFailed(error)
        }
    }
}
