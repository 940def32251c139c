import Backends
import Certificates
import EventLoops
import NIOCore
import TLS

/// A backend connection that serves one exchange at a time and is pooled in between.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class UpstreamConnection: TimerWheelEntry, @unchecked Sendable {
    /// The pool that keeps this connection when it is idle.
    let pool: PerLoopPoolState
    let backend: PerLoopBackendState
    /// The backend's connection generation when this connection was opened.
    ///
    /// A change of address or certificates starts a new generation, and connections of older ones are not reused.
    let backendGenerationAtConnect: UInt32
    /// The connection's TLS state, or nil for a plaintext backend.
    let tls: TLSConnectionState?
    /// The SNI host name that this connection is dedicated to, or nil if it can carry requests for any host.
    let dedicatedSNIHost: String?
    /// Whether the transport is a ``FastCGIConnection``, which keeps the lease until it has ended.
    let isFastCGI: Bool
    /// The underlying transport; nil before connecting and after closing.
    private(set) var transport: Connection?
    /// The transport, if another event loop performs its I/O.
    var relayed: RelayedConnection?
    /// The connect attempt in progress.
    ///
    /// Nil once the connection is established, and for an HTTP/2 stream.
    var connectAttempt: ConnectAttempt?
    /// The exchange using this connection; nil while it is idle or abandoned.
    var exchange: Exchange?
    /// The PROXY header, which dedicates the connection to one client; nil in pools without `send_proxy`.
    var proxyHeader: OutboundProxyProtocolHeader?
    /// Set if connection-based authentication has pinned the connection to a client.
    var pinnedConnectionSet: PinnedConnections?
    /// The next offset to send of a ``SpooledBody``; nil unless the backend has yet to receive part of one.
    var spooledBodyOffset: Int?
    /// Whether the connection came from the idle pool, and so may be stale.
    var isReused = false
    /// Whether this object represents one stream of an HTTP/2 connection, and so cannot be reused for another request.
    var isHTTP2Stream = false
    /// The address that the connection was opened to; nil for an HTTP/2 stream.
    var address: SocketAddress?
    /// The idle nanoseconds that the backend's `Keep-Alive` header allows; nil before the first response.
    var announcedTimeout: UInt64?
    /// Whether the backend's ``BackendConnections`` includes this connection.
    var isCounted: Bool = false {
        didSet { if self.isCounted != oldValue { self.backend.shared.connections.addOpen(self.isCounted ? 1 : -1) } }
    }
    /// Whether the connection is established and not closed.
    private(set) var isOpen = false
    /// Whether a socket read is in progress, so that more bytes may be delivered before it completes.
    private var isReading = false
    /// Set between the end of an exchange and the return to the pool, while the request still counts as in flight.
    private var isReturningToPool = false
    /// The client connection whose exchange has just ended.
    ///
    /// Its next request waits until this connection is pooled.
    private var clientAwaitingReturnToPool: ClientConnection?
    /// Keeps the last request counted as in flight at the backend until this connection is back in the pool.
    private var lease: BackendLease?
    /// When the last exchange on this backend connection ended, in monotonic nanoseconds.
    var lastExchangeEndedAt: UInt64 = 0
    private var isReadPaused = false
    /// Whether the connection stays writable after the backend's half-close, as in a tunnel.
    private var allowsHalfClosure = false
    /// Reads a discarded response to its end, so that the connection can be reused.
    private var responseDrainer: ResponseDrainer?
    /// The underlying connection error, if known.
    ///
    /// It takes precedence over the error reported on close.
    var lastError: (any Error)?

    init(
        pool: PerLoopPoolState,
        backend: PerLoopBackendState,
        tls: TLSConnectionState? = nil,
        dedicatedHost: String? = nil
    ) {
        self.pool = pool
        self.backend = backend
        self.backendGenerationAtConnect = backend.connectionGeneration
        self.tls = tls
        self.isFastCGI = pool.settings.isFastCGI
        self.dedicatedSNIHost = dedicatedHost
    }

    func attach(_ connection: Connection) {
        self.transport = connection
        connection.delegate = self
    }

    func markOpen() {
        self.isOpen = true
    }

    func detachTransport() {
        self.isCounted = false
        self.transport?.delegate = nil
        self.transport = nil
    }

    /// Returns the connection to the pool once it is certain that no data follows the response.
    ///
    /// Extra bytes would be delivered as the next client's response, so everything that arrived with the response is
    /// read first, and any extra data closes the connection.
    ///
    /// Only then is the lease released and the client's `backendConnectionReleased()` called, so that the next request finds the
    /// connection. The idle timeout counts from `now`.
    func returnToPoolAfterExchange(notifying client: ClientConnection, _ lease: consuming BackendLease, now: UInt64) {
        self.exchange = nil
        self.clientAwaitingReturnToPool = client
        self.lease = consume lease
        self.lastExchangeEndedAt = now
        self.isReturningToPool = true
        if !self.isReading { self.returnToPoolIfDrained() }
    }

    /// Reads and discards the rest of a response, which counts as in flight at the backend until then.
    ///
    /// A nil `drainer` closes the connection. `receivedBody` is the part of the body already received.
    func discardResponse(
        _ drainer: ResponseDrainer?,
        receivedBody: ByteBuffer,
        _ lease: consuming BackendLease,
        now: UInt64
    ) {
        self.exchange = nil
        self.lease = consume lease
        self.lastExchangeEndedAt = now
        self.isReturningToPool = true
        guard let drainer, drainer.tryDiscardBody(receivedBody) else {
            self.close()
            return
        }
        guard !drainer.isComplete else { return }
        self.responseDrainer = drainer
        self.pool.worker.timers.setDeadline(self, now: now, after: ResponseDrainer.timeoutNanoseconds)
    }

    /// Returns the connection to the pool, first reading any data that may follow the response.
    private func returnToPoolIfDrained() {
        guard self.isReturningToPool, self.responseDrainer == nil, !self.isFastCGI else { return }
        guard let connection = self.transport, connection.mayHaveMoreInput else {
            self.returnToPool()
            return
        }
        connection.read()
        self.pool.worker.eventLoop.assumeIsolated().execute { self.returnToPool() }
    }

    private func returnToPool() {
        guard self.isReturningToPool else { return }
        self.isReturningToPool = false
        self.relayed?.becameIdle()
        if self.pinnedConnectionSet?.isClosed == true
            || (self.proxyHeader != nil && self.clientAwaitingReturnToPool?.isDisconnected != false)
        {
            // The client that this connection is dedicated to has disconnected.
            self.close()
        } else if self.isOpen {
            self.pool.keepIdleConnection(self, now: self.lastExchangeEndedAt)
        }
        _ = self.lease.take()
        let clientAwaitingPoolReturn = self.clientAwaitingReturnToPool
        self.clientAwaitingReturnToPool = nil
        clientAwaitingPoolReturn?.backendConnectionReleased()
    }

    // MARK: I/O for exchanges

    /// Whether more may be written without growing the queue of unsent bytes over its limit.
    var isWritable: Bool { self.transport?.isWritable ?? true }

    var needsFlush: Bool { self.transport?.needsFlush ?? false }

    func send(_ bytes: ByteBuffer) { self.transport?.send(bytes) }

    /// Queues bytes until the next flush.
    func enqueue(_ bytes: ByteBuffer) { self.transport?.enqueue(bytes) }

    func flush() { self.transport?.flush() }

    /// Shuts down the write side after pending writes.
    func endOutput() { self.transport?.endOutput() }

    /// Closes the connection immediately.
    func close() {
        self.isCounted = false
        self.exchange = nil
        self.connectAttempt = nil
        self.transport?.close()
    }

    /// Closes the connection, and frees its slot as soon as the backend has stopped working on the request.
    func close(releasing lease: consuming BackendLease) {
        self.close()
        guard self.isFastCGI, (self.transport as? FastCGIConnection)?.isLingering == true else { return }
        self.lease = consume lease
        self.isReturningToPool = true
    }

    /// Detaches a tunnel, and closes once both sides have finished or after `timeout`, by default the idle timeout.
    func closeWhenWritten(timeout: UInt64?, now: UInt64) {
        self.exchange = nil
        self.pool.worker.timers.setDeadline(self, now: now, after: timeout ?? self.pool.settings.idleTimeout)
        self.transport?.endOutput()
        self.resumeReading()
    }

    /// Keeps the connection writable after the backend half-closes, as tunnels require.
    func allowHalfClosure() { self.allowsHalfClosure = true }

    /// Resumes paused backend reads once the exchange can accept more data.
    func resumeReading() {
        guard self.isReadPaused else { return }
        self.isReadPaused = false
        self.transport?.read()
    }

    /// Reads more from the backend, or pauses under back-pressure from the client.
    private func readMore() {
        if let exchange = self.exchange, !exchange.prepareForResponseData() {
            self.isReadPaused = true
        } else {
            self.transport?.read()
        }
    }

    /// Handles the connect timeout or the idle timeout.
    override func deadlineReached(now: UInt64) {
        if let connectAttempt = self.connectAttempt {
            self.lastError = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: now &- connectAttempt.startedAt)))
            self.transport?.close(isOrderly: false)
            return
        }
        guard self.exchange == nil else { return }
        if self.pool.removeIdleConnection(self) { self.recordIdleExpiry(at: now) }
        self.close()
    }
}

extension UpstreamConnection: ConnectionDelegate {
    func connected() {
        self.transportConnected()
        self.readMore()
    }

    func tlsEstablished(_ negotiatedProtocol: String?) { self.handshakeCompleted(negotiatedProtocol) }

    func received(_ bytes: ByteBuffer) {
        self.isReading = true
        if let exchange = self.exchange {
            exchange.handleResponseBytes(bytes, from: self)
        } else if let drainer = self.responseDrainer, drainer.tryDiscardBody(bytes) {
            if drainer.isComplete { self.responseDrainer = nil }
        } else if !self.allowsHalfClosure {
            // Unsolicited bytes make the connection unusable. A detached tunnel discards them, which avoids a reset.
            self.isOpen = false
            self.close()
        }
    }

    var forwardTarget: ForwardTarget? { self.exchange?.upstream === self ? self.exchange?.responseTarget : nil }

    func spliced(byteCount: Int) {
        self.isReading = true
        self.exchange?.responseBytesSpliced(byteCount, from: self)
    }

    func readCompleted() {
        self.exchange?.responseReadComplete()
        self.isReading = false
        self.returnToPoolIfDrained()
        self.readMore()
    }

    func inputEnded() {
        if self.allowsHalfClosure || self.isHTTP2Stream, let exchange = self.exchange {
            exchange.upstreamHalfClosed()
            return
        }
        // Flush the data received before the EOF. The connection must not be reused.
        self.exchange?.responseReadComplete()
        self.isOpen = false
        self.transport?.close()
    }

    func becameWritable() { self.exchange?.upstreamBecameWritable() }

    /// Notifies the owning exchange or pool of the close, once.
    func connectionEnded(_ error: (any Error)?) {
        self.pool.worker.timers.remove(self)
        self.pinnedConnectionSet?.remove(self)
        self.isCounted = false
        self.isOpen = false
        self.lastError = self.lastError ?? error
        self.isReading = false
        if self.tls != nil, self.connectAttempt?.isTCPConnected != false {
            let (name, isSecured) = (self.backend.shared.name, self.connectAttempt == nil)
            self.pool.shared.tls?.logIfEndedByTLSFailure(
                self.lastError,
                backendName: name,
                host: self.dedicatedSNIHost,
                isHandshakeComplete: isSecured
            )
        }
        if let connectAttempt = self.connectAttempt.take() {
            self.transport = nil
            self.connectFailed(connectAttempt)
            return
        }
        self.returnToPool()
        if let exchange = self.exchange {
            self.exchange = nil
            exchange.upstreamClosed(self, error: self.lastError)
        } else if self.pool.removeIdleConnection(self), !(error is ConnectionRetiredError) {
            self.recordIdleClose(at: self.pool.worker.now)
        }
        self.transport = nil
    }
}
